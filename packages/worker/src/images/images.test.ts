/** Users and privileges of containers. */
import { expect } from "chai";
import fc from "fast-check";
import { findContainerUser } from "../engine/container/passwd.ts";
import { resolveCapabilities } from "./runtime-config.ts";
import { buildSeccompExclusionMasks, buildSeccompProfile } from "./seccomp.ts";

const FILES = {
  passwd: "root:x:0:0:root:/root:/bin/sh\nweb:x:33:44::/srv:/bin/false\n",
  group: "root:x:0:\nwww:x:44:\nlogs:x:4:web,other\n",
};

describe("a container's user", () => {
  const rows: readonly (readonly [string, object])[] = [
    ["", { uid: 0, gid: 0, groups: [], home: "/root" }],
    ["web", { uid: 33, gid: 44, groups: [4], home: "/srv" }],
    ["33", { uid: 33, gid: 44, groups: [4], home: "/srv" }],
    ["1000", { uid: 1000, gid: 0, groups: [], home: "/" }],
    ["web:logs", { uid: 33, gid: 4, groups: [], home: "/srv" }],
    ["7:8", { uid: 7, gid: 8, groups: [], home: "/" }],
  ];
  for (const [wanted, expected] of rows) {
    it(`${JSON.stringify(wanted)} is found in the image`, () => {
      expect(findContainerUser(wanted, FILES)).to.deep.equal({ ok: true, value: expected });
    });
  }

  it("that the image does not know is refused by name", () => {
    const found = findContainerUser("nosuch", FILES);
    expect(found.ok ? "" : found.error).to.include("unable to find user nosuch");
  });
});

describe("a container's capabilities", () => {
  const all = ["CAP_CHOWN", "CAP_NET_RAW", "CAP_SYS_ADMIN"];
  it("are Docker's defaults without MKNOD", () => {
    const its = resolveCapabilities({}, all);
    expect(its).to.include("CAP_CHOWN").and.not.include("CAP_SYS_ADMIN");
    expect(its).not.to.include("CAP_MKNOD");
  });
  it("follow --cap-add and --cap-drop", () => {
    expect(resolveCapabilities({ drop: ["ALL"], add: ["CAP_KILL"] }, all)).to.deep.equal([
      "CAP_KILL",
    ]);
    const most = resolveCapabilities({ add: ["ALL"], drop: ["CAP_NET_RAW"] }, all);
    expect(most).to.deep.equal(["CAP_CHOWN", "CAP_SYS_ADMIN"]);
  });
});

describe("an unconfined container", () => {
  const profile = (hasManyIds: boolean) =>
    buildSeccompProfile({ hasManyIds, capabilities: [], architecture: "x64", isUnconfined: true });

  it("has a filter only to fake the calls that need more user ids", () => {
    expect(profile(true)).to.equal(undefined);
    expect(JSON.stringify(profile(false)))
      .to.include("setuid")
      .and.not.include("keyctl");
  });
});

describe("the seccomp patterns for device numbers", () => {
  it("match every number except the allowed ones", () => {
    const number = fc.oneof(fc.nat(40), fc.nat(2 ** 32 - 1));
    fc.assert(
      fc.property(fc.array(number), number, (allowed, other) => {
        const patterns = buildSeccompExclusionMasks(allowed);
        for (const one of [...allowed, other]) {
          const isDenied = patterns.some(([mask, equals]) => (one & mask) >>> 0 === equals);
          expect(isDenied).to.equal(!allowed.includes(one));
        }
      }),
    );
  });
});
