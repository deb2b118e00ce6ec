/** What this node lacks: for its description, and in full for `skein doctor`. */
import type { MachineCheckReport } from "@skein/common/api/machine-info";
import type { MachineFault } from "@skein/common/model/machine-fault";
import type { NodeConfig } from "@skein/common/model/node-config";
import { explainNodeProbe } from "@skein/common/preflight/node-apis";
import { checkSurroundings } from "@skein/common/system/preflight/check-machine";
import { probeNodeApis } from "@skein/common/system/preflight/node-probe";
import { probeCgroups } from "@skein/common/system/preflight/probes";
import type { WorkerRelay } from "../discovery/worker-relay.ts";
import type { Cgroups } from "../engine/limits/cgroup.ts";
import type { TaskNamespaces } from "../engine/mounts/namespaces.ts";
import type { DataPlaneRunner } from "../planes/data-plane-runner.ts";
import type { StallReporter } from "../watchdog/stall-reports.ts";
import { describeSilentHelper } from "../watchdog/stall-reports.ts";
import { describeRelayed } from "./check-paths.ts";
import type { NodeStatus } from "./context.ts";
import type { PathWatcher } from "./path-watcher.ts";

interface Deps {
  readonly config: NodeConfig;
  readonly paths: PathWatcher;
  readonly status: NodeStatus;
  readonly cgroups: Cgroups;
  readonly namespaces: TaskNamespaces;
  readonly dataPlane: DataPlaneRunner;
  readonly reach: WorkerRelay;
  readonly stalls: StallReporter;
  readonly standalone: { faults(): readonly MachineFault[] };
}

export class NodeDiagnosis {
  readonly #deps: Deps;
  /** A node opens its cgroups once, at its start. */
  readonly #cgroups: readonly MachineFault[];
  #report: Promise<MachineCheckReport> | undefined;

  constructor(deps: Deps) {
    this.#deps = deps;
    const fault =
      process.platform === "linux" ? probeCgroups(deps.cgroups.unsupported()) : undefined;
    this.#cgroups = fault === undefined ? [] : [fault];
  }

  faults(): readonly MachineFault[] {
    return [
      ...this.#deps.namespaces.checks.faults(),
      ...this.#cgroups,
      ...this.#deps.standalone.faults(),
      ...this.#deps.stalls.faults(),
    ];
  }

  /** Runs every probe, unless they cannot write. Requests that arrive meanwhile share the run. */
  async check(writeFault?: MachineFault): Promise<MachineCheckReport> {
    if (writeFault !== undefined) return { faults: [writeFault, ...this.faults()], notes: [] };
    this.#report ??= this.#check().finally(() => {
      this.#report = undefined;
    });
    return this.#report;
  }

  /** Has a manager dial this node. Without a leader, there may be none to do it. */
  async #isReachable(): Promise<boolean> {
    const { status, reach } = this.#deps;
    return !status.session().connected || new Promise((done) => reach.check(done));
  }

  async #check(): Promise<MachineCheckReport> {
    const { config, namespaces, dataPlane, reach } = this.#deps;
    const answer = dataPlane.check();
    // A manager's dial to a silent data plane would fail, and turn on the relay.
    const reachable = answer.then((given) => given === undefined || this.#isReachable());
    const [pong, isReachable, paths, probed] = await Promise.all([
      answer,
      reachable,
      this.#deps.paths.checkAll(reachable),
      probeNodeApis(),
      namespaces.checks.recheck(),
    ]);
    // A black hole also fails the manager's dial, without any firewall.
    const isFirewalled = !isReachable && !paths.faults.some(({ check }) => check === "mtu");
    const { address, controlPort, dataPort, plane } = config;
    const { faults, notes } = await checkSurroundings({
      isKernelPlane: plane === "kernel",
      unreachable: isFirewalled ? { address, ports: [controlPort, dataPort] } : undefined,
    });
    const silent = describeSilentHelper("data plane");
    const known = this.faults().filter(({ problem }) => problem !== silent.problem);
    const relayed = [...reach.network.listRelayed(), ...(pong?.relayed ?? [])];
    const ofNodeJs = explainNodeProbe(probed);
    return {
      faults: [
        ...(pong === undefined ? [silent] : []),
        ...known,
        ...ofNodeJs.faults,
        ...faults,
        ...paths.faults,
      ],
      notes: [
        ...ofNodeJs.notes,
        ...notes,
        ...describeFreezer(this.#deps.cgroups.checkFreezer()),
        ...namespaces.checks.unchecked(),
        ...paths.notes,
        ...describeRelayed(
          [{ id: config.nodeId, name: config.name }, ...this.#deps.paths.peers()],
          relayed,
        ),
      ],
    };
  }
}

/** A note, because only snapshots need the freezer. */
function describeFreezer(lack: string | undefined): readonly MachineFault[] {
  if (lack === undefined || process.platform !== "linux") return [];
  const at = lack.lastIndexOf("; ");
  const problem = `volumes in use cannot have snapshots: ${lack.slice(0, at)}`;
  return [{ check: "freezer", problem, remedy: `For snapshots, ${lack.slice(at + 2)}.` }];
}
