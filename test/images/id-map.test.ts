/** A user gets the same subordinate ids from every version of `unshare`. */
import { spawnSync } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { expect } from "chai";
import { buildSync } from "esbuild";
import { NOBODY } from "../kernel/rootless.ts";
import { asUser } from "../support/machine.ts";
import { grantIds } from "./support/grant-ids.ts";

const PROGRAM = `import { spawnSync } from "node:child_process";
import { wrapInUserNamespace } from "@skein/common/system/process/id-map";
const script = "cat /proc/self/uid_map /proc/self/gid_map - | xargs; echo $PPID; exit 7";
const { stdout, status } = spawnSync(...wrapInUserNamespace("sh", ["-c", script]), { input: "in" });
console.log(String(stdout).replace(new RegExp(process.pid + "\\n$"), "child"), status);`;

describe("the id map of a user with subordinate ids", () => {
  let scratch: string;
  before(() => {
    scratch = mkdtempSync(join(tmpdir(), "skein-ids-"));
    chmodSync(scratch, 0o755);
  });
  after(() => rmSync(scratch, { recursive: true }));

  it("is the same if unshare lacks --map-auto, as before util-linux 2.38", function () {
    const granted = grantIds(scratch, this);
    const stdin = { contents: PROGRAM, resolveDir: process.cwd() };
    const built = buildSync({ stdin, bundle: true, platform: "node", write: false });
    const node = [process.execPath, "-e", built.outputFiles[0]?.text ?? ""];
    const path = `PATH=${scratch}:${process.env["PATH"]}`;
    const [program = "", ...args] = [...granted, ...asUser(NOBODY, "/"), "env", path, ...node];
    const run = () => spawnSync(program, args, { cwd: "/", encoding: "utf8" }).stdout;
    const map = `0 ${NOBODY} 1 1 900000 65535`;
    expect(run()).to.equal(`${map} ${map} in\nchild 7\n`);

    const refuse = 'case " $* " in *" --map-auto "*) exit 1 ;; esac';
    const old = `#!/bin/sh\n${refuse}\nexec ${findHostTool("unshare")} "$@"\n`;
    writeFileSync(join(scratch, "unshare"), old);
    chmodSync(join(scratch, "unshare"), 0o755);
    expect(run()).to.equal(`${map} ${map} in\nchild 7\n`);
  });
});
