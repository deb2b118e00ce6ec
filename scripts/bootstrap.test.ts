import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";

/** It interrupts its caller as Ctrl-C does, and then takes a moment to fail. */
const NPM = `require("child_process").execSync("kill -INT " + process.ppid);
setTimeout(() => {
  require("fs").appendFileSync("calls", "rolled back\\n");
  process.exit(1);
}, 100);`;

describe("the first install of a clone", () => {
  it("waits for npm after Ctrl-C, and does not try again", async () => {
    const root = mkdtempSync(join(tmpdir(), "skein-bootstrap-"));
    try {
      for (const path of ["package.json", "packages/cli/bin", "scripts/bootstrap.mjs"])
        cpSync(path, join(root, path), { recursive: true });
      const env = { npm_execpath: join(root, "npm-cli.cjs") };
      writeFileSync(env.npm_execpath, NPM);
      const child = spawn(process.execPath, ["scripts/bootstrap.mjs", "build"], { cwd: root, env });
      expect(await once(child, "exit")).to.deep.equal([130, null]);
      expect(readFileSync(join(root, "calls"), "utf8")).to.equal("rolled back\n");
    } finally {
      rmSync(root, { recursive: true });
    }
  });
});
