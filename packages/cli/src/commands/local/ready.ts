/** Prints the message of `skein up` for a ready cluster, with commands that work when pasted. */

import { accessSync, constants, realpathSync } from "node:fs";
import { createServer } from "node:net";
import { delimiter, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { explainEvenManagerCount } from "@skein/common/model/manager-count";
import { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { type ClusterFile, toSocketPath } from "../../local/cluster-file.ts";
import {
  type DashboardReach,
  type DashboardUrls,
  ensureDashboard,
} from "../../local/ensure-dashboard.ts";
import { listIntactManagers, listLostNodes } from "../../local/lost-nodes.ts";
import { listReadyNodes, type Shortfall } from "../../local/nodes-ready.ts";
import { plural, shellQuote } from "../../output/text.ts";
import { callRoute, getServiceName } from "../shared/requests.ts";
import {
  CommandError,
  colours,
  formatClusterFlag,
  type GlobalFlags,
  getSelectedContextName,
  print,
  printJson,
  printNotice,
  printText,
} from "../shared/target.ts";
import { printExposure } from "./exposure.ts";
import { describeShortfall } from "./shortfall.ts";

/** Contains only `skein`, so putting it on the PATH shadows no other command. */
export const SKEIN_BIN_DIRECTORY = fileURLToPath(new URL("../bin", import.meta.url));
const EXAMPLE = fileURLToPath(new URL("../../../examples/hello", import.meta.url));
const PORTS = Array.from({ length: 20 }, (_, at) => 8080 + at);

const LINE_COLUMNS = 80;

export interface ReadyCluster {
  readonly stateDir: string;
  readonly file: ClusterFile;
  readonly shortfall: Shortfall;
  readonly startedAt?: bigint;
}

export interface ReadyFlags extends GlobalFlags, DashboardReach {
  readonly dashboard: boolean;
  readonly advertiseAddr?: string;
}

/** Also starts the dashboard's server if `flags.dashboard` is set. Fails without a leader. */
export async function printClusterReady(
  flags: ReadyFlags,
  { stateDir, file, shortfall, startedAt }: ReadyCluster,
): Promise<void> {
  const problems = await describeShortfall({ stateDir, file }, flags, shortfall);
  if (shortfall.error !== undefined) {
    const down = `skein down${formatClusterFlag(flags)}`;
    const state = `The nodes that have started keep running until ${down}.`;
    const lines = [`Cannot start the cluster: ${shortfall.error}`, ...problems, state];
    throw new CommandError(lines.join("\n"));
  }
  for (const line of problems) printNotice(line);

  const lost = listLostNodes(stateDir, file).map(({ name }) => name);
  const missing = [...new Set([...lost, ...shortfall.failures.map(({ node }) => node)])];
  const dashboard = flags.dashboard ? await ensureDashboard(stateDir, flags) : undefined;
  if (dashboard?.ok === false) printNotice(`The dashboard did not start: ${dashboard.error}`);
  const url = dashboard?.ok === true ? dashboard.value.url : undefined;
  if (flags.json === true)
    return printJson({ ...file, ...(url && { dashboard: url }), ...(missing[0] && { missing }) });
  if (listIntactManagers(stateDir, file).every((name) => missing.includes(name)))
    return print(
      "This machine has no manager. Its workers follow a joined one, so run commands there.",
    );

  const api = new ApiClient([toSocketPath(file.api)]);
  // Without a leader, this fails.
  const rows = await callRoute(api, "GET /nodes", "list the cluster's nodes");
  const nodes = listReadyNodes(rows, file.nodes).filter(({ name }) => !missing.includes(name));
  const count = (role: string): string =>
    plural(nodes.filter((node) => node.role === role).length, role);
  const seconds =
    startedAt === undefined
      ? ""
      : ` in ${(Number(process.hrtime.bigint() - startedAt) / 1e9).toFixed(1)} s`;
  const state =
    missing.length === 0
      ? colours.green("Ready")
      : colours.yellow(`Running without ${missing.join(", ")}`);
  print(`${state}: ${count("manager")} and ${count("worker")}${seconds}.`);
  const all = rows.filter(({ Spec }) => Spec.Role === "manager").length;
  const even = startedAt === undefined ? undefined : explainEvenManagerCount(all);
  if (even !== undefined) print(colours.yellow(even));
  const joined = rows.filter(({ ID }) => !file.nodes.some(({ id }) => id === ID));
  const ready = joined.filter(({ Status }) => Status.State === "ready").length;
  if (joined.length > 0) print(`Joined machines: ${ready} of ${joined.length} ready.`);
  if (dashboard?.ok === true) printDashboard(dashboard.value, flags);
  await printExposure(api, { stateDir, file }, flags);
  await printNextSteps({ ...file, nodes }, flags);
}

/** `file` has only the nodes that are ready. */
async function printNextSteps(file: ClusterFile, flags: ReadyFlags): Promise<void> {
  const context = getSelectedContextName({});
  if (context !== undefined) {
    print(colours.yellow(`Commands go to context ${context} until you run the eval line below.`));
  }
  print("");
  if (needsEnvironment(file)) {
    const skein = shellQuote(pathFrom(join(SKEIN_BIN_DIRECTORY, "skein")));
    const line = `  eval "$(${skein} env${formatClusterFlag(flags)})"`;
    const why = "   # skein and docker in this shell";
    const isWide = line.length + why.length > (process.stdout.columns || LINE_COLUMNS);
    print(`${line}${isWide ? "" : colours.dim(why)}`);
  }
  for (const line of await nextCommands(file)) print(`  ${line}`);
  printText("\nTo run a project of your own, in its directory: skein run .\n");
}

function printDashboard(
  { url, forwardedUrls = [] }: DashboardUrls,
  { listen = "127.0.0.1" }: DashboardReach,
): void {
  print(`Dashboard: ${url}`);
  for (const link of forwardedUrls) print(`Through your forwarded port: ${link}`);
  if (!listen.startsWith("127.")) print(`The dashboard listens on ${listen}, without TLS.`);
}

/** Suggests up to five commands, based on running services, free ports and installed tools. */
async function nextCommands(file: ClusterFile): Promise<readonly string[]> {
  const list = await tryCallRoute(new ApiClient([toSocketPath(file.api)]), "GET /services");
  const services = list.ok ? list.value.map(getServiceName) : [];
  const port = await freePort();
  // A bundle also reaches the machines that join later.
  const program = `--bundle ${shellQuote(pathFrom(EXAMPLE) || ".")} -- node server.js`;
  const first = services.includes("web")
    ? ["skein service ls"]
    : [
        `skein run --name web --replicas 3 -p ${port}:3000 ${program}`,
        `curl http://127.0.0.1:${port}/`,
      ];
  const managers = file.nodes.filter((node) => node.role === "manager").length;
  const victim =
    managers >= 3 ? "leader" : file.nodes.findLast((node) => node.role === "worker")?.name;
  const kill = victim === undefined ? [] : [`skein kill ${victim}`];
  const last = findOnPath("docker") === undefined ? "skein node ls" : "docker node ls";
  return [...first, "skein status", ...kill, last];
}

function needsEnvironment(file: ClusterFile): boolean {
  const skein = findOnPath("skein");
  const ours = skein !== undefined && sameFile(skein, join(SKEIN_BIN_DIRECTORY, "skein"));
  const { SKEIN_HOST, DOCKER_HOST } = process.env;
  return !ours || SKEIN_HOST !== file.api || DOCKER_HOST !== file.api;
}

/** A relative path if the file is below the working directory, else the absolute one. */
function pathFrom(file: string): string {
  const path = relative(process.cwd(), file);
  return path.startsWith("..") ? file : path;
}

export function findOnPath(program: string): string | undefined {
  const directories = (process.env["PATH"] ?? "").split(delimiter).filter((entry) => entry !== "");
  return directories
    .map((directory) => join(directory, program))
    .find((path) => {
      try {
        accessSync(path, constants.X_OK);
        return true;
      } catch {
        return false;
      }
    });
}

function sameFile(a: string, b: string): boolean {
  try {
    return realpathSync(a) === realpathSync(b);
  } catch {
    return false;
  }
}

async function freePort(): Promise<number> {
  for (const port of PORTS) {
    const free = await new Promise<boolean>((resolve) => {
      const server = createServer();
      server.once("error", () => resolve(false));
      server.listen({ host: "127.0.0.1", port }, () => server.close(() => resolve(true)));
    });
    if (free) return port;
  }
  return PORTS[0] ?? 8080;
}
