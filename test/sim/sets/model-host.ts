/**
 * The job handlers of one simulated worker process. Each is a generator that yields the time that a
 * step takes, so the process can die between any two. The rules of standbys and locks are the real
 * ones.
 */
import { assert, must } from "@skein/common/assert";
import type { VolumeJobOf, VolumeJobResult } from "@skein/common/model/volume-job";
import type { Snapshot } from "@skein/common/model/volume-set";
import type { JobHost, JobListener, RunnableJob } from "@skein/worker/agent/volumes/job-runner";
import {
  EMPTY_STANDBY,
  getHeldSequences,
  getNextSequence,
  isListedSender,
  isOutdated,
  planTransfer,
  raiseSequence,
  recordApplied,
  recordTransfer,
  type Sequences,
  sealStandby,
} from "@skein/worker/volume-jobs/standby/rules";
import type { SimProcessClock } from "../sim-clock.ts";
import type { SimRandom } from "../sim-random.ts";
import type { SimNode } from "../world/sim-node.ts";
import { expireUploads, type Repository, type Upload } from "./destination.ts";
import {
  type Content,
  type Directory,
  getDigest,
  getNewestFiles,
  type SetDisk,
} from "./set-disk.ts";
import { HOUR_MS, type SetWorld } from "./set-world.ts";

const DIAL_MS = 15_000;
const POLL_MS = 200;

type Steps<Value = VolumeJobResult> = Generator<number, Value>;

const STANDBY_FAULT = { isStandbyFault: true } as const;

class JobError extends Error {
  readonly result: VolumeJobResult;

  constructor(error: string, details: VolumeJobResult = {}) {
    super(error);
    this.result = { error, ...details };
  }
}

function need(condition: unknown, error: string, details?: VolumeJobResult): asserts condition {
  if (!condition) throw new JobError(error, details);
}

export class ModelHost implements JobHost {
  readonly #sim: SetWorld;
  readonly #node: SimNode;
  readonly #disk: SetDisk;
  readonly #clock: SimProcessClock;
  readonly #random: SimRandom;
  #sources: readonly VolumeJobOf<"receive">[] = [];

  constructor(sim: SetWorld, node: SimNode, clock: SimProcessClock) {
    this.#sim = sim;
    this.#node = node;
    this.#disk = sim.disk(node.name);
    this.#clock = clock;
    this.#random = sim.random;
  }

  setLocks(jobs: readonly VolumeJobOf<"lock">[], done: (error: undefined) => void): void {
    this.#clock.deliver(this.#random.between(1, 20), () => {
      this.#disk.locks = jobs.flatMap(({ volumes }) => volumes);
      done(undefined);
    });
  }

  setSources(jobs: readonly VolumeJobOf<"receive">[]): void {
    this.#sources = jobs;
  }

  /** A cancelled job takes a while to notice, and goes on meanwhile. */
  run(job: RunnableJob, listener: JobListener): { cancel(): void } {
    const steps = this.#begin(job, listener);
    const label = `${this.#node.name} ${job.kind} ${"mode" in job ? job.mode : ""} ${job.id}`;
    let isOver = false;
    const end = (result: VolumeJobResult): void => {
      if (isOver) return;
      isOver = true;
      this.#sim.world.note(`${label} ends: ${JSON.stringify(result)}`);
      listener.onEnd(result);
    };
    const step = (): void => {
      if (isOver) return;
      try {
        const next = steps.next();
        if (next.done) end(next.value);
        else this.#clock.deliver(next.value, step);
      } catch (error) {
        if (!(error instanceof JobError)) throw error;
        end(error.result);
      }
    };
    this.#sim.world.note(`${label} begins in epoch ${job.epoch}`);
    this.#clock.deliver(1, step);
    const cancel = () => this.#clock.deliver(this.#pause(), () => end({ error: "cancelled" }));
    return { cancel };
  }

  *#begin(job: RunnableJob, { onProgress }: JobListener): Steps {
    if (job.kind === "lock") return yield* this.#lock(job);
    onProgress({ bytes: 1 });
    yield this.#pause();
    while (this.#sim.stalled.has(job.kind)) yield POLL_MS;
    need(!this.#sim.isFaulty || !this.#random.once(15), "the disk has failed");
    if (job.kind === "capture") return yield* this.#capture(job);
    if (job.kind === "seal") return yield* this.#seal(job);
    if (job.kind === "install") return yield* this.#install(job);
    if (job.kind === "discard") return yield* this.#discard(job);
    if (job.kind === "backup") return yield* this.#backUp(job);
    return job.kind === "restore" ? yield* this.#restore(job) : {};
  }

  #pause(): number {
    return this.#random.between(1, this.#random.once(8) ? 1000 : 100);
  }

  #isUsed(name: string): boolean {
    return this.#sim.isUsed(this.#node, name);
  }

  *#lock({ volumes }: VolumeJobOf<"lock">): Steps {
    while (volumes.some(({ name }) => this.#isUsed(name))) yield POLL_MS;
    return {};
  }

  #find({ volumes }: VolumeJobOf<"capture" | "backup">): readonly Directory[] {
    need(volumes.length > 0, "the job names no volume");
    return volumes.map(({ name, identity }) => {
      const directory = this.#disk.present.get(name);
      need(directory?.identity === identity, `volume ${name} is missing`);
      return directory;
    });
  }

  #read(job: VolumeJobOf<"capture" | "backup">): Content {
    return new Map(this.#find(job).map(({ name, writes }) => [name, [...writes]]));
  }

  /** `bytes` is the number of the cluster's latest write, because wall clocks differ. */
  #describeSnapshot(): Snapshot {
    return { takenAt: this.#clock.wall(), pauseMs: 1, bytes: this.#sim.ledger.latest };
  }

  #accepts(sender: ModelHost, { to, epoch }: VolumeJobOf<"capture">): boolean {
    const { nodeId, address } = sender.#node.config;
    const own = this.#node.config.address;
    const { isCut } = this.#sim.world.network.wire;
    if (this.#clock.state() !== "running" || isCut(address, own) || isCut(own, address))
      return false;
    return isListedSender(this.#sources, { standbyId: to.standbyId, nodeId, epoch });
  }

  *#dial(job: VolumeJobOf<"capture">): Steps<ModelHost> {
    for (let waitedMs = 0; waitedMs < DIAL_MS; waitedMs += POLL_MS) {
      const peer = this.#sim.hosts.get(job.to.nodeId);
      if (peer !== undefined && peer.#accepts(this, job)) return peer;
      yield POLL_MS;
    }
    throw new JobError("cannot reach the standby", STANDBY_FAULT);
  }

  *#capture(job: VolumeJobOf<"capture">): Steps {
    const { mode, epoch, to } = job;
    this.#requireNewest(job, job.sequences);
    const peer = yield* this.#dial(job);
    const standby = peer.#open(to.standbyId);
    const { state, files } = standby;
    const suffix = `${epoch}.${this.#node.machine.boots}`;
    const own = this.#disk.indexes.get(to.standbyId);
    const next = own?.suffix === suffix && {
      next: { sequence: own.sequence + 1, baseDigest: getDigest(own.content) },
    };
    const offer = { kind: "offer", mode, verifies: job.verifies === true, ...next } as const;
    const bootId = String(peer.#node.machine.boots);
    const transfer = { offer, epoch, bootId, hasFiles: files !== undefined, isRead: false };
    const plan = planTransfer(state, transfer);
    if (!plan.ok) throw new JobError(plan.error);
    this.#requireNewest(job, getHeldSequences(state));
    this.#sim.count(`transfers that ${plan.value}`);
    if (plan.value === "skip") return {};
    const isBased =
      plan.value !== "continue" || String([...(own?.content ?? [])]) === String([...(files ?? [])]);
    assert(isBased, "a patch is based on files that the standby does not have");
    yield this.#pause();
    const content = this.#read(job);
    for (const name of mode === "final" ? content.keys() : []) {
      need(this.#disk.findLock(name) !== undefined && !this.#isUsed(name), `${name} is not locked`);
    }
    const result = mode === "prepare" ? {} : { snapshot: this.#takeSnapshot(job, content) };
    const isSlow = job.setId === this.#sim.slowSet;
    yield isSlow ? 2000 : this.#pause();
    if (isSlow) this.#sim.skip(HOUR_MS);
    need(peer.#hasRoom(), "the standby's disk is full", STANDBY_FAULT);
    // The real standby runs one transfer or job at a time.
    const isOpen = peer.#accepts(this, job) && standby.state === state;
    need(isOpen, "the standby closed the link", STANDBY_FAULT);
    assert(epoch >= (state.last?.epoch ?? 0), "a standby accepted a patch of an earlier epoch");
    if (files === undefined) this.#sim.standbys.firstFilesArrived(to.standbyId);
    const sequence = getNextSequence(state);
    const patch = { sequence, digest: getDigest(content), dataBytes: 1, ...result };
    standby.patches.set(sequence, content);
    standby.state = recordTransfer(state, transfer, { files: state.files, queue: [patch] });
    peer.#disk.standbys.set(to.standbyId, standby);
    if (files !== undefined) this.#sim.oldDisks.standbyLost(to.standbyId, files);
    if (plan.value === "seed" || mode === "final") peer.#open(to.standbyId);
    yield this.#pause();
    need(peer.#accepts(this, job), "the acknowledgement was lost", STANDBY_FAULT);
    this.#disk.indexes.set(to.standbyId, { sequence, suffix, content });
    return result;
  }

  #hasRoom(): boolean {
    return this.#sim.world.clock.now() >= this.#disk.fullUntil;
  }

  #readSequences(job: VolumeJobOf<"capture">): Sequences {
    return Object.fromEntries(this.#find(job).map((one) => [one.identity, one.sequence]));
  }

  #requireNewest(job: VolumeJobOf<"capture">, held: Sequences | undefined): void {
    need(!isOutdated(this.#readSequences(job), held), "the disk is older", { isOutdated: true });
  }

  #takeSnapshot(job: VolumeJobOf<"capture">, content: Content): Snapshot {
    const snapshot = this.#describeSnapshot();
    for (const one of this.#find(job)) one.sequence = raiseSequence(one.sequence, snapshot.takenAt);
    this.#sim.captured.set(`${job.to.standbyId} ${snapshot.takenAt}`, content);
    if (job.isAutomatic) this.#sim.count("snapshots for an automatic standby");
    return { sequences: this.#readSequences(job), ...snapshot };
  }

  /** Applies the queued patches. A standby that does not exist is not stored yet. */
  #open(id: string) {
    const empty = { state: EMPTY_STANDBY, files: undefined, patches: new Map<number, Content>() };
    const standby = this.#disk.standbys.get(id) ?? empty;
    standby.files = getNewestFiles(standby);
    while (standby.state.queue.length > 0) standby.state = recordApplied(standby.state);
    standby.patches.clear();
    return standby;
  }

  #requireSnapshot(id: string): { readonly snapshot: Snapshot; readonly files: Content } {
    const { state, files } = this.#open(id);
    const { snapshot } = state.files;
    need(snapshot !== undefined && files !== undefined, "the standby has no snapshot");
    return { snapshot, files };
  }

  *#seal({ standbyId, epoch }: VolumeJobOf<"seal">): Steps {
    const standby = this.#open(standbyId);
    standby.state = sealStandby(standby.state, epoch);
    yield this.#pause();
    return { snapshot: this.#requireSnapshot(standbyId).snapshot };
  }

  *#install({ standbyId, epoch, volumes }: VolumeJobOf<"install">): Steps {
    const disk = this.#disk;
    const findRetired = (identity: string) =>
      [...disk.retired].find((one) => one.identity === identity);
    for (const [at, { name, identity }] of volumes.entries()) {
      if (disk.inspect(name)?.identity === identity) continue;
      for (const one of volumes.slice(at)) {
        if (disk.inspect(one.name)?.identity === one.identity) continue;
        need(!this.#isUsed(one.name), `volume ${one.name} is in use`);
        const isThere =
          findRetired(one.identity) ?? this.#requireSnapshot(standbyId).files.has(one.name);
        need(isThere, `the snapshot has no volume ${one.name}`);
      }
      const [obstacle, original] = [disk.present.get(name), findRetired(identity)];
      if (obstacle !== undefined) disk.retired.add(obstacle);
      if (original === undefined) {
        const standby = this.#open(standbyId);
        standby.state = { ...sealStandby(standby.state, epoch), isInstalling: true };
        disk.put(name, identity, must(standby.files?.get(name), name));
        standby.files = new Map([...(standby.files ?? [])].filter(([other]) => other !== name));
      } else {
        disk.retired.delete(original);
        disk.present.set(name, original);
      }
      yield this.#random.between(0, 30);
    }
    if (this.#open(standbyId).state.isInstalling) disk.standbys.delete(standbyId);
    disk.changed?.();
    yield this.#pause();
    return {};
  }

  *#discard({ standbyId = "", volumes }: VolumeJobOf<"discard">): Steps {
    const disk = this.#disk;
    const doomed = disk.directories.filter((one) =>
      volumes.some(({ name, identity }) => one.name === name && one.identity === identity),
    );
    const named = doomed.filter((one) => !disk.retired.has(one));
    for (const { name } of named) need(!this.#isUsed(name), `volume ${name} is in use`);
    const { files } = this.#open(standbyId);
    for (const { name } of named) disk.present.delete(name);
    for (const directory of doomed) disk.retired.delete(directory);
    disk.standbys.delete(standbyId);
    for (const directory of doomed) this.#sim.ledger.deleted(directory);
    if (files !== undefined) this.#sim.ledger.deletedStandby(standbyId, files);
    disk.changed?.();
    yield this.#pause();
    return {};
  }

  #readSource(job: VolumeJobOf<"backup">): Pick<Upload, "snapshot" | "files"> {
    const names = job.volumes.map(({ name }) => name);
    if (job.standbyId === undefined) {
      if (names.some((name) => this.#isUsed(name) || this.#disk.containers.has(name))) {
        this.#sim.count("backups that meet a writer");
        throw new JobError("a container could write to the volume", { writer: "a container" });
      }
      return { snapshot: this.#describeSnapshot(), files: this.#read(job) };
    }
    need(!this.#open(job.standbyId).state.isInstalling, "the standby is becoming the volume");
    const { snapshot, files } = this.#requireSnapshot(job.standbyId);
    for (const name of names) need(files.has(name), `the standby has no volume ${name}`);
    return { snapshot, files: new Map([...files].filter(([name]) => names.includes(name))) };
  }

  #openRepository(job: VolumeJobOf<"backup">): Repository {
    const repository = this.#sim.destination.repositories.get(job.repository);
    need(repository, "the repository is missing");
    return repository;
  }

  *#upload(job: VolumeJobOf<"backup">): Steps<Upload> {
    const held = this.#readSource(job);
    yield this.#random.between(100, this.#sim.isFaulty ? 4000 : 1000);
    this.#sim.count("backups");
    const upload = this.#sim.destination.save(this.#openRepository(job), job, held);
    if (job.isRequested) upload.requestedAt = this.#clock.wall();
    return upload;
  }

  *#backUp(job: VolumeJobOf<"backup">): Steps {
    assert(job.access?.url === job.repository, "a backup has no access to its repository");
    let saved = job.checksOnly ? this.#findNewest(job) : yield* this.#upload(job);
    const repository = this.#openRepository(job);
    const damage = job.verifies || job.readsAll || job.isRequested ? repository.damage : undefined;
    const found = damage && { loss: "its repository was damaged" };
    if (damage !== undefined) {
      damage.isFound = true;
      const fails = job.checksOnly || (this.#sim.isFaulty && this.#random.once(3));
      need(!fails, "the repository was not repaired", found);
      saved = this.#sim.destination.repair(repository, saved);
    }
    const wall = this.#clock.wall();
    const expired = job.checksOnly ? [] : expireUploads(repository, saved, job.keep, wall);
    for (const upload of expired) this.#sim.backups.expired(upload);
    const volumes = [...saved.files.keys()];
    const stored = { location: job.repository, repositoryId: repository.id, volumes, bytes: 1 };
    return { stored, snapshot: saved.snapshot, ...found };
  }

  #findNewest(job: VolumeJobOf<"backup">): Upload {
    this.#sim.count("checks without a backup");
    const { uploads } = this.#openRepository(job);
    const [newest] = uploads.toSorted((a, b) => b.epoch - a.epoch || b.takenAt - a.takenAt);
    need(newest, "its repository has no snapshot");
    return newest;
  }

  *#restore({ standbyId, source, repository, access }: VolumeJobOf<"restore">): Steps {
    assert(access?.url === repository, "a restore has no access to its repository");
    const upload = must(this.#sim.destination.uploads[Number(source.snapshotId)], "the snapshot");
    need(this.#sim.destination.isRestorable(upload), "the snapshot is gone, or lacks data");
    need(this.#hasRoom(), "the disk is full");
    const { files, takenAt } = upload;
    const snapshot = { takenAt, pauseMs: 0, bytes: upload.snapshot.bytes };
    need(this.#open(standbyId).state.last === undefined, "the standby has snapshots of its own");
    this.#disk.standbys.delete(standbyId);
    yield this.#pause();
    this.#disk.standbys.set(standbyId, {
      state: { ...EMPTY_STANDBY, files: { snapshot } },
      files: new Map(source.volumes.map(({ from, to }) => [to, must(files.get(from), from)])),
      patches: new Map(),
    });
    yield this.#pause();
    return { snapshot };
  }
}
