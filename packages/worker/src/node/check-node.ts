/** What this node lacks: for its description, and in full for `skein doctor`. */
import type { MachineCheckReport } from "@skein/common/api/machine-info";
import type { MachineFault } from "@skein/common/model/machine-fault";
import { checkSurroundings } from "@skein/common/system/preflight/check-machine";
import { probeCgroups } from "@skein/common/system/preflight/probes";
import type { WorkerAdapters } from "./adapters.ts";

type Deps = Pick<WorkerAdapters, "config" | "cgroups" | "namespaces"> & {
  readonly recordFaults: () => readonly MachineFault[];
};

export class NodeDiagnosis {
  readonly #deps: Deps;
  readonly #isReachable: () => Promise<boolean>;
  /** A node opens its cgroups once, at its start. */
  readonly #cgroups: readonly MachineFault[];
  #report: Promise<MachineCheckReport> | undefined;

  /** `isReachable` has a manager dial this node. */
  constructor(deps: Deps, isReachable: () => Promise<boolean>) {
    this.#deps = deps;
    this.#isReachable = isReachable;
    const fault =
      process.platform === "linux" ? probeCgroups(deps.cgroups.unsupported()) : undefined;
    this.#cgroups = fault === undefined ? [] : [fault];
  }

  faults(): readonly MachineFault[] {
    return [
      ...this.#deps.namespaces.checks.faults(),
      ...this.#cgroups,
      ...this.#deps.recordFaults(),
    ];
  }

  /** Runs every probe. Requests that arrive meanwhile share the run. */
  check(): Promise<MachineCheckReport> {
    this.#report ??= this.#check().finally(() => {
      this.#report = undefined;
    });
    return this.#report;
  }

  async #check(): Promise<MachineCheckReport> {
    const { config, namespaces } = this.#deps;
    const [isReachable] = await Promise.all([this.#isReachable(), namespaces.checks.recheck()]);
    const { address, controlPort, dataPort, plane } = config;
    const { faults, notes } = await checkSurroundings({
      isKernelPlane: plane === "kernel",
      unreachable: isReachable ? undefined : { address, ports: [controlPort, dataPort] },
    });
    return { faults: [...this.faults(), ...faults], notes };
  }
}
