/** This leader's connections, and the current one of each node (D10). */
import type { NodeId } from "@skein/common/ids";
import type { Connection, Live } from "./connection.ts";
import { DISPATCH_REMOVED_MAX } from "./limits.ts";

export type LiveConnection = Connection & { readonly phase: Live };

export class Roster {
  private readonly connections = new Map<number, Connection>();
  /** For each node, the connection that said hello last. */
  private readonly current = new Map<NodeId, Connection>();

  get size(): number {
    return this.connections.size;
  }

  add(connection: Connection): void {
    this.connections.set(connection.id, connection);
  }

  get(id: number): Connection | undefined {
    return this.connections.get(id);
  }

  currentOf(nodeId: NodeId): Connection | undefined {
    return this.current.get(nodeId);
  }

  makeCurrent(connection: Connection): void {
    this.current.set(connection.nodeId, connection);
  }

  remove(connection: Connection): void {
    this.connections.delete(connection.id);
    if (this.current.get(connection.nodeId) === connection) {
      this.current.delete(connection.nodeId);
    }
  }

  /** Returns the connections in the order in which they were opened, which is by ascending id. */
  list(): readonly Connection[] {
    return [...this.connections.values()];
  }

  live(): readonly LiveConnection[] {
    return this.list().filter(inSession);
  }

  liveOf(nodeId: NodeId): LiveConnection | undefined {
    const connection = this.current.get(nodeId);
    return connection !== undefined && inSession(connection) ? connection : undefined;
  }
}

export function inSession(connection: Connection): connection is LiveConnection {
  return connection.phase.kind === "live";
}

/** Adds a node to those that are refused if they reconnect. At the limit the oldest is dropped. */
export function rememberRemoved(removed: Set<NodeId>, nodeId: NodeId): void {
  const [oldest] = removed;
  if (oldest !== undefined && removed.size >= DISPATCH_REMOVED_MAX) removed.delete(oldest);
  removed.add(nodeId);
}
