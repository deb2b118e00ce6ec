import { SKEIN_VERSION } from "@skein/common/api/api-version";
import { PREVIOUS_RELEASE } from "@skein/common/model/version-floor";
import { COMMAND_VERSION_MIN } from "@skein/manager/store/command-version";
import { expect } from "chai";
import { RELEASES as RELEASED_BUILDS } from "../../test/support/last-release.ts";
import { readSource } from "./names.ts";
import { checkReleases, checkUnreleased, findFormats, getFormats, RELEASES } from "./releases.ts";

describe("the table of releases", () => {
  const released = [{ version: "0.9.0", formats: { A_FORMAT: 1 }, features: [] }];
  const withNext = (version: string) => [
    ...released,
    { version, formats: { A_FORMAT: 2 }, features: [] },
  ];

  it("ends with the package's version and the source's formats", () => {
    const problems = checkReleases(RELEASES, SKEIN_VERSION, findFormats(readSource()));
    const remedy = "List the format in the unreleased row of releases.ts. Add one with set-version";
    expect(problems, remedy).to.deep.equal([]);
  });

  it("has the floor at the release before the package's version", () => {
    const earlier = RELEASES.filter(({ version }) => version !== SKEIN_VERSION);
    expect(
      { PREVIOUS_RELEASE, COMMAND_VERSION_MIN },
      "Raise both with the first change after a release",
    ).to.deep.equal({
      PREVIOUS_RELEASE: earlier.at(-1)?.version,
      COMMAND_VERSION_MIN: getFormats(earlier)["COMMAND_VERSION"],
    });
  });

  it("keeps the command version of each released build", () => {
    const listed = RELEASED_BUILDS.map((_, at) => getFormats(RELEASES.slice(0, at + 1)));
    const remedy = "A released row must not change. Run: npm run set-version X.Y.Z";
    expect(
      listed.map(({ COMMAND_VERSION }) => COMMAND_VERSION),
      remedy,
    ).to.deep.equal(RELEASED_BUILDS.map(({ commandVersion }) => commandVersion));
  });

  it("has at most one unreleased version, which adds at most one command version", () => {
    expect(checkUnreleased(RELEASES, RELEASED_BUILDS.length)).to.deep.equal([]);

    const check = (...commandVersions: readonly number[]) => {
      const rows = commandVersions.map((COMMAND_VERSION, at) => ({
        version: `1.${at}.0`,
        formats: { COMMAND_VERSION },
        features: [],
      }));
      return checkUnreleased(rows, 1);
    };
    expect(check(7)).to.deep.equal([]);
    expect(check(7, 8)).to.deep.equal([]);
    expect(check(7, 9)).to.deep.equal(["1.1.0 may add only command version 8"]);
    expect(check(7, 8, 9)).to.deep.equal(["1.2.0 follows 1.1.0, which is not released"]);
  });

  it("rejects every format that rises without its row", () => {
    const formats = getFormats(RELEASES);
    for (const [name, value] of Object.entries(formats)) {
      const problems = checkReleases(RELEASES, SKEIN_VERSION, { ...formats, [name]: value + 1 });
      expect(problems).to.deep.equal([
        `${name} is ${value + 1} in the source, but ${value} in ${SKEIN_VERSION}`,
      ]);
    }
  });

  it("rejects a format that it does not list", () => {
    expect(checkReleases(released, "0.9.0", { A_FORMAT: 1, B_FORMAT: 1 })).to.deep.equal([
      "B_FORMAT is 1 in the source, but missing in 0.9.0",
    ]);
  });

  it("accepts a new row only with a higher version, which the package has too", () => {
    const formats = { A_FORMAT: 2 };
    expect(checkReleases(withNext("0.10.0"), "0.10.0", formats)).to.deep.equal([]);
    expect(checkReleases(withNext("0.10.0"), "0.9.0", formats)).to.deep.equal([
      "the package is 0.9.0, but the last release is 0.10.0",
    ]);
    expect(checkReleases(withNext("0.9.0"), "0.9.0", formats)).to.deep.equal([
      "the release after 0.9.0 needs a higher version",
    ]);
  });
});
