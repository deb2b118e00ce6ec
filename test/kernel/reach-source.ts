/** A service on the second node of a `ReachCluster`, which reports where its clients come from. */
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import type { Machine } from "../support/machine.ts";
import { until } from "../support/wait.ts";
import { DEADLINE_MS, type ReachCluster } from "./reach-cluster.ts";

const PORT = 8083;
/** Answers each read, whatever it holds, and keeps the connection. So the ingress pools it. */
const PROGRAM = `require("net").createServer((socket) => {
  const head = "HTTP/1.1 200 OK\\r\\nContent-Length: 0\\r\\nFrom: " + socket.remoteAddress;
  socket.on("error", () => {}).on("data", () => socket.write(head + "\\r\\n\\r\\n"));
}).listen(3000, "0.0.0.0")`;

export const PROXY_ADDRESS = "10.64.0.1";
export const GATEWAY = "169.254.65.2";

const toRequest = (method: string, fields = ""): string =>
  `${method} / HTTP/1.1\r\nHost: a\r\n${fields}\r\n`;
const toUpgrade = (protocol: string): string =>
  toRequest("GET", `Connection: upgrade\r\nUpgrade: ${protocol}\r\n`);

export const REQUESTS = {
  get: toRequest("GET"),
  post: toRequest("POST", "Content-Length: 0\r\n"),
  websocket: toUpgrade("WebSocket"),
  h2c: toUpgrade("h2c"),
  other: toUpgrade("echo"),
  either: toUpgrade("websocket, echo"),
  tcp: "\0",
};

export async function createSourceService(cluster: ReachCluster): Promise<void> {
  const ContainerSpec = {
    Image: "host",
    Command: [process.execPath, "-e", PROGRAM],
    Labels: { "skein.network": "own" },
  };
  const body = {
    Name: "source",
    // The kernel plane would otherwise forward the port itself.
    Labels: { "skein.lb.policy": "least-connections" },
    TaskTemplate: { ContainerSpec, Placement: { Constraints: ["node.hostname==host-2"] } },
    EndpointSpec: { Ports: [{ Protocol: "tcp", TargetPort: 3000, PublishedPort: PORT }] },
  };
  const created = await cluster.machines[0].request("POST /services/create", { body });
  expect(created.status, String(created.message)).to.equal(201);
  for (const machine of cluster.machines) {
    await until(DEADLINE_MS, "the task", () => readSource(machine, REQUESTS.tcp));
  }
}

/** The address from which the task gets these bytes. Undefined if it does not answer. */
export async function readSource({ address }: Machine, text: string, pauseMs = 0) {
  // A port without a task resets at once. The loop below then throws that error.
  const socket = connect(PORT, address).on("error", () => undefined);
  try {
    await once(socket, "connect");
    await sleep(pauseMs);
    socket.write(text);
    for await (const bytes of socket) return /From: (\S+)/.exec(String(bytes))?.[1];
    return undefined;
  } finally {
    socket.destroy();
  }
}
