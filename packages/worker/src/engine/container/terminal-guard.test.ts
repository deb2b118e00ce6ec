import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { promisify } from "node:util";
import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { buildTerminalGuardScript } from "./terminal-guard.ts";

describe("the guard of a container's terminal", () => {
  it("outlasts a runtime that is slow to start the program", async function () {
    needLinux(this);
    const cwd = mkdtempSync(`${tmpdir()}/skein-guard-`);
    const guard = buildTerminalGuardScript("pid", "echo guard >>order");
    const runtime = "sleep 1.5; echo program >>order; sh -c 'echo $$ >pid'; wait; cat order";

    try {
      const { stdout } = await promisify(execFile)("sh", ["-c", `${guard}\n${runtime}`], { cwd });
      expect(stdout).to.equal("program\nguard\n");
    } finally {
      rmSync(cwd, { recursive: true });
    }
  });
});
