/** Reports stalled helper processes: in the log, as metrics, and as faults of the node. */
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import { type MachineFault, STALL_CHECK } from "@skein/common/model/machine-fault";
import { STALL_MEMORY_MS, type StallCause } from "./stall-detector.ts";

export type HelperName = "data plane" | "socket broker" | "spawner";

const CAUSES: Readonly<Record<StallCause, string>> = {
  stopped: "was stopped by a signal",
  blocked: "was blocked",
  looping: "was in an endless loop",
};

export function describeSilentHelper(name: HelperName): MachineFault {
  return {
    check: STALL_CHECK,
    problem: `its ${name} does not respond`,
    remedy: "Check the machine's load, memory and disk. A stalled process is replaced by itself.",
  };
}

const REPLACEMENT_EFFECTS: Partial<Record<HelperName, string>> = {
  "data plane": ", which cut the connections through it",
};

function describeReplacedHelper(name: HelperName, cause: StallCause): MachineFault {
  const effect = REPLACEMENT_EFFECTS[name] ?? "";
  return {
    check: STALL_CHECK,
    problem: `its ${name} ${CAUSES[cause]} and was replaced${effect}`,
    remedy:
      `This notice ends after ${STALL_MEMORY_MS / 60_000} minutes. ` +
      "If it returns, report a bug with the node's log.",
  };
}

export interface StallReporterDeps {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
}

export class StallReporter {
  readonly #deps: StallReporterDeps;
  readonly #silent = new Set<HelperName>();
  readonly #replaced = new Map<HelperName, { readonly cause: StallCause; readonly timer: Timer }>();
  #changed: () => void = () => undefined;

  constructor(deps: StallReporterDeps) {
    this.#deps = deps;
  }

  onChange(listener: () => void): void {
    this.#changed = listener;
  }

  /** At most one for each helper. */
  faults(): readonly MachineFault[] {
    const replaced = [...this.#replaced].filter(([name]) => !this.#silent.has(name));
    return [
      ...[...this.#silent].map(describeSilentHelper),
      ...replaced.map(([name, { cause }]) => describeReplacedHelper(name, cause)),
    ];
  }

  silent(name: HelperName): void {
    this.#deps.log.write("warn", `${name} does not respond`);
    this.#deps.metrics.gauge("skein_helper_silent", 1, { helper: name });
    this.#silent.add(name);
    this.#changed();
  }

  responding(name: HelperName): void {
    this.#deps.log.write("info", `${name} responds again`);
    this.#deps.metrics.gauge("skein_helper_silent", 0, { helper: name });
    this.#silent.delete(name);
    this.#changed();
  }

  replaced(name: HelperName, cause: StallCause): void {
    const { clock, log, metrics } = this.#deps;
    log.write("error", `${name} makes no progress, replacing it`, { cause });
    metrics.count("skein_helper_stalls_total", 1, { helper: name, cause });
    this.#replaced.get(name)?.timer.cancel();
    const timer = clock.after(STALL_MEMORY_MS, () => {
      this.#replaced.delete(name);
      this.#changed();
    });
    this.#replaced.set(name, { cause, timer });
    this.#changed();
  }
}
