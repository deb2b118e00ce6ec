/** Tries each restriction and way of restriction-table.ts at a replica's own address. */
import { chmodSync, cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fetchLocalReplicas } from "@skein/cli/local/replica-addresses";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { LocalCluster } from "../support/local-cluster.ts";
import { taskDirectory } from "../support/task-directory.ts";
import { createSelfSigned } from "../support/tls.ts";
import { until } from "../support/wait.ts";
import { DEADLINE_MS, Probe } from "./reach-cluster.ts";
import { buildRequest, FIRST_PORTS, listServices, USERS } from "./restriction-check.ts";
import { PASSWORD_SECRET, RESTRICTIONS, reachesApp, WAYS } from "./restriction-table.ts";

const SITE = { office: "127.0.0.9", firstNode: "127.0.0.20", nodes: "127.0.0.12/30" };
const SOURCES = [
  ["office", SITE.office],
  ["balancer", "127.0.0.13"],
  ["stranger", "127.0.0.1"],
] as const;

describe("a replica's own address", () => {
  let cluster: LocalCluster | undefined;
  let directory: string | undefined;
  let probe: Probe | undefined;

  before(function () {
    // Only root's tests have a network namespace, in which these ports are free.
    needRoot(this);
  });
  after(async () => {
    probe?.close();
    await cluster?.down();
    if (directory !== undefined) rmSync(directory, { recursive: true });
  });

  it("admits the same clients as the published port, and leads each to that replica", async () => {
    directory = taskDirectory("replica-restrictions");
    cluster = new LocalCluster("restrictions");
    probe = new Probe(["env"]);
    const readLog = await startServices(cluster, directory);
    const cells = await listCells(cluster);
    const isServed = ({ path }: { path: string }): boolean => readLog(2).includes(`${path}\n`);

    for (const cell of cells.filter(({ isExpected }) => isExpected)) {
      const visit = async () => probe?.call("visit", cell.request).then(() => isServed(cell));
      await until(DEADLINE_MS, cell.name, visit);
    }
    const refused = cells.filter(({ isExpected }) => !isExpected);
    for (const { request } of refused) await probe.call("visit", request);

    expect(refused.filter(isServed).map(({ name }) => name)).to.deep.equal([]);
    expect(readLog(1)).to.equal("");
  });
});

/** Returns a function that reads the paths which the replicas in one slot have served. */
async function startServices(cluster: LocalCluster, directory: string) {
  const post = async (path: string, body: object): Promise<void> => {
    expect((await cluster.request(`POST ${path}`, { body })).status, path).to.equal(201);
  };
  const log = join(directory, "served");
  for (const path of [`${log}.1`, `${log}.2`]) {
    writeFileSync(path, "");
    chmodSync(path, 0o666);
  }
  const app = join(directory, "app.cjs");
  cpSync(new URL("./restriction-app.cjs", import.meta.url), app);

  await cluster.up(1, 2);
  const secrets = { [PASSWORD_SECRET]: USERS, pem: (await createSelfSigned("a")).pem };
  for (const [Name, text] of Object.entries(secrets))
    await post("/secrets/create", { Name, Data: btoa(text) });
  const ports = Object.keys(RESTRICTIONS).map((_, at) => FIRST_PORTS.proxy + at);
  const flags = [`--trusted-proxies=${SITE.nodes}`, `--proxy-protocol=${ports.join()}`];
  await cluster.skein("swarm", "update", ...flags);

  const Command = ["sh", "-c", 'exec "$0" "$1" "$2.$SKEIN_TASK_SLOT"', process.execPath, app, log];
  for (const spec of listServices(SITE, { ContainerSpec: { Image: "host", Command } }))
    await post("/services/create", { ...spec, Mode: { Replicated: { Replicas: 2 } } });
  return (slot: number): string => readFileSync(`${log}.${slot}`, "utf8");
}

async function listCells({ stateDir }: LocalCluster) {
  const replicas = await until(DEADLINE_MS, "every replica has its address", async () => {
    const all = await fetchLocalReplicas(stateDir);
    return all.length === 4 * Object.keys(RESTRICTIONS).length && all;
  });
  const addresses = replicas.flatMap(({ name, addresses }) =>
    name.endsWith(".2") ? addresses : [],
  );

  const combinations = Object.entries(RESTRICTIONS).flatMap((restriction, at) =>
    Object.entries(WAYS).flatMap((way) =>
      SOURCES.map((source) => ({ restriction, way, source, at })),
    ),
  );
  return combinations.map((combination, number) => {
    const [title, restriction] = combination.restriction;
    const [by, way] = combination.way;
    const [client, localAddress] = combination.source;
    const path = `${way.kind === "open" ? "/shop" : "/admin"}/${number}`;
    const port = FIRST_PORTS[way.port ?? "plain"] + combination.at;
    const host = addresses.find((each) => each.publishedPort === port)?.address.split(":")[0];
    return {
      name: `${title}: ${by} from the ${client}`,
      path,
      isExpected: reachesApp(restriction, way, client),
      request: {
        to: { host, port, localAddress },
        ...buildRequest(way, client, path, SITE.office),
      },
    };
  });
}
