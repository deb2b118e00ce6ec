/** A test fixture: a small cluster whose nodes have directories and run volume jobs. */
import { must } from "@skein/common/assert";
import { nodeId, secretId } from "@skein/common/ids";
import { OFFSITE_SECRET } from "@skein/common/model/offsite";
import { type VolumeJob, type VolumeJobResult } from "@skein/common/model/volume-job";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { Result } from "@skein/common/result";
import { expect } from "chai";
import { findStoreViolations } from "../../../store/invariants.ts";
import { trust } from "../../../store/random-trust.testing.ts";
import type { ServiceShape } from "../../orchestrator/small-cluster.testing.ts";
import { on, VolumeCluster } from "../cluster.testing.ts";
import { reconcileVolumeSets } from "./controller.ts";
import { listNodeJobs } from "./jobs.ts";
import { listSetTasks } from "./members.ts";
import { planRelease } from "./removal.ts";
import type { SetPlan, SetRefusal } from "./requests.ts";
import { planJobResult } from "./results.ts";

export const MINUTE = 60_000;
export const DATA = { name: "data" };
export const SNAPSHOTS = { labels: { "skein.snapshot.schedule": "*/5 * * * *" } };

export class SetCluster extends VolumeCluster {
  /** The identity of each directory, by node and name. */
  readonly #disks = new Map<string, Map<string, string>>();
  #directories = 0;

  constructor() {
    super();
    for (const name of ["w1", "w2", "w3"]) this.upgrade(name);
  }

  upgrade(name: string, hostname = name): void {
    const { id, description, status } = this.node(name);
    const namespaces = ["mounts", "images", "leases", "volume-jobs"];
    const session = must(status.session, "a session");
    this.apply({
      kind: "describe-node",
      nodeId: id,
      session,
      description: { ...description, hostname, namespaces, hostKey: name },
    });
  }
  up(name: string): void {
    this.join(name, { session: `s${this.view.index}` });
    this.upgrade(name);
  }

  /** Runs the service on the node, which then reports its directories. */
  start(node: string, name: string, volumes: string, shape?: ServiceShape): this {
    this.add(name, volumes, { ...shape, task: { ...shape?.task, ...on(node).task } });
    this.converge();
    this.change(name, { task: { constraints: [] } });
    for (const [volume = ""] of volumes.split(" ").map((text) => text.split(":"))) {
      if (!this.#disks.get(node)?.has(volume)) this.put(node, volume);
    }
    return this;
  }
  /** Gives the node a directory. `isReplaced`: the user has removed the one before. */
  put(node: string, name: string, identity?: string, isReplaced = false): void {
    this.#directories += 1;
    const disk = this.#disks.get(node) ?? new Map<string, string>();
    this.#disks.set(node, disk.set(name, identity ?? `dir${this.#directories}`));
    this.#report(node, isReplaced ? [name] : []);
  }
  lose(node: string, name: string, isRemoved = false): void {
    this.#disks.get(node)?.delete(name);
    this.#report(node, isRemoved ? [name] : []);
  }
  #report(node: string, removed: string[]): void {
    const found = [...(this.#disks.get(node) ?? [])].map(([name, identity]) => ({
      name,
      identity,
      hasData: true as const,
    }));
    const release = planRelease(this.view, nodeId(node), { found, removed });
    if (release !== undefined) this.apply(release);
    this.disk(node, { found, removed });
  }

  configure(added: Record<string, string>): this {
    const labels = { ...this.view.cluster?.labels, ...added };
    const specIndex = this.view.cluster?.specIndex ?? 0;
    this.apply({ kind: "set-trust", specIndex, labels, taskHistoryLimit: 1, trust: trust(1) });
    return this;
  }

  backUp(labels = {}): void {
    this.configure({ "skein.backup.offsite": "0 * * * *", ...labels });
    const spec = { name: OFFSITE_SECRET, labels: {}, data: { key: "k1", box: new Uint8Array(1) } };
    this.apply({ kind: "create-secret", secretId: secretId("offsite"), spec });
  }

  set(name = "data"): VolumeSet {
    return must(
      this.view.volumeSets.list().find(({ volumes }) => volumes.includes(name)),
      name,
    );
  }
  phase(): string | undefined {
    return this.set().operation?.phase;
  }
  /** Applies the plan, or returns its refusal. */
  ask(plan: Result<SetPlan, SetRefusal>): string | undefined {
    if (!plan.ok) return plan.error.message;
    this.apply(plan.value.command);
    this.settle();
    return undefined;
  }

  /** "w1 capture snapshot". A `receive` is left out, since it has no result. */
  jobs(): readonly string[] {
    return this.#list().map(
      ([node, job]) => `${node} ${job.kind}${"mode" in job ? ` ${job.mode}` : ""}`,
    );
  }
  job(kind: VolumeJob["kind"]): VolumeJob {
    return must(
      this.#list().find(([, job]) => job.kind === kind),
      `a job ${kind}`,
    )[1];
  }
  #list(): readonly (readonly [string, VolumeJob])[] {
    return this.view.nodes
      .list()
      .flatMap(({ id }) =>
        listNodeJobs(this.view, id).flatMap((job) =>
          job.kind === "receive" ? [] : [[id, job] as const],
        ),
      );
  }

  /** Lets the first job of this kind end, and the controllers react. */
  finish(kind: VolumeJob["kind"], result: VolumeJobResult = {}): void {
    this.#finish(
      must(
        this.#list().find(([, job]) => job.kind === kind),
        `a job ${kind}`,
      ),
      result,
    );
    this.settle();
  }
  #finish([node, job]: readonly [string, VolumeJob], given: VolumeJobResult): void {
    const { wall } = this.context;
    const hasSnapshot =
      given.error === undefined && ["capture", "backup", "restore"].includes(job.kind);
    const result = hasSnapshot
      ? { snapshot: { takenAt: wall, pauseMs: 1, bytes: 1 }, ...given }
      : given;
    const command = planJobResult(this.view, nodeId(node), { jobId: job.id, result }, wall);
    if (command !== undefined) this.apply(command);
    if (job.kind !== "install" || given.error !== undefined) return;
    for (const { name, identity } of job.volumes) this.put(node, name, identity);
  }

  /** Lets ready nodes do everything that they are asked to, until `isDone`. */
  work(isDone: () => boolean = () => false): this {
    for (let index = -1; index !== this.view.index && !isDone(); ) {
      index = this.view.index;
      this.converge();
      const job = this.#list().find(([node, { kind, setId }]) => {
        const set = must(this.view.volumeSets.get(setId), setId);
        const isWaiting = set.operation?.isLocked || listSetTasks(this.view, set).length > 0;
        return this.node(node).status.state === "ready" && !(kind === "lock" && isWaiting);
      });
      if (job !== undefined && !isDone()) this.#finish(job, {});
    }
    return this;
  }
  pass(milliseconds: number): this {
    this.advance(milliseconds);
    this.settle();
    return this;
  }

  /** Also checks that the controller decides nothing on its own result, under any leader. */
  override settle(): void {
    super.settle();
    expect(findStoreViolations(this.view)).to.deep.equal([]);
    const jobs = this.#list();
    this.changeLeader();
    expect(this.decide(reconcileVolumeSets).commands).to.deep.equal([]);
    expect(this.#list()).to.deep.equal(jobs);
  }
}

/** `db` runs on w1, and its standby on w2 has a snapshot. */
export function withStandby(shape: ServiceShape = {}): SetCluster {
  return new SetCluster().start("w1", "db", "data", { ...SNAPSHOTS, ...shape }).work();
}
