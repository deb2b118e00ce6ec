/** Damage at the destination of a real cluster: `--verify` finds it, and a backup repairs it. */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { LocalCluster } from "../../support/local-cluster.ts";
import { hasRestic } from "../../support/s3-server.ts";
import { until } from "../../support/wait.ts";

describe("a damaged destination", function () {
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
    if (!hasRestic()) this.skip();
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

  it("fails a verification, and is then repaired without a command", async () => {
    sh("rm -f to/cluster/index/* to/volumes/*/*/data/*/*");
    const { code, out } = await cluster.attempt("backup", "--verify");
    expect([code, out.match(/not verified/g)?.length], out).to.deep.equal([1, 2]);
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
});
