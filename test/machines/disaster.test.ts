/** A cluster is rebuilt from only a bucket, its credentials and the passphrase. */
import { execFile, execFileSync } from "node:child_process";
import { chmodSync, chownSync, cpSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { removeScratch } from "../support/remove-scratch.ts";
import { hasRestic, hasS3Server, type S3Server, startS3Server } from "../support/s3-server.ts";
import { IS_LONG } from "../support/tier.ts";
import { pause, until } from "../support/wait.ts";

const DEADLINE_MS = 60_000;
const FILL = `head -c 300000 /dev/urandom >big; chmod 640 big; ln -s big soft
mkdir -p 'a b/empty'; date +%N >'a b/stamp'`;
const LIST = `find . -type f -exec sha256sum {} + | sort
find . -mindepth 1 -printf '%p %y %m %U %G %l\\n' | sort`;
const MOUNT = "--mount type=volume,source=files,target=/data";

/** The checksums, types, modes and owners of everything in a directory. */
function listFiles(cwd: string): string {
  return execFileSync("sh", ["-c", LIST], { cwd, encoding: "utf8" });
}

async function skein(machine: Machine, line: string, ...rest: readonly string[]): Promise<string> {
  const { code, text } = await machine.skein(...line.split(" "), ...rest);
  expect(code, text).to.equal(0);
  return text;
}

describe("a lost site", function () {
  this.timeout(3 * DEADLINE_MS);
  const machines: Machine[] = [];
  let bucket: S3Server;
  let home = "";
  let source = "";
  let original: Machine;
  let files = "";

  /** A machine with an empty disk, and a name that no earlier one had. */
  function addMachine(): Promise<Machine> {
    const machine = new Machine(machines.length + 1);
    machines.push(machine);
    return machine.start();
  }

  const getVolume = ({ directory }: Machine) => join(directory, "volumes/files/_data");
  const restoreLine = ({ address }: Machine, from = source) =>
    `swarm init --advertise-addr ${address} --from-backup ${from}`;
  /** Each run of the job and each start of the service leaves a line outside the cluster. */
  const readLog = () => readFileSync(join(home, "log"), "utf8").trim().split("\n");

  const stamp = () => readLog()[1];
  const writeStamp = (machine: Machine, text: string) =>
    writeFileSync(join(getVolume(machine), "a b/stamp"), text);

  /** Runs `act`, and waits until the service has started once more. Returns what it saw. */
  async function waitForStart(act: () => Promise<unknown>): Promise<string> {
    const before = readLog().length;
    await act();
    return until(DEADLINE_MS, "the service starts", () => readLog()[before]);
  }

  before("a cluster that has backed up a volume", async function () {
    if (process.getuid?.() !== 0 || !hasRestic() || !hasS3Server()) {
      skip(this, "it needs root, restic, and an rclone that serves S3");
    }
    home = mkdtempSync(join(tmpdir(), "skein-disaster-"));
    chmodSync(home, 0o755);
    writeFileSync(join(home, "log"), "");
    chmodSync(join(home, "log"), 0o666);
    writeFileSync(join(home, "passphrase.txt"), "open sesame\r\n");
    [bucket, original] = await Promise.all([startS3Server(), addMachine()]);
    cpSync(bucket.credentialsFile, join(home, "s3.env"));
    const passphrase = `--passphrase-file ${home}/passphrase.txt`;
    source = `${bucket.url} --credentials-file ${home}/s3.env ${passphrase}`;
    await original.init();
    const fill = `cd /data; ${FILL}; echo filled >>${home}/log`;
    await skein(original, `run --name fill --mode replicated-job ${MOUNT} -- sh -ec`, fill);
    chownSync(join(getVolume(original), "big"), 7, 8);
    const serve = `echo "saw $(cat '/data/a b/stamp')" >>${home}/log; exec sleep 600`;
    await waitForStart(() => skein(original, `run --name app ${MOUNT},readonly -- sh -c`, serve));
    await skein(original, `backup --to ${source}`);
    files = listFiles(getVolume(original));
    expect(files).to.include("./big f 640 7 8");
    await skein(original, "swarm leave --force");
  });
  afterEach("logs of a failure", async function () {
    const last = machines.at(-1);
    if (this.currentTest?.state !== "failed" || last === undefined) return;
    console.log(last.output().split("\n").slice(-30).join("\n"), (await last.skein("status")).text);
  });
  after(async () => {
    await Promise.all(machines.map((machine) => machine.remove()));
    await bucket?.stop();
    if (home !== "") removeScratch(home);
  });

  (IS_LONG ? defineLongCases : defineCases)();

  function defineCases(): void {
    it("is rehearsed on a new machine, which changes no object in the bucket", async () => {
      const objects = listFiles(bucket.bucketDirectory);
      const machine = await addMachine();
      expect(await skein(machine, `${restoreLine(machine)} --rehearsal`))
        .to.match(/from its backup of \d{4}-.*\n.*\n {2}files \(was on host-1\): \d{4}-/)
        .and.include("its plain processes do not start");
      await until(DEADLINE_MS, "the volume is back, and its service is held", async () =>
        (await skein(machine, "ps --no-trunc app")).includes("it is a plain process"),
      );
      expect(await skein(machine, "status"))
        .to.include("Held: app")
        .and.not.include("app.1");
      await skein(machine, "service run app -- test -s /data/big");
      expect(readLog()).to.have.length(2);

      const seen = await waitForStart(() => skein(machine, "swarm update --allow-outbound"));
      expect(readLog()).to.deep.equal(["filled", seen, seen]);
      expect(listFiles(getVolume(machine))).to.equal(files);
      expect(await skein(machine, "status")).to.include("it is a rehearsal");
      expect((await machine.skein("backup", "--now")).text).to.include(
        "writes no off-site backups",
      );
      const again = await machine.skein("backup", "--to", ...source.split(" "));
      expect(again.text).to.include("--end-rehearsal");
      await skein(machine, "swarm leave --force");
      expect(listFiles(bucket.bucketDirectory)).to.equal(objects);
    });

    it("gives its files back to restic alone, by the manual's commands", async () => {
      const manual = readFileSync(join(findPackageRoot(), "docs/reference/backups.md"), "utf8");
      const [, block = ""] = /with restic alone\n.*?```sh\n(.*?)```/s.exec(manual) ?? [];
      const run = async (script: string) => {
        const args = ["-ec", script.replace(/s3:https\S+/, bucket.url)];
        const env = { PATH: process.env["PATH"], HOME: home };
        return (await promisify(execFile)("sh", args, { cwd: home, env })).stdout;
      };
      const index = await run(block.replace(/^.*CLUSTER\/SET.*$/gm, ""));
      const [repository = ""] = /volumes\/\w+\/\w+/.exec(index) ?? expect.fail(index);
      await run(
        block.replace(/^.*volumes\.json.*$/m, "").replaceAll("volumes/CLUSTER/SET", repository),
      );
      expect(listFiles(join(home, "out/files/_data"))).to.equal(files);
    });
  }

  function defineErrorCases(): void {
    it("stays lost with a wrong passphrase or path, and says why", async () => {
      writeFileSync(join(home, "wrong"), "open barley");
      for (const [from, reason] of [
        [source.replace("passphrase.txt", "wrong"), "the passphrase does not open"],
        [source.replace(" ", "/other "), "there is no repository"],
        [`${source} --backup-time 2001-01-01`, "the oldest backup is of"],
      ]) {
        const { code, text } = await original.skein(...restoreLine(original, from).split(" "));
        expect([code, text]).to.satisfy(() => code === 1 && text.includes(String(reason)), text);
      }
    });
  }

  function defineLongCases(): void {
    defineErrorCases();

    it("keeps the newer data of a disk that survived", async () => {
      writeStamp(original, "newer");
      const line = `${restoreLine(original)} --rehearsal --allow-outbound`;
      expect(await waitForStart(() => skein(original, line))).to.equal("saw newer");
      await skein(original, "swarm leave --force");
    });

    it("is rebuilt from a copy of the bucket, backs up there, and is rebuilt again", async () => {
      const copy = join(home, "copy");
      cpSync(bucket.bucketDirectory, copy, { recursive: true });
      const from = `${copy} --passphrase-file ${home}/passphrase.txt`;
      const [objects, copied] = [listFiles(bucket.bucketDirectory), listFiles(copy)];
      const before = new Date().toISOString();
      await pause(1000);
      const second = await addMachine();
      expect(await waitForStart(() => skein(second, restoreLine(second, from)))).to.equal(stamp());
      writeStamp(second, "second");
      await skein(second, "backup --now");
      await skein(second, "swarm leave --force");
      expect(listFiles(bucket.bucketDirectory)).to.equal(objects);
      expect(listFiles(copy).split("\n")).to.include.members(copied.split("\n"));
      for (const [flags, wanted] of [
        ["--rehearsal", "saw second"],
        [`--rehearsal --backup-time ${before}`, stamp()],
      ]) {
        const machine = await addMachine();
        const line = `${restoreLine(machine, from)} ${flags} --allow-outbound`;
        expect(await waitForStart(() => skein(machine, line))).to.equal(wanted);
        await skein(machine, "swarm leave --force");
      }
      expect(readLog().filter((line) => line === "filled")).to.have.length(1);
    });

    it("names a volume whose repository is gone, and starts nothing on an empty one", async () => {
      const copy = join(home, "partial");
      cpSync(join(bucket.bucketDirectory, "cluster"), join(copy, "cluster"), { recursive: true });
      const machine = await addMachine();
      const starts = readLog().length;
      const from = `${copy} --passphrase-file ${home}/passphrase.txt --rehearsal --allow-outbound`;
      expect(await skein(machine, restoreLine(machine, from))).to.match(
        /not in the backup:\n {2}files /,
      );
      await until(DEADLINE_MS, "it waits", async () => {
        return (await skein(machine, "status")).includes("app.1 waits for volume files");
      });
      expect(readLog()).to.have.length(starts);
    });
  }
});
