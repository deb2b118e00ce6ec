import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { ATTEMPT_AGE_MS_MAX, type Attempt } from "./attempt.ts";
import {
  listAttemptDirectories,
  readAttempts,
  removeOldAttempts,
  writeAttempts,
} from "./attempt-files.ts";

const REFUSED: Attempt = { kind: "stack", name: "shop", result: "unaccepted", at: 1 };
const CHANGED: Attempt = { ...REFUSED, result: "changed", at: 2 };

describe("the files of attempts", () => {
  let root = "";
  let directories: readonly string[] = [];
  let [usual, spare] = ["", ""];
  beforeEach(() => {
    root = fs.mkdtempSync(join(tmpdir(), "skein-attempts-"));
    const env = { HOME: join(root, "home") };
    directories = listAttemptDirectories({ env, uid: 7, temporary: root });
    [usual = "", spare = ""] = directories;
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  it("keep the last record of each command", () => {
    writeAttempts(directories, "a", [REFUSED]);
    writeAttempts(directories, "b", [REFUSED]);
    writeAttempts(directories, "a", [CHANGED]);
    expect(readAttempts(directories)).to.have.deep.members([CHANGED, REFUSED]);
    expect(fs.readdirSync(join(root, "home/.local/state/skein-attempts"))).to.have.length(2);
  });

  it("go to the temporary directory while the home takes none", () => {
    fs.writeFileSync(join(root, "home"), "");
    expect(writeAttempts(directories, "a", [REFUSED])).to.equal(true);
    expect(readAttempts(directories)).to.deep.equal([REFUSED]);
    fs.rmSync(join(root, "home"));
    writeAttempts(directories, "a", [CHANGED]);
    expect(readAttempts(directories)).to.deep.equal([CHANGED]);
  });

  it("follow no link in the temporary directory", () => {
    writeAttempts([usual], "a", [REFUSED]);
    fs.symlinkSync(usual, spare);
    expect(writeAttempts([spare], "b", [CHANGED])).to.equal(false);
    expect(readAttempts([spare])).to.deep.equal([]);
    removeOldAttempts([spare], Date.now() + 2 * ATTEMPT_AGE_MS_MAX);
    expect(fs.readdirSync(usual)).to.deep.equal(["a.json"]);
  });

  it("are skipped if damaged, and removed after an hour", () => {
    writeAttempts(directories, "a", [REFUSED]);
    for (const [name, text] of Object.entries({ b: "", c: '[{"kind":', d: "[{}]", e: "null" }))
      fs.writeFileSync(join(usual, `${name}.json`), text);
    removeOldAttempts(directories, Date.now());
    expect(readAttempts(directories)).to.deep.equal([REFUSED]);
    removeOldAttempts(directories, Date.now() + ATTEMPT_AGE_MS_MAX + 1000);
    expect(fs.readdirSync(usual)).to.deep.equal([]);
  });
});
