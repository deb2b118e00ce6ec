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
  "manager/log-copies": ["copied-lines", "limits", "retention"],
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
    "limits/resources",
    "mounts/dns-files",
    "mounts/mount-functions",
    "mounts/mount-plan",
    "mounts/subpath-script",
    "mounts/unsafe-mounts",
    "process/find-program",
    "shell-quote",
    "volumes/disk",
    "volumes/locks",
  ],
  "worker/images": ["image-defaults", "lower-layers", "runtime-config", "seccomp", "start-script"],
  "worker/node": [],
  "worker/planes": [
    "bridge/cluster-filter",
    "bridge/members",
    "bridge/overlay-interface",
    "local-routes",
    "loopback/vip-table",
    "rootless/egress-dials",
    "rootless/frame",
    "rootless/frame-links",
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

export function zoneOf(path: string): Zone {
  if (path.endsWith(".test.ts") || path.startsWith("test/")) return "test";
  if (path.startsWith("scripts/")) return "script";
  if (path.startsWith("packages/cli/")) return "cli";
  if (path.startsWith("packages/dashboard/src/page/")) return "page";
  return isInShellFolder(path) || SHELL.some((pattern) => pattern.test(path)) ? "shell" : "core";
}

/** Packages a package may import. Only the replay runs the code of manager and worker. */
export const PACKAGE_IMPORTS: Readonly<Record<string, readonly string[]>> = {
  common: ["common"],
  manager: ["manager", "common"],
  worker: ["worker", "common"],
  replay: ["replay", "manager", "worker", "common"],
  cli: ["cli", "common", "dashboard", "replay"],
  dashboard: ["dashboard"],
};

/**
 * The folders of each package, lowest layer first. A folder may not import a later one. `volumes`
 * has no place here, because it has a file for each layer.
 */
const FOLDERS: Readonly<Record<string, readonly string[]>> = {
  common: words(
    "io model wire host recording gossip relay bundle image api trust compose dockerfile preflight system",
  ),
  manager: words(
    "raft store recording wal log-copies replication trust acme leader withdrawals manager.ts bundles images backups api main.ts",
  ),
  worker: words(
    "limits.ts watchdog upgrade dns logs engine dataplane discovery agent images builder bundles volume-jobs standalone api planes node main.ts",
  ),
  cli: words(
    "api output local server build stack registry import commands library library.ts dashboard replay program.ts main.ts",
  ),
  dashboard: words("protocol.ts calls.ts model experiments page"),
};

function words(text: string): readonly string[] {
  return text.split(" ");
}

/** Whether the import goes from a lower folder of a package to a higher one. */
export function isUpward(from: string, to: string): boolean {
  const [, owner = "", lower = ""] = /^packages\/([^/]+)\/src\/([^/]+)/.exec(from) ?? [];
  const [, , upper = ""] = /^packages\/([^/]+)\/src\/([^/]+)/.exec(to) ?? [];
  const order = FOLDERS[owner] ?? [];
  const place = order.indexOf(lower);
  return packageOf(to) === owner && place >= 0 && order.indexOf(upper) > place;
}

export function packageOf(path: string): string | undefined {
  return /^packages\/([^/]+)\//.exec(path)?.[1];
}
