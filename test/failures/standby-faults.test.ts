/**
 * Standbys under faults, with real processes, links and file systems. A "step" is a call that
 * changes or syncs a file. The full tier stops at a few of them, and the long tier at all.
 */
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import type { VolumeDirectory, VolumeJobOf } from "@skein/common/model/volume-job";
import { skip, skipSuite } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { IS_LONG } from "../support/tier.ts";
import { eventually, pause } from "../support/wait.ts";
import { fill } from "./support/small-disk.ts";
import { runScript, StandbyNode } from "./support/standby-node.ts";
import "./support/suite.ts";

const MIB = 2 ** 20;
const NAMES = ["data", "logs"];
const identify = (digit: string): VolumeDirectory[] =>
  NAMES.map((name, at) => ({ name, identity: `${at}`.padEnd(24, digit) }));
const [OLD, NEW, OTHER] = [identify("a"), identify("b"), identify("c")];
const head = { id: "job", setId: "set", epoch: 1 };
const standbyId = "s1";
const SEAL = { ...head, kind: "seal", standbyId } as const;
const INSTALL = { ...head, kind: "install", epoch: 2, standbyId, volumes: NEW } as const;
const isRoot = process.getuid?.() === 0;

function createVolumes({ root }: StandbyNode, volumes: readonly VolumeDirectory[]): void {
  const script = `mkdir -p "$0/_data"; cd "$0"; echo "$1" >identity
    echo '{"createdAt":1,"labels":{}}' >volume.json; head -c 300000 /dev/urandom >_data/big`;
  for (const { name, identity } of volumes) runScript(script, join(root, name), identity);
}

/** Names, modes and contents. */
function describeFiles(directory: string, names: readonly string[] = NAMES): string {
  const script = `for name; do cd "$0/$name/_data"
    find . -printf '%p %y %m %l\\n' | sort; find . -type f | sort | xargs sha256sum; done`;
  return runScript(script, directory, ...names);
}

function damage(path: string, at: number): void {
  runScript(`printf DAMAGE | dd of="$0" bs=1 seek=${at} conv=notrunc`, path);
}

const failure = (work: Promise<unknown>) => work.then(() => "it succeeded", errorMessage);
const listLeftovers = ({ root }: StandbyNode) =>
  readdirSync(root).filter((name) => name.startsWith(".incoming-"));

describe("a standby", function standbys() {
  this.timeout(300_000);
  let owner: StandbyNode;
  let standby: StandbyNode;
  let version = 0;

  const inStandby = (...path: string[]) => join(standby.root, ".standby", standbyId, ...path);
  const listen = (epoch = 1, from = owner.id) =>
    standby.call("setSources", [{ ...head, kind: "receive", epoch, standbyId, from }]);
  const tryCapture = (changes: Partial<VolumeJobOf<"capture">> = {}) =>
    owner.call("run", {
      ...{ ...head, kind: "capture", volumes: OLD, mode: "snapshot", maxPauseMs: 60_000 },
      to: { standbyId, nodeId: standby.id, controlAddress: standby.address },
      ...changes,
    });
  const capture: typeof tryCapture = async (changes) => {
    const result = await tryCapture(changes);
    if (result.error === undefined) return result;
    throw new Error(`${result.error}${result.isStandbyFault ? " (its fault)" : ""}`);
  };
  /** Changes both volumes, and returns their description. */
  const write = (kibibytes = 64): string => {
    const script = `for name in data logs; do cd "$0/$name/_data"; rm -f file-*; echo $1 >file-$1
      head -c $2K /dev/urandom | dd of=big bs=1K seek=100 conv=notrunc; done`;
    runScript(script, owner.root, `${++version}`, `${kibibytes}`);
    return describeFiles(owner.root);
  };
  const readHeld = async (): Promise<string> => {
    const files = describeFiles(await standby.call("beginRead", standbyId));
    await standby.call("endRead");
    return files;
  };
  const expectSnapshot = async (): Promise<string> => {
    const files = write();
    expect(await capture()).to.have.keys("snapshot");
    expect(await readHeld()).to.equal(files);
    return files;
  };
  const start = async (settings: Parameters<StandbyNode["start"]>[0] = {}) => {
    createVolumes(owner, OLD);
    await Promise.all([owner.start(settings), standby.start(settings)]);
    await listen();
  };
  /** Leaves an acknowledged patch that is not applied, and no process. */
  const queuePatch = async (kibibytes?: number): Promise<string> => {
    await standby.call("beginRead", standbyId);
    const files = write(kibibytes);
    await capture();
    await standby.kill();
    return files;
  };

  beforeEach(() => {
    [owner, standby] = [new StandbyNode("owner"), new StandbyNode("other")];
  });
  afterEach(() => Promise.all([...StandbyNode.open].map((node) => node.remove())));

  /** Runs `work` again and again, and each time lets `victim` get one step further. */
  async function interruptEachStep(steps: {
    readonly victim: StandbyNode;
    readonly prepare: () => Promise<unknown>;
    readonly work: () => Promise<unknown>;
    readonly check: (isDone: boolean, step: string) => Promise<void>;
    readonly end?: () => Promise<void>;
  }): Promise<void> {
    const { victim, prepare, work, check, end = () => victim.kill() } = steps;
    for (let count = 1; ; count += 1) {
      if (!IS_LONG && count % 14 !== 7) continue;
      await prepare();
      const { stopped } = await victim.stopAfter(count - 1);
      const result = failure(work());
      // Reading waits for what the standby does after its acknowledgement.
      const idle = result.then(() => failure(readHeld())).then(() => undefined);
      const step = await Promise.race([stopped, idle]);
      await end();
      const isDone = (await result) === "it succeeded";
      await idle;
      await victim.start();
      await listen();
      await check(isDone, `before step ${count}, ${step ?? "none"}`);
      if (step === undefined) return void expect(isDone && count > 1).to.equal(true);
    }
  }

  function interruptTransfers(victim: StandbyNode, end?: () => Promise<void>): Promise<void> {
    let [before, after] = ["", ""];
    return interruptEachStep({
      victim,
      ...(end && { end }),
      prepare: async () => {
        before = await expectSnapshot();
        after = write();
      },
      work: capture,
      check: async (isDone, step) => {
        expect(await readHeld(), step).to.be.oneOf(isDone ? [after] : [before, after]);
      },
    });
  }

  function interruptSeeding(end: () => Promise<void>): Promise<void> {
    return interruptEachStep({
      victim: standby,
      end,
      prepare: () => standby.call("run", { ...head, kind: "discard", standbyId, volumes: [] }),
      work: capture,
      check: async (isDone, step) => {
        const held = await readHeld().catch(errorMessage);
        if (isDone || !held.includes("it has no snapshot"))
          expect(held, step).to.equal(describeFiles(owner.root));
        await expectSnapshot();
      },
    });
  }

  function interruptInstalls(end: () => Promise<void>): Promise<void> {
    let [files, obstacles] = ["", ""];
    return interruptEachStep({
      victim: standby,
      end,
      prepare: async () => {
        rmSync(standby.root, { recursive: true, force: true });
        createVolumes(standby, OTHER);
        obstacles = describeFiles(standby.root);
        runScript('sync -f "$0"', standby.root);
        files = write();
        await capture();
        await readHeld();
      },
      work: () => standby.call("run", INSTALL),
      check: async (isDone, step) => {
        if (!isDone) await standby.call("run", INSTALL);
        expect(describeFiles(standby.root), step).to.equal(files);
        for (const { name, identity } of NEW)
          expect(readFileSync(join(standby.root, name, "identity"), "utf8")).to.contain(identity);
        const retired = OTHER.map(({ identity }) => identity);
        expect(describeFiles(join(standby.root, ".retired"), retired), step).to.equal(obstacles);
        expect(existsSync(inStandby()), step).to.equal(false);
      },
    });
  }

  describe("that is interrupted at any step", () => {
    if (IS_LONG) {
      it("has the old or the new snapshot if the owner is killed", async () => {
        await start();
        await interruptTransfers(owner);
        expect(await capture({ verifies: true })).to.have.keys("snapshot");
      });

      it("is not newer if the owner loses power (needs a loop device)", async function cut() {
        if (!(isRoot && owner.mount("ext4", 48))) skip(this, "it needs root and a loop device");
        await start();
        runScript('sync -f "$0"', owner.root);
        await interruptEachStep({
          victim: owner,
          end: () => owner.cutPower(),
          prepare: async () => write(),
          work: capture,
          check: async (_isDone, step) =>
            void expect(await tryCapture(), step).to.have.keys("snapshot"),
        });
      });
    }

    const ENDS = { "it is killed": "kill", "it loses power (needs a loop device)": "cutPower" };
    for (const [what, method] of Object.entries(ENDS)) {
      const end = () => (method === "kill" ? standby.kill() : standby.cutPower());
      const cases = {
        "has the old or the acknowledged snapshot": () => interruptTransfers(standby, end),
        "has no first snapshot, or a whole one,": () => interruptSeeding(end),
        "is installed by a second attempt, and keeps what was in the way,": () =>
          interruptInstalls(end),
      };
      // The two methods share most of what they test.
      if (!IS_LONG && method === "kill") continue;
      for (const [title, run] of Object.entries(cases)) {
        it(`${title} if ${what}`, async function interrupted() {
          if (method === "cutPower" && !(isRoot && standby.mount("ext4", 48))) {
            skip(this, "it needs root and a loop device");
          }
          await start();
          await run();
        });
      }
    }
  });

  if (IS_LONG) return;

  it("is sealed and installed, refuses the old owner, whose writes stay", async () => {
    await start({ dialMs: 300 });
    await expectSnapshot();
    const files = await queuePatch();
    await standby.start();
    expect(await standby.call("run", SEAL)).to.have.keys("snapshot");
    await standby.start();
    await listen();
    const late = write();
    expect(await failure(capture())).to.match(/the volume has a new owner.* one$/);
    await standby.call("setSources", []);
    await standby.call("run", INSTALL);
    expect(await failure(capture())).to.match(/expects no snapshots(?!.*its fault)/);
    expect(describeFiles(standby.root)).to.equal(files);
    runScript('echo new >"$0/data/_data/new"', standby.root);
    await standby.call("run", INSTALL);
    expect(describeFiles(standby.root), "after a repeated install").to.contain("./new");

    // The volumes move back, to where the retired copy is in the way.
    [owner, standby] = [standby, owner];
    await listen(2);
    await capture({ epoch: 2, volumes: NEW });
    await standby.call("setUsers", ["container old"]);
    const back = { ...INSTALL, epoch: 3, volumes: OTHER };
    expect(await failure(standby.call("run", back))).to.contain("in use by container old");
    const discard = { ...head, kind: "discard", volumes: OLD } as const;
    expect(await failure(standby.call("run", discard))).to.contain("in use by container old");
    expect(describeFiles(standby.root)).to.equal(late);
    await standby.call("setUsers", []);
    await standby.call("run", back);
    const retired = join(standby.root, ".retired");
    expect(describeFiles(retired, readdirSync(retired))).to.equal(late);
    await standby.call("run", discard);
    expect(readdirSync(retired)).to.deep.equal([]);
    expect(describeFiles(standby.root), "another identity").to.equal(describeFiles(owner.root));
    expect(await failure(standby.call("run", { ...back, volumes: OLD }))).to.contain("are gone");
  });

  it("waits for its receive job, and accepts no other node or epoch", async () => {
    await start();
    await listen(2);
    const captured = capture();
    await pause(300);
    expect(existsSync(inStandby())).to.equal(false);
    await listen(1, standby.id);
    await pause(600);
    expect(existsSync(inStandby())).to.equal(false);
    await listen();
    expect(await captured).to.have.keys("snapshot");
  });

  it("is of no use with prepared files only, which never replace a snapshot", async () => {
    standby = owner;
    createVolumes(owner, OLD);
    await owner.start();
    await listen();
    expect(await capture({ mode: "prepare" })).to.deep.equal({});
    for (const use of [readHeld, () => owner.call("run", { ...SEAL, epoch: 0 })])
      expect(await failure(use())).to.contain("it has no snapshot");
    expect(await failure(owner.call("run", INSTALL))).to.contain("it has no snapshot");
    const files = await expectSnapshot();
    const last = write();
    await capture({ mode: "prepare" });
    expect(await readHeld()).to.equal(files);
    expect(await failure(capture({ mode: "final" }))).to.contain("is not locked");
    await owner.call("setLocks", OLD);
    await owner.call("setUsers", ["db.1"]);
    expect(await failure(capture({ mode: "final" }))).to.contain("db.1 used the volume");
    await owner.call("setUsers", []);
    await capture({ mode: "final" });
    expect(describeFiles(inStandby("data")), "as soon as the job ends").to.equal(last);
    expect(readdirSync(join(owner.root, ".indexes"))).to.deep.equal([]);
  });

  it("is not emptied by a source that is missing or replaced", async () => {
    await start();
    const files = await expectSnapshot();
    const [path, aside] = [join(owner.root, "data"), join(owner.disk, "aside")];
    await owner.call("renameInPause", path, aside);
    expect(await failure(capture())).to.contain("volume data on owner is missing");
    expect(await failure(capture())).to.contain("volume data on owner is missing");
    createVolumes(owner, OTHER.slice(0, 1));
    expect(await failure(capture())).to.contain("is not the directory that has its data");
    expect(await readHeld()).to.equal(files);
    rmSync(path, { recursive: true });
    renameSync(aside, path);
    await owner.start();
    await expectSnapshot();
  });

  it("takes nothing from an older disk, in any mode", async () => {
    await start();
    await capture();
    runScript('cp -a "$0/logs" "$0/../image"', owner.root);
    const files = write();
    const { sequences = {} } = (await capture()).snapshot ?? {};
    runScript('cd "$0"; rm -r logs .indexes; mv ../image logs', owner.root);
    await owner.call("setLocks", OLD);
    for (const mode of ["snapshot", "prepare", "final"] as const)
      expect(await tryCapture({ mode }), mode).to.have.keys("error", "isOutdated");
    expect(await readHeld()).to.equal(files);
    expect(readdirSync(inStandby("data/logs"))).to.have.members(["_data", "volume.json"]);
    await standby.kill();
    expect(await tryCapture({ sequences })).to.have.keys("error", "isOutdated");
  });

  it("gets a move's last copy, but no snapshot, if the number cannot be written", async () => {
    await start();
    runScript('mkdir "$0/logs/sequence.new"', owner.root);
    expect(await failure(capture())).to.match(/sequence.new'$/);
    expect(await failure(readHeld())).to.contain("it has no snapshot");
    await owner.call("setLocks", OLD);
    expect(await capture({ mode: "final" })).to.have.keys("snapshot");
  });

  it("holds still while it is read, and then applies the queue", async () => {
    await start();
    const files = await expectSnapshot();
    const directory = await standby.call("beginRead", standbyId);
    for (const _ of [1, 2]) await Promise.resolve(write()).then(() => capture());
    expect(await failure(capture({ verifies: true }))).to.match(/still reading.* ended$/);
    expect(describeFiles(directory)).to.equal(files);
    await standby.call("endRead");
    expect(describeFiles(directory)).to.equal(describeFiles(owner.root));
    expect(readdirSync(inStandby())).to.have.members(["data", "state.json"]);
  });

  it("gives up on a peer that stalls", async () => {
    await start();
    await owner.start({ stallMs: 1000 });
    await standby.stopAfter(0);
    expect(await failure(capture())).to.contain("made no progress for 1 s (its fault)");
    await standby.kill();
    await owner.start({ dialMs: 0 });
    expect(await failure(capture())).to.match(/^cannot reach.*its fault/);
  });

  it("finds and repairs a damaged block, after a check or a reboot", async () => {
    await start();
    const files = await expectSnapshot();
    damage(inStandby("data/data/_data/big"), 5);
    expect((await capture({ verifies: true })).warning).to.contain("damaged, and were repaired");
    expect(await readHeld()).to.equal(files);
    damage(inStandby("data/logs/_data/big"), 5);
    await standby.start({ bootId: "second" });
    await listen();
    expect((await capture()).warning).to.contain("damaged, and were repaired");
    expect(await readHeld()).to.equal(files);
    const indexes = join(owner.root, ".indexes", standbyId);
    damage(join(indexes, ...readdirSync(indexes)), 100);
    await expectSnapshot();
  });

  it("never applies a damaged patch", async () => {
    await start();
    await expectSnapshot();
    await queuePatch();
    damage(inStandby("2.patch"), 50_000);
    await standby.start();
    await listen();
    expect((await capture()).warning).to.contain("a patch could not be applied");
    const files = await readHeld();
    expect(files).to.equal(describeFiles(owner.root));
    await queuePatch();
    damage(inStandby("4.patch"), 50_000);
    await standby.start();
    expect((await standby.call("run", SEAL)).warning).to.contain("has an earlier one");
    expect(await readHeld()).to.equal(files);
  });

  describe("on a small disk (needs root)", function () {
    if (!isRoot) skipSuite(this, "it needs root");
    it("is seeded without twice the room, and keeps the reserve and its snapshot", async () => {
      expect([owner.mount("tmpfs", 40), standby.mount("tmpfs", 40)]).to.deep.equal([true, true]);
      await start();
      const files = write(12 * 1024);
      await capture();
      write(6 * 1024);
      let freeMin = Number.POSITIVE_INFINITY;
      const poll = setInterval(() => {
        const { bavail, bsize } = statfsSync(standby.root);
        freeMin = Math.min(freeMin, bavail * bsize);
      }, 1);
      const refusal = await failure(capture()).finally(() => clearInterval(poll));
      expect(refusal).to.match(
        /^the standby on other: .*disk has less than \d+ MiB free.*its fault/,
      );
      expect(freeMin).to.be.within(8 * MIB, 16 * MIB);
      expect(await readHeld()).to.equal(files);
      await eventually(10_000, "clean-up", () => expect(listLeftovers(standby)).to.have.length(0));
    });

    it("makes no large automatic copy that would leave the disk low, but updates one", async () => {
      expect(standby.mount("tmpfs", 160)).to.equal(true);
      await start();
      runScript('fallocate -l 136M "$0/filler"', standby.disk);
      write(3 * 1024);
      const automatic = () => failure(capture({ isAutomatic: true }));
      expect(await automatic(), "before it writes").to.match(/less than 27 MiB free.*its fault/);
      await capture();
      const files = write(1);
      await capture({ isAutomatic: true });
      expect(await readHeld()).to.equal(files);
    });

    it("completes a patch that a full disk has interrupted", async () => {
      expect([owner.mount("tmpfs", 40), standby.mount("tmpfs", 40)]).to.deep.equal([true, true]);
      await start();
      const before = await expectSnapshot();
      fill(join(owner.disk, "filler"));
      expect(await failure(capture())).to.match(/disk/);
      expect(await readHeld()).to.equal(before);
      rmSync(join(owner.disk, "filler"));
      const files = await queuePatch(4096);
      fill(join(standby.disk, "filler"));
      runScript('truncate -s -2M "$0/filler"', standby.disk);
      await standby.start();
      await listen();
      expect(await failure(readHeld())).to.match(/disk/);
      expect(describeFiles(inStandby("data")), "half applied").not.to.be.oneOf([before, files]);
      expect(await failure(capture())).to.match(/disk/);
      expect(await failure(standby.call("run", SEAL))).to.match(/disk/);
      rmSync(join(standby.disk, "filler"));
      await standby.call("run", SEAL);
      expect(await readHeld()).to.equal(files);
    });
  });
});
