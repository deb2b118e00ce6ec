/** Remembers whom the kernel killed for lack of memory, and who used the memory then. */
import { LIMIT_CHECK } from "@skein/common/model/machine-fault";
import {
  type Consumer,
  findLargestUsage,
  formatConsumer,
  OTHER_PROGRAMS,
  SHORTAGE_NOTICE_MS,
  type ShortageFault,
  suggestLimit,
  type Usage,
} from "./usage.ts";

/** Only the latest victims of each cause are named. */
const VICTIMS_MAX = 5;

export interface MemoryKill {
  readonly consumer: Consumer;
  /** Includes cached files. 0 if it is unknown. */
  readonly peakBytes: number;
  /** The task reached its own limit, so the machine may have had memory left. */
  readonly isAtLimit: boolean;
}

interface Victim extends MemoryKill {
  readonly at: number;
  readonly survivor: Usage | undefined;
}

export class MemoryKills {
  /** Latest first. */
  #victims: readonly Victim[] = [];

  /** `usages` are those after the kill. */
  record(now: number, kill: MemoryKill, usages: readonly Usage[]): void {
    const earlier = this.#list(now, kill.isAtLimit)
      .filter(({ consumer }) => formatConsumer(consumer) !== formatConsumer(kill.consumer))
      .slice(0, VICTIMS_MAX - 1);

    const victim: Victim = { at: now, survivor: findLargestUsage(usages), ...kill };
    this.#victims = [victim, ...earlier, ...this.#list(now, !kill.isAtLimit)];
  }

  faults(now: number): readonly ShortageFault[] {
    return [...describeShortage(this.#list(now, false)), ...describeLimit(this.#list(now, true))];
  }

  #list(now: number, isAtLimit: boolean): readonly Victim[] {
    return this.#victims.filter(
      (victim) => victim.isAtLimit === isAtLimit && now - victim.at < SHORTAGE_NOTICE_MS,
    );
  }
}

/** The kernel kills a large process, which need not be the one that grew. So both are named. */
function describeShortage(victims: readonly Victim[]): readonly ShortageFault[] {
  if (victims.length === 0) return [];

  const bySize = (a: Usage, b: Usage): number => b.amount - a.amount;
  const survivors = victims.flatMap((victim) => victim.survivor ?? []).sort(bySize);
  const killed = victims.map(({ consumer, peakBytes }) => ({ consumer, amount: peakBytes }));
  // A task whose peak is unknown counts as the largest, because the kernel chose it.
  const unmeasured = killed.find(({ consumer, amount }) => !amount && consumer.kind !== "other");
  const largest = unmeasured ?? [...killed, ...survivors].sort(bySize)[0];
  const consumer = largest?.consumer ?? OTHER_PROGRAMS;

  const [survivor] = survivors;
  const remaining = survivor
    ? `. The largest remaining user was ${formatConsumer(survivor.consumer)} ` +
      `(${formatMebibytes(survivor.amount)})`
    : "";
  return [
    {
      check: "out-of-memory",
      problem: `it ran out of memory, and ${formatKills(victims)}${remaining}`,
      remedy: `Add memory, or for the largest user, ${suggestLimit(consumer, "memory")}`,
    },
  ];
}

function describeLimit(victims: readonly Victim[]): readonly ShortageFault[] {
  return victims.slice(0, 1).map(({ consumer }) => ({
    check: LIMIT_CHECK,
    problem: `a task reached its memory limit, and ${formatKills(victims)}`,
    remedy: `If the task needs more, ${suggestLimit(consumer, "memory")}`,
  }));
}

function formatKills(victims: readonly Victim[]): string {
  const names = victims.map(
    ({ consumer, peakBytes }) =>
      formatConsumer(consumer) + (peakBytes > 0 ? ` (peak ${formatMebibytes(peakBytes)})` : ""),
  );
  return `the kernel killed a process of ${names.join(", ")}`;
}

function formatMebibytes(bytes: number): string {
  return `${Math.round(bytes / 1024 ** 2)} MiB`;
}
