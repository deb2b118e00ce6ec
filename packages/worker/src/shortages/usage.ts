/** Who uses a node's memory and processes, and how to limit them. */
import type { LIMIT_CHECK, MachineFault } from "@skein/common/model/machine-fault";
import type { ShortageCheck } from "@skein/common/model/shortage-checks";

/** A kill or a restart is reported for this long. */
export const SHORTAGE_NOTICE_MS = 15 * 60_000;

export interface ShortageFault extends MachineFault {
  readonly check: ShortageCheck | typeof LIMIT_CHECK;
}

export interface Consumer {
  readonly kind: "service" | "container" | "other";
  readonly name: string;
}

export const OTHER_PROGRAMS: Consumer = { kind: "other", name: "Skein or another program" };

export interface Usage {
  readonly consumer: Consumer;
  readonly amount: number;
}

const LIMIT_COMMANDS = {
  service: {
    memory: "skein service update --limit-memory SIZE",
    processes: "skein service update --limit-pids N",
  },
  container: { memory: "docker update --memory SIZE", processes: "docker update --pids-limit N" },
} as const;

const LIST_COMMANDS = {
  memory: "ps -eo rss,pid,comm --sort rss",
  processes: "ps -eo nlwp,stat,ppid,comm --sort nlwp",
} as const;

/** The tasks of a service count together. */
export function findLargestUsage(usages: readonly Usage[]): Usage | undefined {
  const sums = new Map<string, Usage>();
  for (const { consumer, amount } of usages) {
    const key = formatConsumer(consumer);
    sums.set(key, { consumer, amount: amount + (sums.get(key)?.amount ?? 0) });
  }

  return [...sums.values()].sort((a, b) => b.amount - a.amount).find(({ amount }) => amount > 0);
}

export function formatConsumer({ kind, name }: Consumer): string {
  return kind === "other" ? name : `${kind} ${name}`;
}

/** The end of a remedy. */
export function suggestLimit({ kind, name }: Consumer, resource: "memory" | "processes"): string {
  return kind === "other"
    ? `find the program on the node: ${LIST_COMMANDS[resource]}`
    : `set its limit: ${LIMIT_COMMANDS[kind][resource]} ${name}`;
}
