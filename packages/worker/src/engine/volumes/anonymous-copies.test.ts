import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { taskId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { ANONYMOUS_COPIES_MAX, ANONYMOUS_RETENTION_MS } from "../../limits.ts";
import { containsData, locateAnonymousVolume } from "../mounts/anonymous-volumes.ts";
import { TaskFiles } from "../task-files.ts";
import { ANONYMOUS, AnonymousCopies } from "./anonymous-copies.ts";
import { VolumeStore } from "./store.ts";

describe("retired copies of anonymous volumes", () => {
  let root = "";
  let otherDisk = "";
  let copies: AnonymousCopies;

  before(function () {
    needLinux(this); // Only Linux has mounts.
  });
  beforeEach(async () => {
    root = fs.mkdtempSync(join(tmpdir(), "skein-copies-"));
    otherDisk = fs.mkdtempSync("/dev/shm/skein-copies-");
    await restart();
  });
  afterEach(() => {
    copies.close();
    for (const path of [root, otherDisk]) fs.rmSync(path, { recursive: true });
  });

  async function restart(): Promise<void> {
    copies?.close();
    copies = new AnonymousCopies(new VolumeStore(join(root, "volumes"), Date.now), silentLog);
    await copies.sweep();
  }

  function createTask(row = "42", parent = root) {
    const directory = fs.mkdtempSync(join(parent, "task"));
    const volume = locateAnonymousVolume(directory, "/data");
    for (const path of [volume, join(directory, "container")])
      fs.mkdirSync(path, { recursive: true });
    fs.writeFileSync(`${volume}.json`, JSON.stringify({ task: "db.1", target: "/data" }));
    fs.writeFileSync(join(volume, "row"), row);
    const id = taskId(directory.slice(parent.length + 1));
    const remove = async () => new TaskFiles(parent).remove(id, !(await copies.retire(directory)));
    return { directory, volume, remove };
  }

  const readRows = () =>
    copies
      .list()
      .map(({ id }) => fs.readFileSync(join(root, "volumes", ANONYMOUS, id, "_data/row"), "utf8"));

  it("outlive their task and their worker for a week", async () => {
    await createTask().remove();
    await restart();
    await copies.sweep(Date.now() + ANONYMOUS_RETENTION_MS - 600_000);
    expect(readRows()).to.deep.equal(["42"]);
    await copies.sweep(Date.now() + ANONYMOUS_RETENTION_MS + 1);
    expect([copies.list(), fs.readdirSync(join(root, "volumes", ANONYMOUS))]).to.deep.equal([
      [],
      [],
    ]);
  });

  it("are kept if the clock was ahead when the volume was created", async () => {
    const { volume } = createTask();
    const { stat } = fs.promises;
    const birthtimeMs = Date.now() + 86_400_000;
    fs.utimesSync(join(volume, "row"), 0, 0);
    expect(await containsData(volume, birthtimeMs)).to.equal(false);
    // No call sets a directory's birth time.
    Object.assign(fs.promises, { stat: async () => ({ birthtimeMs }) });
    const found = containsData(volume, birthtimeMs);
    Object.assign(fs.promises, { stat });
    expect(await found).to.equal(true);
  });

  it("do not expire at a start with the clock ahead", async () => {
    await createTask().remove();
    const { now } = Date;
    Date.now = () => now() + 2 * ANONYMOUS_RETENTION_MS;
    await restart().finally(() => (Date.now = now));
    expect(readRows()).to.deep.equal(["42"]);
  });

  it("are reported for a day after their eviction", async () => {
    for (const bytes of [1, 100_000, 500_000]) await createTask("x".repeat(bytes)).remove();
    expect(copies.faults()).to.deep.equal([]);

    await copies.toDataSource().list()[1]?.evict();
    await restart();
    expect(readRows().map((row) => row.length)).to.have.members([1, 500_000]);
    expect(copies.faults()[0]?.problem).to.match(/lack of disk space.*db:\/data/);

    await copies.sweep(Date.now() + 25 * 3_600_000);
    expect(copies.faults()).to.deep.equal([]);
    expect(fs.readdirSync(join(root, "volumes", ANONYMOUS))).to.have.length(2);
  });

  it("are not made of a cache or of empty files", async () => {
    for (const uncovered of ["ignore", "/tmp, /data", "/data/other"]) {
      const task = createTask(uncovered);
      await copies.retire(task.directory, { name: "db.1", uncovered });
      await task.remove();
    }
    await createTask("").remove();
    expect(readRows()).to.deep.equal(["/data/other"]);
  });

  it("are made of a volume that cannot be searched", async () => {
    const task = createTask("");
    fs.writeFileSync(Buffer.concat([Buffer.from(`${task.volume}/`), Buffer.of(0xff)]), "42");
    await task.remove();
    expect(copies.list()).to.have.length(1);
  });

  it("name the volume of a task that an earlier release started", async () => {
    const { directory, volume } = createTask();
    fs.rmSync(`${volume}.json`);
    const mounts = [{ source: volume, destination: "/data" }];
    fs.writeFileSync(join(directory, "container/config.json"), JSON.stringify({ mounts }));
    await copies.retire(directory, { name: "my.db.2" });
    expect(copies.list()[0]).to.include({ task: "my.db.2", mount: "my.db:/data" });
  });

  it("are limited in a crash loop, which leaves the first", async () => {
    await createTask().remove();
    for (let run = 0; run <= ANONYMOUS_COPIES_MAX; run++) await createTask("new").remove();
    await restart();
    expect(readRows()).to.include("42").and.have.length(ANONYMOUS_COPIES_MAX);
  });

  it("wait in the task's directory while none can be written", async () => {
    fs.writeFileSync(join(root, "volumes"), "");
    await createTask().remove();
    fs.rmSync(join(root, "volumes"));
    await copies.sweep();
    expect(readRows()).to.deep.equal(["42"]);
  });

  it("become volumes that never expire, and replace none", async () => {
    for (const row of ["42", "43"]) await createTask(row).remove();
    await Promise.allSettled(copies.list().map(({ id }) => copies.promote(id, "db.data")));
    expect(readRows()).to.deep.equal(["43"]);
    await copies.sweep(Number.POSITIVE_INFINITY);
    expect(fs.readFileSync(join(root, "volumes/db.data/_data/row"), "utf8")).to.equal("42");
  });

  for (const isOtherDisk of [false, true]) {
    it(`survive a crash at any write, on ${isOtherDisk ? "two disks" : "one disk"}`, async () => {
      let writes = 0;
      for (let hasCrashed = true; hasCrashed; writes++) {
        const task = createTask("42", isOtherDisk ? otherDisk : root);
        hasCrashed = await crashAfter(writes, task.remove);
        await restart();
        await task.remove();
        expect(readRows(), `after ${writes} writes`).to.deep.equal(["42"]);
        await copies.discard(copies.list()[0]?.id ?? "");
        expect(fs.readdirSync(join(root, "volumes", ANONYMOUS))).to.deep.equal([]);
        await endDeletion?.();
      }
      expect(writes).to.be.above(8);
    });
  }
});

/** Lets an interrupted deletion end, because a process runs only a few at once. */
let endDeletion: (() => Promise<unknown>) | undefined;

/** The next write never returns, so no cleanup runs. Returns false if the work ends first. */
function crashAfter(writes: number, work: () => Promise<void>): Promise<boolean> {
  const { mkdir, writeFile, rename, rm, symlink, unlink, rmdir } = fs.promises;
  const real = { mkdir, writeFile, rename, rm, symlink, unlink, rmdir };
  let left = writes;
  return new Promise<boolean>((resolve, reject) => {
    const hang = (name: string) =>
      new Promise<void>((resume) => {
        const isDeletion = name === "unlink" || name === "rmdir";
        endDeletion = isDeletion ? () => Promise.all([resume(), ended]) : undefined;
        resolve(true);
      });
    for (const [name, call] of Object.entries(real)) {
      Reflect.set(fs.promises, name, (...args: unknown[]) =>
        left-- > 0 ? Reflect.apply(call, undefined, args) : hang(name),
      );
    }
    const ended = work().then(() => resolve(false), reject);
  }).finally(() => Object.assign(fs.promises, real));
}
