/** The mount script on a machine where other programs make and remove directories meanwhile. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { buildMountScript, type MountPlan } from "./mount-plan.ts";

describe("a task's mounts beside changing directories", () => {
  let directory = "";

  beforeEach(function () {
    // Only root can make a mount namespace and then act outside of it.
    if (spawnSync("unshare", ["-m", "true"]).status !== 0) {
      skip(this, "it needs the right to create a mount namespace");
    }
    directory = mkdtempSync(join(tmpdir(), "skein-mounts-"));
    mkdirSync(join(directory, "other"));
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));

  /** Runs the script. `change` runs on the node before each command that matches `moment`. */
  function run(plan: Partial<MountPlan>, moment: string, change: string, first = ""): string {
    const target = join(directory, "own");
    const mounts = [{ kind: "tmpfs", target }] as const;
    const complete = { mounts, readOnly: false, hidden: [], textFile: String, asUser: [], ...plan };
    const onNode = `nsenter -m -t ${process.pid} ${change}`;
    const hooks = ["mount", "find"].map(
      (name) => `${name}() { case "${name} $*" in ${moment}) ${onNode};; esac; env ${name} "$@"; }`,
    );
    const script = [first, ...hooks, ...buildMountScript(complete), `stat -f -c %T ${target}`].join(
      "\n",
    );
    const { stdout, stderr } = spawnSync("unshare", ["-m", "sh", "-c", script]);
    return `${stdout}${stderr}`.trim();
  }

  for (const [when, moment] of Object.entries({ before: "*tmpfs*/other", after: "*remount*" })) {
    it(`are made when a hidden directory goes just ${when} it is covered`, () => {
      const other = join(directory, "other");
      expect(run({ hidden: [other] }, moment, `rmdir ${other}`)).to.equal("tmpfs");
    });
  }

  it("are made when a mount goes just before it is made read-only", () => {
    const other = join(directory, "other");
    const first = `mount -t tmpfs other ${other}`;
    expect(run({ readOnly: true }, "*remount*/other", `rmdir ${other}`, first)).to.equal("tmpfs");
  });

  it("are refused when a mount that stays cannot be made read-only", () => {
    const other = join(directory, "other");
    const first = `mount -t tmpfs other ${other}`;
    const fails = "true; echo refused; return 1";
    expect(run({ readOnly: true }, "*remount*/other", fails, first)).to.equal("refused");
  });

  // The task's user cannot create the mount point, so the script mounts a copy of its parent.
  const mirrored = { asUser: ["false"] };

  it("are made when a name leaves a directory that is being mirrored", () => {
    expect(run(mirrored, "*-T*", `rmdir ${directory}/other`)).to.equal("tmpfs");
  });

  it("are made when a name enters a directory that is being mirrored", () => {
    expect(run(mirrored, "find*-type\\ l", `mkdir ${directory}/new`)).to.equal("tmpfs");
  });
});
