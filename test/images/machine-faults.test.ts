/** A machine lacks something: the reason and the remedy reach the user. */
import { execFile } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { textAt } from "@skein/cli/api/json-path";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { expect } from "chai";
import { NOBODY, needRootless } from "../kernel/rootless.ts";
import { makeImage } from "../support/image.ts";
import { LocalCluster, REPOSITORY } from "../support/local-cluster.ts";
import { until } from "../support/wait.ts";
import { needContainerNetworks } from "./busybox.ts";

const exec = promisify(execFile);
const DEADLINE_MS = 60_000;
/** Like PostgreSQL's entrypoint where `setuid` has no effect. */
const ENTRYPOINT = '[ "$(id -u)" != 0 ] || exec sh /entry\nexec sleep 600\n';

describe("a machine with faults", function () {
  this.timeout(180_000);
  let scratch = "";
  let cluster: LocalCluster | undefined;

  before(function () {
    needContainerNetworks(this);
    needRootless(this);
    scratch = mkdtempSync(join(tmpdir(), "skein-faults-"));
    chmodSync(scratch, 0o755);
  });
  after(async () => {
    await cluster?.down();
    if (scratch !== "") rmSync(scratch, { recursive: true, force: true });
  });

  it("refuses an old crun until it is replaced, and ends an entrypoint that spins", async () => {
    const programs = join(scratch, "programs");
    mkdirSync(programs, { mode: 0o755 });
    writeFileSync(join(programs, "crun"), "#!/bin/sh\necho crun version 0.17\n", { mode: 0o755 });
    const own = new LocalCluster("faults", NOBODY, [
      "env",
      `PATH=${programs}:/usr/local/bin:/usr/sbin:/usr/bin:/bin`,
    ]);
    cluster = own;
    await own.up(1, 0);
    await own.skein("image", "load", makeImage(scratch, { files: { entry: ENTRYPOINT } }).archive);
    const create = "service create --detach --name db --restart-condition none tools:v1 sh /entry";
    await own.skein(...create.split(" "));
    const waitForError = (text: string): Promise<string> =>
      until(DEADLINE_MS, `the task reports "${text}"`, async () => {
        const errors = (await own.tasks("db")).map((task) => textAt(task, "Status", "Err"));
        return errors.find((error) => error.includes(text));
      });

    expect(await waitForError("crun 0.17 is older than 1.8")).to.include("/usr/local/bin/crun");
    expect(await own.skein("explain", "db")).to.include("cannot run images: crun 0.17");
    const doctor = await own.attempt("doctor", "--machine");
    expect(doctor.out).to.include("this machine: crun 0.17 is older than 1.8");
    expect(doctor.code).to.equal(1);

    rmSync(join(programs, "crun"));
    expect(await waitForError("the entrypoint restarts itself")).to.include("uidmap");
  });

  it("names a state directory on overlayfs, without a cluster", async () => {
    const script = `cd "$0" && mkdir low up work state &&
      mount -t overlay -o lowerdir=low,upperdir=up,workdir=work overlay state &&
      "$@" --state-dir "$0/state/new" doctor --machine --json; true`;
    const skein = [process.execPath, join(REPOSITORY, "packages/cli/bin/skein")];
    // The layers are on a tmpfs, because the temporary directory may be on overlayfs itself.
    const base = mkdtempSync(join(scratch, "overlay-"));
    const mounted = `mount -t tmpfs none "$0" && ${script}`;
    const { stdout } = await exec("unshare", ["--mount", "sh", "-c", mounted, base, ...skein]);
    expect(stdout).to.match(/"check":"overlay","problem":"[^"]*on overlayfs[^}]*--state-dir/);
  });

  it("names conntrack on the kernel plane, if the kernel does not list connections", async () => {
    const module = join(REPOSITORY, "packages/common/src/system/preflight/check-machine.ts");
    const program = `import(${JSON.stringify(module)}).then(async ({ checkSurroundings }) => {
      const list = async (isKernelPlane) => (await checkSurroundings({ isKernelPlane })).notes
        .filter(({ check }) => check === "conntrack").map(({ remedy }) => remedy);
      const without = [await list(true), await list(false)];
      const path = process.env.PATH.split(":")[0] + "/conntrack";
      require("fs").writeFileSync(path, "", { mode: 0o755 });
      console.log(JSON.stringify([...without, await list(true)]));
    })`;
    // The mounts hide the kernel's list, and a program that this machine may have.
    const script = `mount -t tmpfs none /proc/$$/net &&
      { [ -z "$1" ] || mount --bind /dev/null "$1"; } && PATH=$0:$PATH && shift && exec "$@"`;
    const programs = mkdtempSync(join(scratch, "programs-"));
    const node = [process.execPath, "--import", "tsx", "-e", program];
    const args = ["--net", "--mount", "sh", "-c", script, programs, findHostTool("conntrack")];
    const { stdout } = await exec("unshare", [...args, ...node], { cwd: REPOSITORY });
    const [missing, ...others] = JSON.parse(stdout);
    expect(missing.join()).to.match(/install conntrack/i);
    expect(others).to.deep.equal([[], []]);
  });

  it("notices a firewall that drops the DNS queries of tasks", async () => {
    const module = join(REPOSITORY, "packages/common/src/system/preflight/firewall-probe.ts");
    const program = `import(${JSON.stringify(module)}).then(async (probes) =>
      console.log(JSON.stringify(await probes.probeTaskTraffic())))`;
    const rules = `add table inet wall
      add chain inet wall incoming { type filter hook input priority 0; policy drop; }`;
    const node = [process.execPath, "--import", "tsx", "-e", program];
    const args = ["--net", "sh", "-c", 'nft "$0" && exec "$@"', rules, ...node];
    const { stdout } = await exec("unshare", args, { cwd: REPOSITORY });
    expect(JSON.parse(stdout)).to.deep.equal({ dns: true, forwarded: false });
  });
});
