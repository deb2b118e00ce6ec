/** `skein dashboard`: a page that shows the cluster while it lives, fails and recovers. */
import type { Command } from "commander";
import { textAt } from "../api/json-path.ts";
import { formatExamples } from "../commands/shared/command.ts";
import { parseCountFlag } from "../commands/shared/flag-parsers.ts";
import { callApi, connectApi } from "../commands/shared/requests.ts";
import type { GlobalFlags } from "../commands/shared/target.ts";
import {
  colours,
  findLocalCluster,
  getSelectedContextName,
  orFail,
  print,
  printJson,
} from "../commands/shared/target.ts";
import {
  type DashboardLinks,
  findRunningDashboard,
  isDashboardProcess,
  reportDashboardStart,
  startDashboard,
} from "../local/dashboard-process.ts";
import { addLearnCommand } from "./learn.ts";
import { serveDashboard } from "./serve.ts";
import { toWatchedCluster } from "./watched-cluster.ts";

/** How often the server checks whether its local cluster was deleted. */
const ORPHAN_CHECK_MS = 10_000;

type DashboardFlags = GlobalFlags & { readonly port?: number };

const WHAT = "start the dashboard";

export function addDashboardCommand(program: Command): void {
  program
    .command("dashboard")
    .description("Start the web dashboard and print its URL")
    .option("--port <port>", "Port on 127.0.0.1 (default: the first free port)", parseCountFlag)
    .addHelpText(
      "after",
      formatExamples("skein dashboard", "skein --host tcp://10.0.0.1:2376 dashboard"),
    )
    .action((_flags: unknown, command: Command) =>
      runDashboard(command.optsWithGlobals<DashboardFlags>()),
    );
  addLearnCommand(program);
}

async function runDashboard(flags: DashboardFlags): Promise<void> {
  const local = findLocalCluster(flags);
  if (local === undefined) return serveRemote(flags);
  const { stateDir, file } = local;
  if (!isDashboardProcess()) {
    return printLinks(flags, orFail(await startDashboard(stateDir, flags.port), WHAT));
  }
  const options = { port: flags.port, index: file.index };
  const served = await serveDashboard(toWatchedCluster(stateDir, file), options);
  reportDashboardStart(stateDir, served);
  if (!served.ok) return;
  // The server outlives all nodes. It exits once the state directory no longer records its pid.
  setInterval(() => {
    if (findRunningDashboard(stateDir)?.pid !== process.pid) process.exit();
  }, ORPHAN_CHECK_MS);
}

/** Serves a remote cluster until Ctrl-C. The client certificate stays in this process. */
async function serveRemote(flags: DashboardFlags): Promise<void> {
  const api = await connectApi(flags, WHAT);
  const status = await callApi(api, { method: "GET", path: "/skein/v1/status" }, WHAT);
  const name = getSelectedContextName(flags) ?? textAt(status, "cluster", "name");
  const cluster = { name, endpoints: () => api.endpoints };
  const links = orFail(await serveDashboard(cluster, { port: flags.port, index: 0 }), WHAT);
  // A read-only certificate may not list secrets. Its page should offer no changes.
  const secrets = await api.call({
    method: "GET",
    path: "/secrets",
    once: true,
  });
  const isReadOnly = !secrets.ok && secrets.error.status === 403;
  printLinks(flags, isReadOnly ? { ...links, url: links.lookUrl } : links);
  if (flags.json !== true)
    print(colours.dim("Press Ctrl-C to stop the dashboard. The cluster keeps running."));
}

function printLinks(flags: GlobalFlags, links: DashboardLinks): void {
  const { url, lookUrl } = links;
  if (flags.json === true) return printJson({ url, lookUrl });
  if (url !== lookUrl) print(url);
  print(`${lookUrl}  ${colours.dim("(read-only)")}`);
}
