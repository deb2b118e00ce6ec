/** The ulimits that the shell of every system can set. A node would refuse any other ulimit. */
export const ULIMITS: readonly string[] = [
  ...["as", "core", "cpu", "data", "fsize", "memlock", "nofile", "stack"],
];

/** Stands for Docker's -1. No system has a finite limit this large. */
export const ULIMIT_UNLIMITED = Number.MAX_SAFE_INTEGER;

export interface EngineUlimit {
  readonly Name?: string | undefined;
  readonly Soft?: number | undefined;
  readonly Hard?: number | undefined;
}

export function readUlimit({ Name: name = "", Soft: soft = 0, Hard: hard = 0 }: EngineUlimit) {
  const amount = (value: number): number => (value === -1 ? ULIMIT_UNLIMITED : value);
  return { name, soft: amount(soft), hard: amount(hard) };
}
