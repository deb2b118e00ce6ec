/**
 * The `backup` and `restore` jobs, with real restic. The full tier uses the first restic on PATH.
 * The long tier has the faults, and uses every restic on PATH.
 */
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { locateRepository } from "@skein/common/model/offsite";
import { parseDestination } from "@skein/common/model/offsite-destination";
import type { RepositoryAccess, VolumeJobOf } from "@skein/common/model/volume-job";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { canMapMultipleUids, wrapInUserNamespace } from "@skein/common/system/process/id-map";
import { killProcess } from "@skein/common/system/process/kill";
import { removeResticSessions } from "@skein/common/system/restic/leftovers";
import { listResticSnapshots, maybeCreateRepository } from "@skein/common/system/restic/repository";
import { withRestic } from "@skein/common/system/restic/restic";
import { listSetSnapshots } from "@skein/common/system/restic/set-history";
import { needRoot, skipSuite } from "@skein/common/system/skip.testing";
import { createOffsiteHandlers } from "@skein/worker/volume-jobs/offsite-handlers";
import { expect } from "chai";
import { startSftpServer } from "../support/sftp-server.ts";
import { IS_LONG } from "../support/tier.ts";
import { until } from "../support/wait.ts";

const PATH = process.env["PATH"] ?? "";
const found = PATH.split(":")
  .map((folder) => join(folder, "restic"))
  .filter(fs.existsSync);
const RESTICS = [...new Set(found.map((path) => fs.realpathSync(path)))];
const [HOUR, NOON] = [3_600_000, Date.UTC(2026, 0, 7, 12)];

/** A node with the volume `data`. Its directory of volumes also serves as its standby. */
class TestNode {
  readonly home = fs.mkdtempSync(join(tmpdir(), "skein offsite,"));
  readonly root = join(this.home, "volumes");
  readonly data = join(this.root, "data", "_data");
  readonly scratch = join(this.home, "scratch");
  readonly repository = join(this.home, "repository");
  access: RepositoryAccess = { url: this.repository, password: "the password", environment: {} };
  takenAt = NOON;
  /** What `watch` reports at its end. */
  writer: string | undefined;
  readonly #handlers = createOffsiteHandlers({
    volumesRoot: this.root,
    scratch: this.scratch,
    writers: { list: () => [], watch: () => ({ end: () => this.writer }) },
    standbys: {
      read: (_id, use) => use(this.root, { takenAt: this.takenAt, pauseMs: 1, bytes: 1 }),
      fill: (id, write) => write(fs.mkdirSync(join(this.home, id), { recursive: true }) ?? ""),
    },
  });

  constructor() {
    fs.mkdirSync(this.data, { recursive: true });
    fs.writeFileSync(join(this.root, "data", "volume.json"), "{}");
    fs.writeFileSync(join(this.root, "data", "identity"), "first\n");
    fs.writeFileSync(join(this.data, "file"), "one");
  }

  restic<T>(use: Parameters<typeof withRestic<T>>[2]): Promise<T> {
    return withRestic(this.access, { scratch: this.scratch }, use);
  }

  backUp(more: Partial<VolumeJobOf<"backup">> = {}, signal = new AbortController().signal) {
    const volumes = [{ name: "data", identity: "first" }];
    const job = { ...this.#head(), kind: "backup", volumes, keep: "1h", verifies: false } as const;
    return this.#handlers.backup({ ...job, ...more }, { signal, onProgress: () => undefined });
  }

  /** Returns the files, which it restores as the volume `copy`. */
  async restore(snapshotId = ""): Promise<string> {
    const standbyId = randomBytes(4).toString("hex");
    const source = { snapshotId, volumes: [{ from: "data", to: "copy" }] };
    const context = { signal: new AbortController().signal, onProgress: () => undefined };
    const job = { ...this.#head(), kind: "restore", standbyId, source } as const;
    const { error } = await this.#handlers.restore(job, context);
    if (error !== undefined) throw new Error(error);
    expect(fs.readdirSync(join(this.home, standbyId))).to.deep.equal(["copy"]);
    return join(this.home, standbyId, "copy", "_data");
  }

  async readRestored(): Promise<string> {
    return fs.readFileSync(join(await this.restore(), "file"), "utf8");
  }

  /** Waits for a `restic backup` of this node that has locked the repository. */
  findUpload(): Promise<number> {
    return until(120_000, "restic has a lock", () => {
      if (!fs.readdirSync(join(this.repository, "locks")).some((name) => name.length === 64))
        return;
      return fs
        .readdirSync("/proc")
        .map(Number)
        .find((pid) => {
          const line = attempt(() => fs.readFileSync(`/proc/${pid}/cmdline`, "utf8"));
          return (
            line?.includes("restic\0backup") &&
            attempt(() => fs.readlinkSync(`/proc/${pid}/cwd`)) === this.root
          );
        });
    });
  }

  /** Keeps restic busy for minutes, in no space. Returns the step that ends that. */
  addHugeFile(): () => void {
    execFileSync("truncate", ["-s", "200G", join(this.data, "huge")]);
    return () => fs.rmSync(join(this.data, "huge"));
  }

  #head() {
    return { id: "job", setId: "set", epoch: 1, repository: "volumes/c/set", access: this.access };
  }
}

function attempt<T>(run: () => T): T | undefined {
  try {
    return run();
  } catch {
    return undefined;
  }
}

function failure(run: Promise<unknown>): Promise<string> {
  return run.then(
    (result) => Object(result).error ?? "it succeeded",
    (error: Error) => error.message,
  );
}

function runTomorrow<T>(run: () => Promise<T>): Promise<T> {
  const { now } = Date;
  Date.now = () => now() + 24 * HOUR;
  return run().finally(() => (Date.now = now));
}

function sh(cwd: string, script: string): string {
  return execFileSync(...wrapInUserNamespace("sh", ["-ec", `cd "$0"; ${script}`, cwd]), {
    encoding: "utf8",
  });
}

/** Every property that tar stores, as a hash. */
function hashTree(directory: string): string {
  const stable = "--format=posix --pax-option=delete=atime,delete=ctime,exthdr.name=x --sort=name";
  return sh(directory, `tar ${stable} --xattrs --numeric-owner -cf - . | sha256sum`);
}

const ODD_FILES = `mkdir -p empty deep/er; ln file deep/link; ln -s /nowhere dangling; mkfifo pipe
  printf x >"$(printf 'odd\\n\\377*')"; truncate -s 20M holes; echo end >>holes; chmod 444 holes
  cp /bin/true program; touch -d 2001-01-01 holes deep`;
const ROOT_FILES = `chown -R 70:71 .; chmod 700 .; chmod 4755 program
  python3 -c 'import os; os.setxattr("holes", "user.a", b"b")
os.setxattr("program", "security.capability", bytes([1, 0, 0, 2, 0, 32] + [0] * 14))'`;

const CORRUPT = "-exec dd if=/dev/zero of={} bs=1 count=30 conv=notrunc status=none ';'";
/** Only the pack with the photo is large. */
const DAMAGES = {
  "a missing pack": "find data -type f -size +100k -delete",
  "missing trees": "find data -type f -size -100k -delete",
  "a truncated pack": "find data -type f -size +100k -exec truncate -s 1000 {} +",
  "corrupt packs": `find data -type f ${CORRUPT}`,
  "a missing index": "rm -f index/*",
  "a corrupt index": `find index -type f ${CORRUPT}`,
};

describe("off-site jobs", function () {
  this.timeout(600_000);
  let node: TestNode;
  if (RESTICS.length === 0) skipSuite(this, "it needs restic");

  const [first = "restic", ...others] = RESTICS;
  for (const restic of IS_LONG ? [first, ...others] : [first]) {
    describe(`with ${restic}`, () => {
      let template: TestNode;
      before(async () => {
        process.env["PATH"] = `${dirname(restic)}:${PATH}`;
        template = new TestNode();
        await template.restic(maybeCreateRepository);
      });
      after(() => {
        process.env["PATH"] = PATH;
        fs.rmSync(template.home, { recursive: true });
      });
      beforeEach(() => {
        node = new TestNode();
        fs.cpSync(template.repository, node.repository, { recursive: true });
      });
      afterEach(() => removeTree(node.home));
      testFiles();
      if (!IS_LONG) return;
      testRetention();
      testInterruptions();
      testRepositories();
      testRepairs();
      testLosses();
      testMissingPacks();
      testFullDisk();
    });
  }

  function testFiles(): void {
    it("restore owners, holes and attributes under another name, and write nothing", async () => {
      sh(node.data, canMapMultipleUids() ? `${ODD_FILES}\n${ROOT_FILES}` : ODD_FILES);
      const { snapshot, warning } = await node.backUp({ standbyId: "s" });
      expect([snapshot?.takenAt, warning]).to.deep.equal([NOON, undefined]);
      const list = (): string => sh(node.repository, "find . -printf '%p %T@\\n'");
      const before = list();
      const restored = await node.restore();
      expect(hashTree(restored)).to.equal(hashTree(node.data));
      expect(Number(sh(restored, "stat -c %b holes")) * 512).to.be.below(10 * 2 ** 20);
      expect(list()).to.equal(before);
      expect(fs.readdirSync(node.scratch)).to.deep.equal([]);
    });

    it("never restore an upload during which a task could write", async () => {
      node.writer = "task db.1";
      const { error, writer } = await node.backUp();
      expect(error).to.contain("task db.1 could write");
      expect(writer).to.equal("task db.1");
      // This is also what a node leaves that dies when restic has just finished.
      expect(fs.readdirSync(join(node.repository, "snapshots"))).to.have.length(1);
      expect(await failure(node.restore())).to.contain("no complete snapshot");
    });
  }

  function testInterruptions(): void {
    it("recover from a restic that is killed and leaves its lock", async () => {
      const remove = node.addHugeFile();
      const failed = failure(node.backUp());
      const pid = await node.findUpload();
      expect(fs.readFileSync(`/proc/${pid}/cmdline`, "utf8")).not.to.contain(node.access.password);
      killProcess(pid, "SIGKILL");
      expect(await failed).to.contain("ended by SIGKILL");
      expect(fs.readdirSync(join(node.repository, "locks"))).to.have.length(1);
      remove();
      expect(await node.backUp({ verifies: true })).to.have.keys("snapshot", "stored");
      expect(await node.readRestored()).to.equal("one");
    });

    it("end restic when the job is cancelled, or when it makes no progress", async () => {
      node.addHugeFile();
      const stop = new AbortController();
      const cancelled = failure(node.backUp({}, stop.signal));
      await node.findUpload();
      stop.abort();
      expect(await cancelled).to.contain("cancelled");
      // Nothing writes to the pipe, so restic waits for its list of files.
      sh(node.home, "mkfifo pipe");
      const args = ["backup", "--files-from", join(node.home, "pipe")];
      const stuck = withRestic(node.access, { scratch: node.scratch, idleMs: 2000 }, (restic) =>
        restic.run(args),
      );
      expect(await failure(stuck)).to.contain("no progress");
    });

    it("end restic with the process that started it", async () => {
      node.addHugeFile();
      const script = `import("@skein/common/system/restic/restic").then(({ withRestic }) =>
        withRestic(${JSON.stringify(node.access)}, ${JSON.stringify({ scratch: node.scratch })},
          (restic) => restic.run(["backup", "data"], ${JSON.stringify({ cwd: node.root })})))`;
      const worker = spawn(process.execPath, ["--import", "tsx", "-e", script]);
      const pid = await node.findUpload().finally(() => worker.kill("SIGKILL"));
      await once(worker, "exit");
      await until(60_000, "restic has ended", () => !fs.existsSync(`/proc/${pid}/cwd`));
      await removeResticSessions(node.scratch);
      expect(fs.readdirSync(node.scratch)).to.deep.equal([]);
    });
  }

  async function saveAndDamage(script: string): Promise<void> {
    fs.writeFileSync(join(node.data, "photo"), randomBytes(300_000));
    await node.backUp({ standbyId: "s" });
    sh(node.repository, `chmod -R u+w .; ${script}`);
  }

  function testRepairs(): void {
    for (const [name, script] of Object.entries(DAMAGES)) {
      it(`heal ${name}`, async () => {
        await saveAndDamage(script);
        const check = name === "corrupt packs" ? ({ readsAll: true } as const) : {};
        const { error, loss } = await node.backUp({ standbyId: "s", isRequested: true, ...check });
        expect(error).to.equal(undefined);
        expect(loss).to.contain("lost none");
        expect(hashTree(await node.restore())).to.equal(hashTree(node.data));
      });
    }
  }

  function testLosses(): void {
    const daily = { standbyId: "s", verifies: true, readsAll: true, keep: "24h" } as const;
    for (const [name, script] of Object.entries({
      data: `find data -type f -size +100k ${CORRUPT.replace("count", "seek=9999 count")}`,
      file: `find snapshots -type f ${CORRUPT}`,
    })) {
      it(`give up a snapshot whose ${name} is corrupt, and pass later checks`, async () => {
        await saveAndDamage(script);
        fs.rmSync(join(node.data, "photo"));
        node.takenAt += HOUR;
        expect(await node.backUp({ ...daily, checksOnly: true })).to.have.property("error");
        if (name === "data") expect((await node.backUp(daily)).loss).to.contain("may give up 1");
        const { error, loss } = await runTomorrow(() => node.backUp(daily));
        expect(error).to.equal(undefined);
        expect(loss).to.contain("lost 1 of");
        const packs = sh(node.repository, "ls -R data");
        expect(await node.backUp({ ...daily, checksOnly: true })).to.have.keys(
          "snapshot",
          "stored",
        );

        expect(JSON.stringify(await node.restic(listResticSnapshots))).to.contain("repaired=");
        expect(sh(node.repository, "ls -R data")).to.equal(packs);
        const left = await node.restic(listSetSnapshots);
        // The repair has sent the newest one a second time.
        expect(new Set(left.map(({ takenAt }) => takenAt))).to.deep.equal(new Set([node.takenAt]));
      });
    }
  }

  function testMissingPacks(): void {
    const hourly = { standbyId: "s", keep: "24h" } as const;
    const daily = { ...hourly, verifies: true } as const;

    it("find a missing pack in an ordinary backup", async () => {
      await saveAndDamage(DAMAGES["a missing pack"]);
      node.takenAt += HOUR;
      expect((await node.backUp(hourly)).loss).to.match(/lost none of its snapshots$/);
      expect(hashTree(await node.restore())).to.equal(hashTree(node.data));
    });

    it("keep a snapshot whose pack comes back", async () => {
      await saveAndDamage(`cp -a data ../packs; ${DAMAGES["a missing pack"]}`);
      const before = hashTree(node.data);
      fs.rmSync(join(node.data, "photo"));
      node.takenAt += HOUR;
      for (const job of [hourly, daily]) {
        const result = await node.backUp(job);
        expect(result).to.have.keys("snapshot", "stored", "loss");
        expect(result.loss).to.match(/lost none .* may give up 1,/);
      }

      sh(node.repository, "cp -a ../packs/. data");
      expect(await node.backUp(hourly)).to.have.keys("snapshot", "stored");
      const { loss } = await runTomorrow(() => node.backUp(daily));
      expect(loss).to.match(/lost none of its snapshots$/);
      const all = await node.restic(listResticSnapshots);
      expect(JSON.stringify(all)).not.to.contain("suspect");
      expect(hashTree(await node.restore(all.at(-1)?.id))).to.equal(before);
    });
  }

  function testFullDisk(): void {
    it("free a full destination, also one with no room for a lock (needs root)", async function () {
      needRoot(this);
      sh(
        node.home,
        "mv repository empty; mkdir repository; mount -t tmpfs -o size=24m tmpfs repository",
      );
      try {
        sh(node.home, "cp -a empty/. repository");
        const backUp = (mebibytes: number) => {
          fs.writeFileSync(join(node.data, "photo"), randomBytes(mebibytes * 2 ** 20));
          node.takenAt += 2 * HOUR;
          return failure(node.backUp({ standbyId: "s" }));
        };
        expect(await backUp(40)).to.contain("Free some space");
        expect(await backUp(12)).to.equal("it succeeded");
        expect(await backUp(1)).to.equal("it succeeded");
        sh(node.repository, "cat /dev/zero >other 2>&- || true");
        expect(await backUp(8)).to.contain("Free some space");
        expect(await backUp(8)).to.equal("it succeeded");
      } finally {
        sh(node.home, "umount repository");
      }
    });
  }

  function testRetention(): void {
    it("restore the last snapshot, and keep one that is dated a year ahead", async () => {
      node.takenAt = Date.now() + 365 * 24 * HOUR;
      await node.backUp({ standbyId: "s" });
      for (const [hours, text] of [
        [-4, "two"],
        [-2, "three"],
      ] as const) {
        fs.writeFileSync(join(node.data, "file"), text);
        node.takenAt = Date.now() + hours * HOUR;
        await node.backUp({ standbyId: "s" });
        expect(await node.readRestored()).to.equal(text);
        expect(await node.restic(listSetSnapshots)).to.have.length(2);
      }
    });

    it("keep a requested snapshot, also one that was sent before", async () => {
      await node.backUp({ standbyId: "s" });
      const { stored } = await node.backUp({ standbyId: "s", isRequested: true });
      expect(stored).to.deep.include({ volumes: ["data"], bytes: 5 });
      node.takenAt += 3 * HOUR;
      await node.backUp({ standbyId: "s" });
      expect(await node.restic(listSetSnapshots)).to.have.length(2);
    });

    it("expire by epoch after a success, and send no snapshot twice", async () => {
      const listTimes = async () =>
        (await node.restic(listResticSnapshots)).map(({ takenAt }) => (takenAt - NOON) / HOUR);
      for (const [hours, epoch] of [
        [0, 1],
        [2, 1],
        [4, 2],
        [4, 2],
      ] as const) {
        node.takenAt = NOON + hours * HOUR;
        await node.backUp({ standbyId: "s", epoch });
      }
      expect(await listTimes()).to.deep.equal([4, 2]);
      const volumes = [{ name: "data", identity: "second" }];
      expect(await failure(node.backUp({ epoch: 2, volumes }))).to.contain("was replaced");
      expect(await listTimes()).to.deep.equal([4, 2]);
    });
  }

  function testRepositories(): void {
    it("fail if restic cannot read a file", async () => {
      // No user can open a path that is longer than PATH_MAX.
      sh(node.data, `mkdir -p ${`${"d".repeat(250)}/`.repeat(18)}`);
      const failed = await failure(node.backUp());
      sh(node.data, "rm -r d*");
      expect(failed).to.contain("could not read every file");
      expect(await node.restic(listSetSnapshots)).to.deep.equal([]);
    });

    it("say so if the directory is not on this node", async () => {
      fs.rmSync(node.repository, { recursive: true });
      expect(await failure(node.backUp())).to.contain("must be the same on all nodes");
      expect(fs.existsSync(node.repository)).to.equal(false);
    });

    it("use SFTP, and only a server with a known key", async () => {
      const server = await startSftpServer();
      const use = (credentials: string): void => {
        const parsed = parseDestination({ url: server.url, credentials, passphrase: "word" });
        if (!parsed.ok) throw new Error(parsed.error);
        node.access = locateRepository(parsed.value, "set");
      };
      try {
        use(server.credentials);
        await node.restic(maybeCreateRepository);
        await node.backUp();
        expect(await node.readRestored()).to.equal("one");
        use(server.otherHostCredentials);
        expect(await failure(node.backUp())).to.contain("key is not in the credentials");
      } finally {
        await server.stop();
      }
    });
  }
});
