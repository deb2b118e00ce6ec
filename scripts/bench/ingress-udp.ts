/** UDP round trips to a task: direct, and through published ports to a local and a remote task. */
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { taskAt, UDP } from "./ingress-routes.ts";
import { reportSamples } from "./report.ts";
import { takeTurns } from "./turns.ts";

const SECONDS = 1;
/** Datagrams that one client has in flight. */
const WINDOW = 32;

export async function benchUdp(rounds: number): Promise<void> {
  const tasks = [await echo(taskAt(UDP.near)), await echo(taskAt(UDP.far))];
  const routes = [
    { name: "udp, direct", host: taskAt(UDP.near), port: UDP.task },
    { name: "udp", host: UDP.host, port: UDP.near },
    { name: "udp, task of another node", host: UDP.host, port: UDP.far },
  ];
  const rates = await takeTurns(rounds, routes, exchange);
  const about = { bench: "ingress", unit: "responses/s", better: "higher" } as const;
  for (const [at, { name }] of routes.entries()) {
    reportSamples({ ...about, case: name }, rates[at] ?? []);
  }
  for (const task of tasks) task.close();
}

async function echo(host: string): Promise<Socket> {
  const socket = createSocket("udp4");
  socket.on("message", (bytes, { address, port }) => socket.send(bytes, port, address));
  socket.bind(UDP.task, host);
  await once(socket, "listening");
  return socket;
}

/** Returns the answers per second. */
async function exchange(to: { readonly host: string; readonly port: number }): Promise<number> {
  const socket = createSocket("udp4");
  socket.connect(to.port, to.host);
  await once(socket, "connect");
  let responses = 0;
  socket.on("message", (bytes) => {
    responses += 1;
    socket.send(bytes);
  });
  socket.on("error", () => undefined);
  const datagram = Buffer.alloc(64);
  for (let at = 0; at < WINDOW; at += 1) socket.send(datagram);
  await sleep(SECONDS * 1000);
  socket.close();
  return Math.round(responses / SECONDS);
}
