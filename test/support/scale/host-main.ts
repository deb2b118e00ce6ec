/** A process that hosts many nodes. It ends with its parent, however that ends. */
import type { Worker } from "@skein/worker/agent/worker";
import { startHostedNode } from "./hosted-node.ts";
import type { HostCounts, HostJoinRequest, HostRequest } from "./protocol.ts";

/** Joins in progress in one host. */
const JOINS_MAX = 4;

const parent = process.ppid;
const workers: Worker[] = [];
const counts: HostCounts = {
  connected: 0,
  sessions: 0,
  tasksStarted: 0,
  tasksStopped: 0,
  bytes: 0,
};

process.on("disconnect", () => process.exit());
process.on("message", (request: HostRequest) => {
  if (request.kind === "join") return joinAll(request);
  if (request.kind === "freeze") return freeze();
  counts.connected = workers.filter((worker) => worker.info().connected).length;
  process.send?.(counts);
});

/** A failed join is an unhandled rejection, which ends the process with its message. */
function joinAll(request: HostJoinRequest): void {
  const waiting = request.nodes.values();
  const joinNext = async (): Promise<void> => {
    for (const node of waiting) workers.push(await startHostedNode(node, request, counts));
  };
  for (let at = 0; at < JOINS_MAX; at += 1) void joinNext();
}

/** The nodes go silent and close no socket, as in a power cut. SIGSTOP could outlast the parent. */
function freeze(): never {
  const cell = new Int32Array(new SharedArrayBuffer(4));
  while (process.ppid === parent) Atomics.wait(cell, 0, 0, 500);
  process.exit();
}
