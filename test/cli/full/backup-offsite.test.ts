/** `skein backup --to` on a cluster of real processes, with real restic and a real S3 server. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fieldAt } from "@skein/cli/api/json-path";
import { offsiteResponseSchema } from "@skein/common/model/offsite";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import * as v from "valibot";
import { LocalCluster } from "../../support/local-cluster.ts";
import { hasS3Server, needRestic, type S3Server, startS3Server } from "../../support/s3-server.ts";
import { IS_LONG } from "../../support/tier.ts";
import { until } from "../../support/wait.ts";

const PASSPHRASE = randomBytes(12).toString("hex");
/** Keeps scheduled backups out of the test, unless it runs at this very minute. */
const YEARLY = ["--schedule", "17 4 29 2 *"];

describe("off-site backups", function () {
  this.timeout(300_000);
  let [home, passphrase] = ["", [""]];
  let cluster: LocalCluster;
  let s3: S3Server | undefined;

  before(function () {
    needRestic(this);
  });
  beforeEach(() => {
    home = fs.mkdtempSync(join(tmpdir(), "skein-offsite-"));
    fs.writeFileSync(join(home, "passphrase"), `${PASSPHRASE}\r\n`);
    passphrase = ["--passphrase-file", join(home, "passphrase")];
    cluster = new LocalCluster("offsite");
  });
  afterEach(async () => {
    await cluster.down();
    await s3?.stop();
    s3 = undefined;
    fs.rmSync(home, { recursive: true, force: true });
  });

  /** As the manual's user, who has only the passphrase's file and the credentials. */
  function restic(repository: string, ...args: readonly string[]): string {
    const env = { PATH: process.env["PATH"], HOME: home, ...s3?.environment };
    const flags = ["-r", repository, "--no-lock", "--password-file", join(home, "passphrase")];
    return execFileSync("restic", [...flags, ...args], { env, encoding: "utf8" });
  }

  async function readStatus() {
    const status: unknown = JSON.parse(await cluster.skein("backup", "--status", "--json"));
    return v.parse(offsiteResponseSchema, fieldAt(status, "offsite"));
  }

  async function createVolumeService(name: string, script: string, ...flags: readonly string[]) {
    const mount = ["--mount", `type=volume,source=${name},target=/mnt`];
    await cluster.skein(
      "service",
      "create",
      "--name",
      name,
      ...mount,
      ...flags,
      "host",
      "sh",
      "-c",
      script,
    );
    await until(60_000, `volume ${name} is known`, async () =>
      (await cluster.skein("volume", "ls")).includes(name),
    );
  }

  const createDump = (): Promise<void> =>
    createVolumeService("dump", "echo rows >/mnt/dump.sql", "--mode", "replicated-job");

  for (const addTests of IS_LONG
    ? [testStandby, testDirectory, testEncodings]
    : [testBucket, testDefault])
    addTests();

  function testBucket(): void {
    it("go to S3, name what is not covered, and show no credential", async function () {
      if (!hasS3Server()) skip(this, "no rclone with an S3 server is installed");
      s3 = await startS3Server();
      await cluster.up(1, 0);
      await createDump();
      await createVolumeService("db", "exec sleep 600");
      const secrets = [PASSPHRASE, ...Object.values(s3.environment)];
      const lines = new Set<string>();
      const timer = setInterval(() => listCommandLines().forEach((line) => lines.add(line)), 100);
      const to = ["--to", s3.url, "--credentials-file", s3.credentialsFile, ...passphrase];
      const out = await cluster
        .skein("backup", ...to, "--coverage=labeled", ...YEARLY)
        .finally(() => clearInterval(timer));
      expect(out).to.match(/\(cluster\) +ok .*\ndump +manager-1 +ok .*\ndb +manager-1 +uncovered/);
      expect(out).to.contain("skein backup --coverage all");

      const [{ repository }] = JSON.parse(
        restic(`${s3.url}/cluster`, "dump", "latest", "/volumes.json"),
      );
      const file = ["--tag", "complete", "latest", "/dump/_data/dump.sql"];
      expect(restic(`${s3.url}/${repository}`, "dump", ...file)).to.equal("rows\n");

      const paths = [
        "/skein/v1/status",
        "/skein/v1/backup/offsite",
        "/secrets",
        "/swarm",
        "/metrics",
      ];
      const replies = await Promise.all(paths.map((path) => cluster.request(`GET ${path}`)));
      const shown = JSON.stringify([out, replies, [...lines]]);
      expect(shown).to.contain("restic\\u0000backup").and.contain("volume-uncovered");
      for (const secret of secrets) expect(shown).not.to.contain(secret);
      // Logs, recordings and the Raft log.
      const search = `grep -rlF -D skip -f - . "$0"; test $? = 1`;
      const options = { cwd: cluster.stateDir, input: secrets.join("\n") };
      execFileSync("sh", ["-c", search, s3.bucketDirectory], options);
    });
  }

  function testDefault(): void {
    it("cover a written volume without a schedule, which can then be restored", async () => {
      await cluster.up(1, 0);
      await createVolumeService("db", "exec sleep 600", "--label=skein.snapshot.max-pause=1m");
      await cluster.skein("exec", "db", "sh", "-c", "echo one >/mnt/rows");
      const to = ["--to", join(home, "backups"), ...passphrase, ...YEARLY];
      const { code, out, err } = await cluster.attempt("backup", ...to);
      expect(code, out + err).to.equal(0);
      expect(err).to.contain("wait for a leader");
      expect(out).to.match(/\ndb +manager-1 +ok .* ago .* ago +\d/);
      await cluster.skein("volume", "restore", "--at", "now", "--as", "copy", "db");
      const file = join(cluster.stateDir, "manager-1/volumes/copy/_data/rows");
      expect(fs.readFileSync(file, "utf8")).to.equal("one\n");
    });
  }

  function testEncodings(): void {
    it("keep the passphrase that an earlier release read from a file", async () => {
      await cluster.up(1, 0);
      const backUp = (path: string, bytes: Buffer | string) => {
        fs.writeFileSync(join(home, "passphrase"), bytes);
        return cluster.attempt("backup", "--to", join(home, path), ...passphrase, ...YEARLY);
      };
      const countKeys = (path: string, text: string): number => {
        fs.writeFileSync(join(home, "passphrase"), text);
        return JSON.parse(restic(join(home, path, "cluster"), "key", "list", "--json")).length;
      };

      const word = "\u043f\u0430\u0440\u043e\u043b\u044c";
      const utf16 = Buffer.from(`\ufeff${word}`, "utf16le");
      const latin1 = Buffer.from("caf\u00e9 au lait\n", "latin1");
      for (const [path, bytes] of Object.entries({ utf16, latin1 })) {
        const misread = bytes.toString("utf8");
        for (const given of [misread, bytes]) {
          const { code, out, err } = await backUp(path, given);
          expect(code, out + err).to.equal(0);
        }
        expect(countKeys(path, misread)).to.equal(1);
      }

      expect((await backUp("new", latin1)).err).to.include("is not UTF-8");
      expect((await backUp("new", utf16)).code).to.equal(0);
      expect(countKeys("new", word)).to.equal(1);
    });
  }

  function testStandby(): void {
    it("take a new snapshot of a running service on request, and send its standby", async () => {
      await cluster.up(1, 1);
      const labels = [`schedule=${YEARLY[1]}`, "max-pause=1m"].map(
        (one) => `--label=skein.snapshot.${one}`,
      );
      await createVolumeService("db", "echo one >/mnt/rows; exec sleep 600", ...labels);
      const directory = join(home, "backups");
      await cluster.skein("backup", "--to", directory, ...passphrase, ...YEARLY);
      await cluster.skein("exec", "db", "sh", "-c", "echo two >>/mnt/rows");
      await cluster.skein("backup", "--now");
      const [{ repository }] = JSON.parse(
        restic(`${directory}/cluster`, "dump", "latest", "/volumes.json"),
      );
      const file = ["--tag", "complete", "latest", "/db/_data/rows"];
      expect(restic(`${directory}/${repository}`, "dump", ...file)).to.equal("one\ntwo\n");
    });
  }

  function testDirectory(): void {
    it("go on under a new leader, store an image once, and report a lost directory", async () => {
      await cluster.up(3, 0);
      fs.mkdirSync(join(home, "app"));
      fs.writeFileSync(join(home, "app", "blob"), randomBytes(4 * 2 ** 20));
      await cluster.skein("bundle", "push", "app", join(home, "app"));
      const directory = join(home, "backups");
      const measure = (): number =>
        Number.parseInt(execFileSync("du", ["-sk", directory]).toString());
      await cluster.skein("backup", "--to", directory, ...passphrase, ...YEARLY);
      const [first, firstKiB] = [await readStatus(), measure()];
      expect(firstKiB).to.be.above(4096);

      fs.writeFileSync(join(home, "other"), "another passphrase");
      const other = ["--passphrase-file", join(home, "other")];
      const wrong = await cluster.attempt("backup", "--to", directory, ...other);
      expect([wrong.code, wrong.err.includes("the passphrase does not open")]).to.deep.equal([
        1,
        true,
      ]);

      await cluster.skein("kill", (await cluster.leader()).name);
      expect((await readStatus()).cluster).to.deep.equal(first.cluster);
      await createDump();
      await until(
        120_000,
        "the new set is off site, and so is a cluster that lists it",
        async () => {
          const { cluster, volumes } = await readStatus();
          return cluster.state === "ok" && volumes[0]?.state === "ok";
        },
      );
      expect(restic(`${directory}/cluster`, "dump", "latest", "/volumes.json")).to.contain(
        '"dump"',
      );
      expect(measure() - firstKiB).to.be.below(4096);

      fs.renameSync(directory, `${directory}.away`);
      const lost = await cluster.attempt("backup", "--now");
      expect([lost.code, lost.out.includes("must be the same on all nodes")]).to.deep.equal([
        1,
        true,
      ]);
      expect(fs.existsSync(directory)).to.equal(false);
      expect((await cluster.attempt("status", "--json")).out).to.contain("offsite-failed");
      fs.renameSync(`${directory}.away`, directory);
      await cluster.skein("backup", "--now");
      await cluster.skein("backup", "--to", "off");
      expect((await readStatus()).volumes.map(({ state }) => state)).to.deep.equal(["off"]);
      expect((await cluster.attempt("status", "--json")).out).not.to.contain("offsite-failed");
    });
  }
});

function listCommandLines(): readonly string[] {
  return fs.readdirSync("/proc").flatMap((pid) => {
    try {
      return fs.readFileSync(`/proc/${pid}/cmdline`, "utf8");
    } catch {
      return [];
    }
  });
}
