/** The web service that the tests put under load, and helpers to see which tasks answer. */

import { Resolver } from "node:dns/promises";
import { textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { chooseDnsPort } from "../../../packages/worker/src/dns/shell/port.ts";
import { findFreePort } from "../../support/free-port.ts";
import type { LocalCluster, LocalClusterNode } from "../../support/local-cluster.ts";
import { waitForRoutes } from "../../support/routes.ts";
import { until } from "../../support/wait.ts";
import { Load, send } from "./load.ts";

export const WEB = ["node", "examples/hello/server.js"];

export interface Web {
  readonly name: string;
  readonly port: number;
}

/** Creates a service, then waits until all replicas answer through every node. */
export async function runWeb(
  cluster: LocalCluster,
  options: {
    readonly name?: string;
    readonly replicas?: number;
    readonly flags?: readonly string[];
    readonly command?: readonly string[];
  } = {},
): Promise<Web> {
  const { name = "web", replicas = 3, flags = [], command = WEB } = options;
  const port = await findFreePort();
  const publish = ["--publish", `${port}:3000`];
  const size = ["--replicas", `${replicas}`];
  await cluster.skein("run", "--name", name, ...size, ...publish, ...flags, "--", ...command);
  await waitForAllReplicas(cluster, { name, port }, replicas);
  await waitForEveryNode(cluster, { name, port }, replicas);
  return { name, port };
}

/** Waits until each node routes the port to this many tasks. */
export function waitForEveryNode(cluster: LocalCluster, web: Web, tasks = 1): Promise<void> {
  return waitForRoutes(cluster.nodes(), { port: web.port, tasks, limitMs: 20_000 });
}

/** Waits until `count` wanted tasks run and each of them answers on 127.0.0.1 (or `address`). */
export async function waitForAllReplicas(
  cluster: LocalCluster,
  web: Web,
  count: number,
  options: { readonly except?: string; readonly limitMs?: number; readonly address?: string } = {},
): Promise<readonly string[]> {
  const { except, limitMs = 20_000, address = "127.0.0.1" } = options;
  return until(limitMs, `${count} tasks of ${web.name} answer on ${address}`, async () => {
    const tasks = (await cluster.running(web.name, except)).map((task) => textAt(task, "ID"));
    if (tasks.length !== count) throw new Error(`${tasks.length} run`);
    const answered = await listRespondingTasks(web.port, address, 4 * count);
    const silent = tasks.filter((task) => !answered.has(task));
    if (silent.length > 0) throw new Error(`${silent.join(", ")} did not answer`);
    return tasks;
  });
}

/** Sends `count` requests and returns the ids of the tasks that answered. */
export async function listRespondingTasks(
  port: number,
  address: string,
  count: number,
): Promise<ReadonlySet<string>> {
  const sent = await Promise.all(Array.from({ length: count }, () => send(address, port)));
  return new Set(sent.map(({ taskId }) => taskId).filter((id) => id !== ""));
}

/** Starts load through 127.0.0.1 and every node with a live worker. */
export function loadOn(cluster: LocalCluster, web: Web, perSecond = 20): Load {
  return new Load({
    port: web.port,
    perSecond,
    addresses: () => {
      const living = cluster.nodes().filter((node) => node.pids.worker !== undefined);
      return ["127.0.0.1", ...living.map((node) => node.address)];
    },
  });
}

/** A node on which a wanted task of the service runs. */
export async function nodeWithTask(
  cluster: LocalCluster,
  service: string,
): Promise<LocalClusterNode> {
  const [task] = await cluster.running(service);
  return cluster.node(textAt(task, "NodeID"));
}

export function getPid(task: unknown): number {
  const pid: unknown = Reflect.get(
    Object(Reflect.get(Object(Reflect.get(Object(task), "Status")), "ContainerStatus")),
    "PID",
  );
  expect(pid, `pid of ${textAt(task, "ID")}`)
    .to.be.a("number")
    .above(1);
  return Number(pid);
}

/** Resolves a name at a node's DNS server. A timeout throws, since it is not an empty answer. */
export async function addresses(node: LocalClusterNode, name: string): Promise<readonly string[]> {
  const resolver = new Resolver({ timeout: 3000, tries: 3 });
  resolver.setServers([`${node.address}:${chooseDnsPort()}`]);
  const found = await resolver.resolve4(name).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ETIMEOUT") throw error;
    return [];
  });
  return found.toSorted();
}
