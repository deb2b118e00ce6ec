import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { type TaskId, taskId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import type { Mount } from "@skein/common/model/mount";
import { EXACT_CTIME_TYPES, hasTreeChanged } from "@skein/common/system/fs/tree-changes";
import { needLinux, skip } from "@skein/common/system/skip.testing";
import { systemClock } from "@skein/common/system/system-clock";
import { wallTime } from "@skein/common/time";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import { expect } from "chai";
import { chownVolume, VolumeStore } from "../engine/volumes/store.ts";
import { FIRST_STARTS_MAX } from "../limits.ts";
import { VolumeChangeTracker } from "./volume-changes.ts";

/** /tmp may be a tmpfs. */
const PARENT = "/var/tmp";
const FILES = "mkdir -p a/b other; echo 1 >a/b/file; echo 2 >other/file; ln -s $0/outside link";
const CHANGES = {
  "a write that keeps size and mtime":
    "cp -p a/b/file $0/was; echo 2 >a/b/file; touch -r $0/was a/b/file",
  "a new file": "touch a/b/new",
  "a file that is gone again": "touch a/new; rm a/new",
  "a deletion": "rm a/b/file",
  "a rename": "mv a/b a/c",
  "a new mode": "chmod 600 a/b/file",
  "a new mode of the volume": "chmod 700 .",
};
const VOLUME: Mount = { kind: "volume", source: "uploads", target: "/data" };

describe("changes to a service's volumes", () => {
  let root: string;
  let data: string;
  let volumes: VolumeStore;
  let tracker: VolumeChangeTracker;
  let notify: (taskId: TaskId) => void;
  let setBackMs: number;
  const tasks = new Map<TaskId, { taskId: TaskId; assignment: () => Assignment }>();

  before(function () {
    needLinux(this);
    if (!EXACT_CTIME_TYPES.has(fs.statfsSync(PARENT).type)) skip(this, "it needs exact ctimes");
  });
  beforeEach(async () => {
    root = fs.mkdtempSync(join(PARENT, "skein-changes-"));
    data = join(root, "volumes/uploads/_data");
    volumes = new VolumeStore(join(root, "volumes"), Date.now);
    await volumes.create("uploads", {});
    run(`mkdir $0/outside; ${FILES}`);

    setBackMs = 0;
    tasks.clear();
    const clock = systemClock();
    tracker = new VolumeChangeTracker({
      volumes,
      log: silentLog,
      clock: { now: () => clock.now(), wall: () => wallTime(clock.wall() - setBackMs) },
      engine: { directory: (id) => join(root, id) },
      worker: {
        firstIndex: () => 10,
        tasks: () => [...tasks.values()],
        task: (id) => tasks.get(id),
        watchTasks: (listener) => {
          notify = listener;
          return { cancel: () => undefined };
        },
      },
    });
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  /** Ends after the next tick of the kernel's timestamps. */
  function run(script: string): void {
    execFileSync("sh", ["-ec", `${script}; sleep 0.011`, root], { cwd: data });
  }

  /** Starts a task and forgets it, as the history limit does. */
  function start(taskIndex: number, mounts: readonly Mount[] = [VOLUME]): void {
    const id = taskId(`task-${fs.readdirSync(root).length}`);
    fs.mkdirSync(join(root, id));
    fs.writeFileSync(join(root, id, "task.json"), "");
    const fields = { serviceId: "web", taskIndex, spec: { process: { mounts } } };
    tasks.set(id, { taskId: id, assignment: () => fields as unknown as Assignment });
    notify(id);
    tasks.delete(id);
  }

  const check = (index = 20) => tracker.check("web", index);

  for (const [name, script] of Object.entries(CHANGES)) {
    it(`include ${name}, by the first task of a crash loop`, async () => {
      start(20);
      run(script);
      start(20);
      expect(await check()).to.equal("changed");
    });
  }

  it("exclude the old version's writes, reads, the targets of links and a new start", async () => {
    start(15);
    run("touch last");
    expect(await check()).to.equal("unused");

    start(20);
    run("cat a/b/file >link/copy");
    await chownVolume(data, fs.statSync(data));
    expect([await check(15), await check()]).to.deep.equal(["changed", "untouched"]);
  });

  it("are sought only in what the task could write and leave", async () => {
    run("mkfifo $0/pipe");
    start(20, [
      { ...VOLUME, subpath: "a" },
      { ...VOLUME, readOnly: true },
      { ...VOLUME, source: "" },
      { ...VOLUME, source: "missing", storage: "memory" },
      { kind: "bind", source: join(data, "other/file"), target: "/file" },
      { kind: "bind", source: join(root, "pipe"), target: "/pipe" },
    ]);
    run("touch other/new $0/pipe");
    expect(await check()).to.equal("untouched");

    run("echo 3 >other/file");
    expect(await check()).to.equal("changed");
  });

  it("are unknown for a version from before the worker's start", async () => {
    start(10);
    expect(await check(10)).to.equal("unknown");
  });

  it("are unknown after the clock was set back, until the next version", async () => {
    start(20);
    setBackMs = 1000;
    expect(await check()).to.equal("unknown");

    start(30);
    expect(await check(30)).to.equal("untouched");
  });

  it("are unknown for a version whose record was dropped", async () => {
    start(20);
    start(
      30,
      Array.from({ length: FIRST_STARTS_MAX }, (_, at) => ({ ...VOLUME, subpath: `${at}` })),
    );
    expect(await check()).to.equal("unknown");
  });

  it("are unknown for a missing volume, and for a tmpfs", async () => {
    const memory = fs.mkdtempSync("/dev/shm/skein-changes-");
    fs.symlinkSync(memory, join(root, "memory"));
    start(20, [{ kind: "bind", source: join(root, "memory"), target: "/data" }]);
    expect(await check().finally(() => fs.rmdirSync(memory))).to.equal("unknown");

    start(30, [{ ...VOLUME, source: "missing" }]);
    expect(await check(30)).to.equal("unknown");
  });

  it("include one with the start's own timestamp", async () => {
    run("chmod 600 a/b/file");
    const { ctimeNs } = fs.statSync(join(data, "a/b/file"), { bigint: true });
    const search = (sinceNs: bigint) => hasTreeChanged(data, sinceNs, AbortSignal.timeout(5000));
    expect([await search(ctimeNs), await search(ctimeNs + 1n)]).to.deep.equal([true, false]);
  });
});
