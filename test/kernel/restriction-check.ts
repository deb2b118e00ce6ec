/** Tries each cell of restriction-table.ts on a cluster, and asks the apps what they served. */
import { chmodSync, cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Labels } from "@skein/common/model/labels/row";
import { expect } from "chai";
import { taskDirectory } from "../support/task-directory.ts";
import { createSelfSigned } from "../support/tls.ts";
import { until } from "../support/wait.ts";
import { DEADLINE_MS, HOSTS, Probe, type ReachCluster } from "./reach-cluster.ts";
import {
  AROUND_CONTAINERS,
  type Client,
  PASSWORD_SECRET,
  RESTRICTIONS,
  reachesApp,
  type Site,
  WAYS,
  type Way,
} from "./restriction-table.ts";

export const USERS = "ann:$2y$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW";
const LOGIN = { authorization: `Basic ${btoa("ann:secret")}` };
/** Each restriction has the ports that follow these. */
export const FIRST_PORTS = { plain: 8100, proxy: 8200, tls: 8300 };
/** Skein or the app ends every connection. This only bounds a visit that hangs. */
const VISIT_MS_MAX = 20_000;

interface Source {
  readonly probe: Probe;
  /** What it is at the first node, and at the second. */
  readonly clients: readonly [Client, Client];
  readonly localAddress?: string;
}

interface Cell {
  readonly name: string;
  readonly source: Source;
  /** No other cell asks for it. */
  readonly path: string;
  readonly isExpected: boolean;
  readonly request: object;
}

/** Waits until each admitted client has reached its app. Returns the others that have, too. */
export async function findWaysAround(cluster: ReachCluster): Promise<readonly string[]> {
  const { hosts } = cluster;
  const [office, firstNode] = [hosts.address(254), hosts.address(HOSTS.first)];
  const site = { office, firstNode, nodes: `${hosts.address(0)}/30` };
  const directory = taskDirectory("restrictions");
  const log = join(directory, "served");
  // Each service runs as another user.
  writeFileSync(log, "");
  chmodSync(log, 0o666);
  const isServed = ({ path }: Cell): boolean => readFileSync(log, "utf8").includes(`${path}\n`);
  const own = new Probe(["env"]);
  const services: string[] = [];
  try {
    await prepareCluster(cluster, site);
    const app = join(directory, "app.cjs");
    cpSync(new URL("./restriction-app.cjs", import.meta.url), app);
    for (const body of listServices(site, buildTemplate([process.execPath, app, log]))) {
      await post(cluster, "/services/create", body);
      services.push(body.Name);
    }

    const cells = listCells(cluster, site, listSources(cluster, own));
    const admitted = cells.filter(({ isExpected }) => isExpected);
    await runBySource(admitted, (cell) =>
      until(DEADLINE_MS, cell.name, () => visit(cell).then(() => isServed(cell))),
    );

    // Only now is it certain that every port serves, and that the balancer is trusted.
    const refused = cells.filter(({ isExpected }) => !isExpected);
    await runBySource(refused, visit);
    return refused.filter(isServed).map(({ name }) => name);
  } finally {
    own.close();
    for (const name of services) await cluster.machines[0].request(`DELETE /services/${name}`);
    rmSync(directory, { recursive: true });
  }
}

/** The trusted ranges contain the balancer, but also the nodes and the containers. */
async function prepareCluster(cluster: ReachCluster, { nodes }: Site): Promise<void> {
  const secrets = { [PASSWORD_SECRET]: USERS, pem: (await createSelfSigned("a")).pem };
  for (const [Name, text] of Object.entries(secrets)) {
    await post(cluster, "/secrets/create", { Name, Data: btoa(text) });
  }
  const ports = Object.keys(RESTRICTIONS).map((_, at) => FIRST_PORTS.proxy + at);
  const flags = `--trusted-proxies ${nodes},${AROUND_CONTAINERS} --proxy-protocol ${ports.join()}`;
  const { code, text } = await cluster.machines[0].skein("swarm", "update", ...flags.split(" "));
  expect(code, text).to.equal(0);
}

/** The apps run on the second node, so what enters at the first is served at another. */
function buildTemplate(Command: readonly string[]): object {
  return {
    ContainerSpec: { Image: "host", Command, Labels: { "skein.network": "own" } },
    Placement: { Constraints: ["node.hostname==host-2"] },
  };
}

/** Each restriction has a plain service and one with TLS. */
export function listServices(site: Site, TaskTemplate: object) {
  return Object.values(RESTRICTIONS).flatMap(({ labels }, at) => {
    const build = (name: string, more: Labels, firstPorts: readonly number[]) => {
      const Ports = firstPorts.map((first) => ({ TargetPort: 3000, PublishedPort: first + at }));
      const Labels = { ...labels(site), ...more };
      return { Name: `${name}${at}`, Labels, TaskTemplate, EndpointSpec: { Ports } };
    };
    return [
      build("plain", {}, [FIRST_PORTS.plain, FIRST_PORTS.proxy]),
      build("secure", { "skein.tls": "pem" }, [FIRST_PORTS.tls]),
    ];
  });
}

function listSources(cluster: ReachCluster, office: Probe): Readonly<Record<string, Source>> {
  const clients = ["own container", "other node's container"] as const;
  const task = { probe: cluster.probe("same"), clients };
  return {
    "the office": { probe: office, clients: ["office", "office"] },
    "the balancer": { probe: cluster.probe("neighbour"), clients: ["balancer", "balancer"] },
    "a stranger": { probe: cluster.probe("outside"), clients: ["stranger", "stranger"] },
    "a task": task,
    "a task's overlay address": { ...task, localAddress: cluster.address("same") },
    "a standalone container": { probe: cluster.probe("standalone"), clients },
  };
}

function listCells(
  { machines }: ReachCluster,
  { office }: Site,
  sources: Readonly<Record<string, Source>>,
): readonly Cell[] {
  const entries = Object.entries(sources).flatMap(([from, source]) =>
    source.clients.map((client, at) => ({ from, source, client, node: machines[at] })),
  );
  const cells: Cell[] = [];
  for (const [at, [title, restriction]] of Object.entries(RESTRICTIONS).entries()) {
    for (const [by, way] of Object.entries(WAYS)) {
      for (const { from, source, client, node } of entries) {
        const path = `${way.kind === "open" ? "/shop" : "/admin"}/${cells.length}`;
        const port = FIRST_PORTS[way.port ?? "plain"] + at;
        const to = { host: node?.address, port, localAddress: source.localAddress };
        cells.push({
          name: `${title}: ${by} from ${from} at ${node?.name}`,
          source,
          path,
          isExpected: reachesApp(restriction, way, client),
          request: { to, ...buildRequest(way, client, path, office) },
        });
      }
    }
  }
  return cells;
}

export function buildRequest(way: Way, client: Client, path: string, office: string): object {
  const knowsPassword = client === "office" || client === "balancer";
  const headers = { "x-forwarded-for": office, ...(knowsPassword && LOGIN) };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  const sent = way.send({ path, headers, lines: lines.join(""), office });
  return { isTls: way.port === "tls", timeoutMs: VISIT_MS_MAX, ...sent };
}

function visit({ source, request }: Cell): Promise<void> {
  return source.probe.call("visit", request);
}

/** Each source takes one cell at a time. A node under more load would shed requests. */
async function runBySource(cells: readonly Cell[], run: (cell: Cell) => Promise<unknown>) {
  const sources = new Set(cells.map(({ source }) => source));
  const runFrom = async (source: Source): Promise<void> => {
    for (const cell of cells) if (cell.source === source) await run(cell);
  };
  await Promise.all([...sources].map(runFrom));
}

async function post(cluster: ReachCluster, path: string, body: object): Promise<void> {
  const response = await cluster.machines[0].request(`POST ${path}`, { body });
  expect(response.status, `${path}: ${response.message}`).to.equal(201);
}
