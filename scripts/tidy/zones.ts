/** Maps a file's path to the rules that apply. Paths are relative to the root, with slashes. */

/** `page` is code that runs in a browser. It may use the clock, but nothing of Node.js. */
export type Zone = "core" | "shell" | "page" | "cli" | "script" | "test";

const SHELL = [
  /^packages\/common\/src\/system\//,
  /^packages\/[^/]+\/src\/(.+\/)?shell\//,
  /^packages\/(manager|worker)\/src\/main\.ts$/,
];

/**
 * Folders that are nearly all I/O, and so have no `shell/` level. Each lists its pure files, which
 * are checked as core. `kernel/*` means every file of that folder.
 */
const SHELL_FOLDERS: Readonly<Record<string, readonly string[]>> = {
  "manager/bundles": ["archive-diff", "fetch-tree"],
  "manager/images": [],
  "manager/log-copies": ["copied-lines", "limits", "retention", "service-ids"],
  "manager/trust": ["deny-list", "known-root", "peer-standing", "verify-token"],
  "worker/api": [],
  "worker/builder": ["copy-plan", "run-plan", "stage-order"],
  "worker/bundles": [],
  "worker/engine": [
    "container/exec-loop",
    "container/passwd",
    "container/start-failure",
    "container/terminal-guard",
    "engine",
    "guard/watchdog",
    "limits/process-budget",
    "limits/resources",
    "mounts/dns-files",
    "mounts/fill-script",
    "mounts/mount-functions",
    "mounts/mount-plan",
    "mounts/subpath-script",
    "process/find-program",
    "shell-quote",
    "volumes/disk",
    "volumes/locks",
    "volumes/retention",
  ],
  "worker/images": ["image-defaults", "lower-layers", "runtime-config", "seccomp", "start-script"],
  "worker/node": ["replica-reports"],
  "worker/node-probe": [],
  "worker/planes": [
    "bridge/cluster-filter",
    "bridge/members",
    "bridge/overlay-interface",
    "links/service-addresses",
    "local-routes",
    "loopback/direct-routes",
    "loopback/node-addresses",
    "loopback/vip-table",
    "rootless/egress-dials",
    "rootless/flow-queue",
    "rootless/frame",
    "rootless/frame-links",
    "rootless/frame-sender",
    "rootless/packet",
    "kernel/*",
  ],
  "worker/standalone": [
    "attachment-client",
    "bridge-ipv6",
    "bridge-network",
    "links",
    "restart-policy",
  ],
  "worker/upgrade": [],
  "worker/volume-jobs": ["standby/rules"],
};

function isInShellFolder(path: string): boolean {
  const [, owner, folder, name = ""] =
    /^packages\/([^/]+)\/src\/([^/]+)\/(.+)\.ts$/.exec(path) ?? [];
  const pure = SHELL_FOLDERS[`${owner}/${folder}`];
  return pure !== undefined && !pure.includes(name) && !pure.includes(name.replace(/[^/]+$/, "*"));
}

/** In a package, a fixture is `NAME.testing.ts`, `testing.ts`, or a file in `testing/`. */
export function isTestCode(path: string): boolean {
  return /^test\/|\.test\.ts$|[./]testing(\.ts$|\/)/.test(path);
}

/** These fixtures must give the same result from the same seed, so they are checked as core. */
const PURE_FIXTURES = /\/raft\/src\/testing\/|\/src\/(store\/.*testing|agent\/testing)\.ts$/;

export function zoneOf(path: string): Zone {
  if (isTestCode(path) && !PURE_FIXTURES.test(path)) return "test";
  if (path.startsWith("scripts/")) return "script";
  if (path.startsWith("packages/cli/")) return "cli";
  if (path.startsWith("packages/dashboard/src/page/")) return "page";
  return isInShellFolder(path) || SHELL.some((pattern) => pattern.test(path)) ? "shell" : "core";
}

/** Packages a package may import. Only the replay runs the code of manager and worker. */
export const PACKAGE_IMPORTS: Readonly<Record<string, readonly string[]>> = {
  common: ["common"],
  raft: ["raft", "common"],
  gossip: ["gossip", "common"],
  compose: ["compose", "common"],
  manager: ["manager", "raft", "gossip", "compose", "common"],
  worker: ["worker", "gossip", "common"],
  replay: ["replay", "raft", "gossip", "manager", "worker", "common"],
  cli: ["cli", "compose", "common", "dashboard", "replay"],
  dashboard: ["dashboard"],
};

/**
 * The top-level folders and files of each package, lowest layer first. None may import a later one.
 * `*.ts` stands for the files that are not named.
 */
export const FOLDERS: Readonly<Record<string, readonly string[]>> = {
  common: words(
    "*.ts io model wire host recording relay bundle image api trust dockerfile preflight system",
  ),
  raft: words("*.ts testing wal"),
  gossip: words("*.ts"),
  compose: words("*.ts"),
  manager: words(
    "limits.ts store recording log-copies replication trust acme leader withdrawals manager.ts bundles images backups api main.ts",
  ),
  worker: words(
    "limits.ts pools watchdog upgrade dns logs engine shortages dataplane discovery agent eviction images builder bundles volume-jobs standalone api planes node-probe node main.ts",
  ),
  cli: words(
    "limits.ts read-text.ts api output local server build stack registry import losses attempts commands library library.ts dashboard replay root-command.ts command-modules.ts program.ts run-program.ts list-main.ts main.ts",
  ),
  replay: words("*.ts"),
  dashboard: words(
    "details.ts experiment.ts incident.ts protocol.ts calls.ts model experiments page",
  ),
};

function words(text: string): readonly string[] {
  return text.split(" ");
}

/** Whether the import goes from a lower folder of a package to a higher one. */
export function isUpward(from: string, to: string): boolean {
  const [lower, upper] = [findLayer(from), findLayer(to)];
  if (lower === undefined || upper === undefined) return false;
  return packageOf(from) === packageOf(to) && upper > lower;
}

/** The path's position among the layers of its package. */
export function findLayer(path: string, folders = FOLDERS): number | undefined {
  const [, owner = "", name = ""] = /^packages\/([^/]+)\/src\/([^/]+)/.exec(path) ?? [];
  const order = folders[owner] ?? [];
  const layer = order.indexOf(name.endsWith(".ts") && !order.includes(name) ? "*.ts" : name);
  return layer < 0 ? undefined : layer;
}

export function packageOf(path: string): string | undefined {
  return /^packages\/([^/]+)\//.exec(path)?.[1];
}
