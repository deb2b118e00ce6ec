/** Explains how many failures a number of managers survives, for users who choose that number. */

export function quorumSize(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

export function faultTolerance(voters: number): number {
  return voters - quorumSize(voters);
}

/** "4 managers: majority 3, survives 1 failure, the same as 3; 5 survive 2" */
export function explainManagerCount(managers: number): string {
  const survived = faultTolerance(managers);
  const base =
    `${managers} ${managers === 1 ? "manager" : "managers"}: majority ${quorumSize(managers)}, ` +
    `survives ${failures(survived)}`;
  if (managers % 2 === 1) return base;
  const better = `${managers + 1} survive ${faultTolerance(managers + 1)}`;
  return `${base}, the same as ${managers - 1}; ${better}`;
}

/** Explains an even number of managers, which adds no tolerance. Undefined for an odd number. */
export function explainEvenManagerCount(managers: number): string | undefined {
  return managers > 0 && managers % 2 === 0 ? explainManagerCount(managers) : undefined;
}

function failures(count: number): string {
  if (count === 0) return "no failure";
  return count === 1 ? "1 failure" : `${count} failures`;
}

export const EMPTY_LOG_MESSAGE =
  "Cannot force a new cluster: this manager's log is empty, so it has no cluster state\n" +
  "Choose another manager, or restore a backup.";
