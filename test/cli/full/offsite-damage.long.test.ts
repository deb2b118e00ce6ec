/** Faults at the destination of a real cluster: `--verify` finds damage, and backups recover. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { LocalCluster } from "../../support/local-cluster.ts";
import { hasRestic, needRestic } from "../../support/s3-server.ts";
import { until } from "../../support/wait.ts";

describe("a damaged destination (needs restic)", function () {
  this.timeout(600_000);
  let home: string;
  let cluster: LocalCluster;
  const sh = (script: string): string =>
    execFileSync("sh", ["-ec", script], { cwd: home, encoding: "utf8" });
  const configure = (): Promise<string> =>
    cluster.skein(
      "backup",
      `--to=${home}/to`,
      `--passphrase-file=${home}/word`,
      "--schedule=17 4 29 2 *",
    );

  before(async function () {
    needRestic(this);
    home = fs.mkdtempSync(join(tmpdir(), "skein-damage-"));
    cluster = new LocalCluster("damage");
    sh("echo a passphrase for a test >word");
    await cluster.up(1, 0);
    const job = ["--name=dump", "--mode=replicated-job", "--mount=source=dump,target=/mnt"];
    await cluster.skein("service", "create", ...job, "host", "sh", "-c", "echo rows >/mnt/rows");
    await until(60_000, "the volume is known", async () =>
      (await cluster.skein("volume", "ls")).includes("dump"),
    );
    await configure();
  });
  after(async () => {
    if (!hasRestic()) return;
    await cluster.down();
    fs.rmSync(home, { recursive: true });
  });

  /** A killed `restic check` leaves an exclusive lock, unless it has ended first. */
  async function leaveLock(repository: string): Promise<boolean> {
    const isLocked = () => /^[0-9a-f]{64}$/m.test(fs.readdirSync(`${repository}/locks`).join("\n"));
    const args = ["check", "--no-cache", "-r", repository, "--password-file", `${home}/word`];
    const restic = spawn("restic", args, { stdio: "ignore" });
    const ended = once(restic, "exit");
    await until(60_000, "restic has a lock", () => isLocked() || restic.exitCode !== null);
    restic.kill("SIGKILL");
    await ended;
    return isLocked();
  }

  it("is unlocked by the next backup after a restic was killed", async () => {
    const repository = sh("echo $PWD/to/volumes/*/*").trim();
    await until(120_000, "a lock is left", () => leaveLock(repository));
    await cluster.skein("backup", "--now");
    expect(fs.readdirSync(`${repository}/locks`)).to.deep.equal([]);
  });

  it("is freed by a volume's backup with no room for a lock (needs root)", async function () {
    needRoot(this);
    // The cluster's repository keeps its room, so only the volume's backup can free this disk.
    sh("mv to/volumes volumes; mkdir to/volumes; mount -t tmpfs -o size=4m tmpfs to/volumes");
    try {
      sh("cp -a volumes/. to/volumes; cat /dev/zero >to/volumes/other 2>&- || true");
      const { code, out } = await cluster.attempt("backup", "--now");
      expect([code, out.includes("Free some space")], out).to.deep.equal([1, true]);
      await cluster.skein("backup", "--now");
    } finally {
      sh("rm -r volumes to/volumes/other; cp -a to/volumes volumes");
      sh("umount -l to/volumes; mv -T volumes to/volumes");
    }
  });

  it("fails a verification, and is then repaired without a command", async () => {
    sh("rm -f to/cluster/index/* to/volumes/*/*/data/*/*");
    const { code, out } = await cluster.attempt("backup", "--verify");
    expect([code, out.match(/not verified/g)?.length], out).to.deep.equal([1, 2]);
    expect(out).to.contain("\n  Backups repair most damage");
    await until(300_000, "both are repaired", async () => {
      const status = await cluster.request("GET /skein/v1/backup/offsite");
      return JSON.stringify(status).match(/was damaged, and lost/g)?.length === 2;
    });
    const list = (): string => sh("find to -printf '%p %T@\\n'");
    const before = list();
    expect(await cluster.skein("backup", "--verify")).to.match(/\(cluster\): ok.*\ndump .*: ok/);
    expect(list()).to.equal(before);
  });

  it("is made again, and its history is reported as lost", async () => {
    sh("rm -rf to/cluster to/volumes/*/*/config");
    const out = await configure();
    expect(out.match(/had vanished/g), out).to.have.length(2);
    expect(sh("ls to/volumes/*")).to.contain(".damaged-");
  });

  it("keeps a deleted volume, unverified, until the named command removes it", async () => {
    const countFiles = () =>
      Number(
        sh(
          "find to/volumes/*/*/data to/volumes/*/*/snapshots -type f ! -path '*.damaged-*' | wc -l",
        ),
      );
    await cluster.skein("service", "rm", "dump");
    await until(60_000, "the volume is removed", async () => {
      await cluster.attempt("volume", "rm", "dump");
      return (await cluster.skein("volume", "ls")).includes("off site only");
    });
    const { code, out, err } = await cluster.attempt("backup", "--verify");
    expect([code, out.includes("dump")], out).to.deep.equal([0, false]);
    expect(err)
      .to.contain("Verifying (cluster) (1 of 2)")
      .and.contain("skipped, because it was deleted");

    const command = /skein (volume discard .*)/.exec(err)?.[1]?.split(" ") ?? [];
    expect((await cluster.attempt(...command)).err).to.contain("add --yes");
    expect(countFiles()).to.be.above(0);
    await cluster.skein(...command, "--yes");
    expect(countFiles()).to.equal(0);
    expect(await cluster.skein("volume", "ls")).not.to.contain("dump");
  });
});
