/** Structured log port: one JSON line each, with node and term added by the adapter. */
export type LogLevel = "debug" | "info" | "warn" | "error";

export interface Log {
  write(level: LogLevel, message: string, fields?: Readonly<Record<string, unknown>>): void;
}

/** For tests and the simulator. */
export const silentLog: Log = { write: () => undefined };

/** The messages that the CLI finds in nodes' logs. Released nodes write them, so they must stay. */
export const LOG_EVENTS = {
  memberDead: "member is dead",
  managerLinkClosed: "manager link closed",
  raftRole: "raft role",
} as const;
