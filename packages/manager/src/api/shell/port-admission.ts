/** Checks a write of services before it is proposed: its ports must fit the limit and be free. */
import { errorReply, orThrow, type Reply } from "@skein/common/system/http/reply";
import type { UnavailablePort } from "../../replication/shell/port-check.ts";
import type { Command } from "../../store/command.ts";
import type { ClusterView } from "../../store/view.ts";
import { listPortWrites, type PortWrite, validatePortLimit } from "../port-limit.ts";
import type { ApiBackend } from "./backend.ts";

export interface PortAdmission {
  /** Begins a refusal: "Cannot create service web". */
  readonly what: string;
  readonly command: Command;
  /** The ports that must be free on this machine. */
  readonly newPorts: readonly number[];
}

const REMEDIES: Readonly<Record<UnavailablePort["code"], string>> = {
  privileged:
    "Publish a port from 1024 up, or lower the sysctl net.ipv4.ip_unprivileged_port_start.",
  "in-use": "Stop that program, or publish another port.",
  dns: "Publish another port.",
};

/** The writes in progress at each manager. Only the leader writes, so it sees them all. */
const writesInProgress = new WeakMap<ClusterView, Set<readonly PortWrite[]>>();

/** Runs `write` if the checks pass. Its ports count as taken until it ends. */
export async function withAdmittedPorts(
  backend: ApiBackend,
  { what, command, newPorts }: PortAdmission,
  write: () => Promise<Reply>,
): Promise<Reply> {
  const { view } = backend;
  const writes = listPortWrites(command);
  if (writes.every(({ ports }) => ports.length === 0)) return write();
  const inProgress = writesInProgress.get(view) ?? new Set();
  writesInProgress.set(view, inProgress);
  orThrow(validatePortLimit(view, { what, writes, pending: [...inProgress].flat() }));
  inProgress.add(writes);
  try {
    return (await rejectPortsInUse(backend, newPorts, writes)) ?? (await write());
  } finally {
    inProgress.delete(writes);
  }
}

/**
 * Rejects ports that other programs hold. A port that another service publishes is left to the
 * store, which rejects it with Docker's message.
 */
async function rejectPortsInUse(
  backend: ApiBackend,
  newPorts: readonly number[],
  writes: readonly PortWrite[],
): Promise<Reply | undefined> {
  const published = new Set(
    backend.view.services
      .list()
      .flatMap((service) => service.ports.map((row) => row.publishedPort)),
  );
  const addresses = new Map(
    writes.flatMap(({ ports }) => ports.map((row) => [row.publishedPort, row.hostAddress])),
  );
  for (const port of newPorts) {
    if (published.has(port)) continue;
    const reason = await backend.checkPort(port, addresses.get(port));
    if (reason === undefined) continue;
    const remedy = REMEDIES[reason.code];
    const message = `Cannot publish port ${port}: it is ${reason.message}\n${remedy}`;
    return errorReply(400, "port-in-use", message);
  }
  return undefined;
}
