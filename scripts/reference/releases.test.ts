import { SKEIN_VERSION } from "@skein/common/api/api-version";
import { expect } from "chai";
import { RELEASES as RELEASED_BUILDS } from "../../test/support/last-release.ts";
import { readSource } from "./names.ts";
import { checkReleases, findFormats, getFormats, RELEASES } from "./releases.ts";

describe("the table of releases", () => {
  const released = [{ version: "0.9.0", formats: { A_FORMAT: 1 }, features: [] }];
  const withNext = (version: string) => [
    ...released,
    { version, formats: { A_FORMAT: 2 }, features: [] },
  ];

  it("ends with the package's version and the source's formats", () => {
    const problems = checkReleases(RELEASES, SKEIN_VERSION, findFormats(readSource()));
    const remedy = "Raise the version in package.json, and add a row to releases.ts";
    expect(problems, remedy).to.deep.equal([]);
  });

  it("keeps the command version of each released build", () => {
    const listed = RELEASED_BUILDS.map((_, at) => getFormats(RELEASES.slice(0, at + 1)));
    const remedy = "A released row must not change: add a row to releases.ts";
    expect(
      listed.map(({ COMMAND_VERSION }) => COMMAND_VERSION),
      remedy,
    ).to.deep.equal(RELEASED_BUILDS.map(({ commandVersion }) => commandVersion));
  });

  it("rejects every format that rises without the package's version", () => {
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
