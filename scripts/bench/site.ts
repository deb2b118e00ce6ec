/** One or two servers with 1 GiB each, which run a site's apps behind Skein or behind nginx. */
import { execFile } from "node:child_process";
import { chmodSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { textAt } from "@skein/cli/api/json-path";
import { BridgedHosts } from "../../test/hosts/network.ts";
import { NOBODY } from "../../test/kernel/rootless.ts";
import { asUser } from "../../test/support/machine.ts";
import { until } from "../../test/support/wait.ts";
import { CLI_PATH, SKEIN_ROOT } from "./engines.ts";
import { BenchMachine } from "./machine.ts";
import { callDockerApi } from "./orchestrator.ts";
import { requestSite } from "./site-neighbor.ts";
import {
  buildDatabaseCommand,
  buildShopCommand,
  configureNginx,
  formatSiteDomain,
  GALLERY_COMMAND,
  SITE_PORTS,
  type SiteApp,
  writeSiteCertificate,
} from "./site-programs.ts";

const exec = promisify(execFile);
const MEMORY_BYTES = 2 ** 30;
/** Without it, one server could use up the `tcp_mem` that all of them share. */
const SOCKET_BYTES = 2 ** 29;
const START_MS_MAX = 90_000;
/** Only an installed node runs its proxy as a process. The loop stands in for systemd. */
const INSTALL = `export HOME="$2"
  "$0" "$1" install --prefix "$2" --state-dir "$2/state" --no-service -- --name "$3" || exit
  while :; do sh "$2/lib/skein/run"; sleep 1; done`;
/** Tasks are this far above the node under Skein's systemd unit. */
const TASK_OOM_SCORE = 900;

export type SitePlacement = "same node" | "another node";

export interface SitePlan {
  readonly proxy: "Skein" | "nginx";
  /** Where the apps run, seen from the server at which clients enter. */
  readonly placement: SitePlacement;
  /** Another build of Skein. */
  readonly root?: string;
}

export interface Site extends SitePlan {
  readonly hosts: BridgedHosts;
  /** Clients enter here. It also runs the database. */
  readonly front: BenchMachine;
  /** Runs the gallery and the shop. It may be `front`. */
  readonly back: BenchMachine;
  readonly machines: readonly BenchMachine[];
}

/** Creates the servers, on which nothing runs yet, and removes them after `use`. */
export async function withSites(
  plans: readonly SitePlan[],
  use: (sites: readonly Site[]) => Promise<void>,
): Promise<void> {
  const hosts = new BridgedHosts(2 * plans.length);
  const sites = plans.map((plan, at): Site => {
    const front = new BenchMachine(hosts, 2 * at + 1);
    const back = plan.placement === "same node" ? front : new BenchMachine(hosts, 2 * at + 2);
    return { ...plan, hosts, front, back, machines: [...new Set([front, back])] };
  });
  const machines = sites.flatMap((site) => site.machines);

  try {
    await hosts.make();
    for (const machine of machines) machine.limitMemory(MEMORY_BYTES, SOCKET_BYTES);
    await use(sites);
  } finally {
    await Promise.all(machines.map((machine) => machine.remove()));
    await hosts.remove();
  }
}

/** Resolves when the apps and the database answer. */
export async function startSite(site: Site): Promise<void> {
  const { address, directory } = site.front;
  const pemFile = writeSiteCertificate(directory);
  if (site.proxy === "nginx") {
    startNginx(site, pemFile);
  } else {
    await startCluster(site);
    await createServices(site, pemFile);
  }

  await until(START_MS_MAX, `the apps answer behind ${site.proxy}`, () =>
    Promise.all([requestSite(address, "gallery", "/"), requestSite(address, "shop", "/query")]),
  );
}

function startNginx({ front, back, machines }: Site, pemFile: string): void {
  const configuration = join(front.directory, "nginx.conf");
  writeFileSync(configuration, configureNginx(front.directory, back.address, pemFile));
  const programs = [
    { on: front, argv: ["nginx", "-e", "stderr", "-c", configuration] },
    { on: front, argv: [...asUser(NOBODY, tmpdir()), ...buildDatabaseCommand(tmpdir())] },
    { on: back, argv: GALLERY_COMMAND },
    { on: back, argv: buildShopCommand(front.address) },
  ];

  const quote = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;
  for (const machine of machines) {
    const own = programs.filter(({ on }) => on === machine);
    const commands = own.map(({ argv }) => argv.map(quote).join(" "));
    machine.run(["sh", "-c", [...commands, "wait"].join(" & ")]);
  }
}

async function startCluster({ front, back, machines, root = SKEIN_ROOT }: Site): Promise<void> {
  const install = ["sh", "-c", INSTALL, process.execPath, join(root, CLI_PATH)];
  await Promise.all(
    machines.map((machine) => {
      chmodSync(machine.directory, 0o755);
      const server = machine.run([...install, machine.directory, `node-${machine.at}`]);
      return server.waitUntil(() => callDockerApi(findSocket(machine), "GET /_ping"));
    }),
  );

  const manager = findSocket(front);
  await callDockerApi(manager, "POST /swarm/init", { AdvertiseAddr: front.address });
  const swarm = await until(START_MS_MAX, "a leader", () => callDockerApi(manager, "GET /swarm"));
  if (back === front) return;

  await callDockerApi(findSocket(back), "POST /swarm/join", {
    AdvertiseAddr: back.address,
    RemoteAddrs: [`${front.address}:2377`],
    JoinToken: textAt(swarm, "JoinTokens", "Worker"),
  });
}

async function createServices(site: Site, pemFile: string): Promise<void> {
  const { front, back, root = SKEIN_ROOT } = site;
  const env = { ...process.env, SKEIN_HOST: `unix://${findSocket(front)}` };
  const skein = (...args: readonly string[]): Promise<unknown> =>
    exec(process.execPath, [join(root, CLI_PATH), ...args], { env });
  const create = (name: string, on: BenchMachine, rest: readonly string[]): Promise<unknown> =>
    skein(
      ...`service create --detach --name ${name} --network site --own-network`.split(" "),
      ...["--workdir=/", `--user=${NOBODY}`, `--oom-score-adj=${TASK_OOM_SCORE}`],
      ...[`--constraint=node.hostname==node-${on.at}`, ...rest],
    );
  const publish = (app: SiteApp): readonly string[] => [
    `--label=skein.domain=${formatSiteDomain(app)}:${SITE_PORTS[app]}`,
    "--label=skein.tls=site",
  ];

  await skein("network", "create", "site");
  await skein("secret", "create", "site", pemFile);
  await create("db", front, ["host", ...buildDatabaseCommand(tmpdir())]);
  await create("gallery", back, [...publish("gallery"), "host", ...GALLERY_COMMAND]);
  await create("shop", back, [...publish("shop"), "host", ...buildShopCommand("db")]);
}

function findSocket({ directory }: BenchMachine): string {
  return join(directory, "state/skein.sock");
}
