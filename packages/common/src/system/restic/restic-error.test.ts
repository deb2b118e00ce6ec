import { expect } from "chai";
import { explainResticFailure } from "./restic-error.ts";

const ID = "a".repeat(64);

function explain(...errors: string[]) {
  const access = { url: "/backups", password: "the password", environment: {} };
  return explainResticFailure({ code: 1, ended: undefined, errors }, access);
}

describe("a failure of restic", () => {
  it("is damage if a file is missing or wrong", () => {
    expect(explain(`pack ${ID}: does not exist`).kind).to.equal("damaged");
    for (const line of [
      `Pack ID does not match, want ${ID}, got ${"b".repeat(64)}`,
      `pack ${ID} contains 2 errors: [unexpected pack id]`,
    ])
      expect(explain(line)).to.deep.include({ kind: "damaged", packs: [ID] });
  });

  it("tells the node's full disk from a full destination, and from damage", () => {
    const cache = "write /state/restic/skein-restic-7-x/cache/1a: no space left on device";
    expect(explain(`the repository could be damaged: ${cache}`).kind).to.equal("no-local-room");
    expect(explain("write /backups/data/1a: no space left on device").kind).to.equal("full");
  });

  it("is no damage if a file could not be read", () => {
    for (const lines of [
      ["List(data) returned error, retrying after 1s: timeout", `pack ${ID}: does not exist`],
      [`pack ${ID} failed to download: permission denied`],
      [`pack ${ID} contains 1 errors: [partial download error: unexpected EOF]`],
      ["tree 1a could not be loaded; the repository could be damaged: dial tcp: no such host"],
      [`error loading index ${ID}: connection refused`],
    ])
      expect(explain(...lines, "Fatal: repository contains errors").kind).to.equal("failed");
  });
});
