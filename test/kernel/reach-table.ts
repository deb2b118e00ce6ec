/** Who can reach whom. The security page shows this table, and reach.test.ts checks every cell. */

export type Plane = "loopback" | "rootless" | "kernel";

export const SOURCES = {
  outside: "A host outside",
  neighbour: "A neighbour with a route",
  node: "The node",
  same: "A task on the same network",
  other: "A task on another network",
  internal: "A task on an internal network",
  standalone: "A standalone container",
  build: "A build step",
} as const;
export type Source = keyof typeof SOURCES;

/** `kernel`: only on that plane. `no root`: only where Skein does not run as root. */
type Cell = "yes" | "no" | "kernel" | "no root";
type Row = readonly [string, Cell, Cell, Cell, Cell, Cell, Cell, Cell, Cell];

/** The cells are in the order of `SOURCES`. */
// biome-ignore format: a table
export const TARGETS = {
  published: ["A published port", "yes", "yes", "yes", "yes", "yes", "no", "yes", "yes"],
  private: ["A port that is published on `127.0.0.1`",
    "no", "no", "yes", "no", "no", "no", "no", "no"],
  localTask: ["Another port of a task on this node",
    "no", "no", "kernel", "yes", "no", "no", "no", "no"],
  remoteTask: ["Another port of a task on another node",
    "no", "no", "no", "yes", "no", "no", "no", "no"],
  container: ["Another port of a standalone container",
    "no", "no", "no", "no", "no", "no", "yes", "no"],
  dns: ["DNS at the node's address", "no", "no", "yes", "yes", "yes", "no", "yes", "yes"],
  open: ["A program of the node", "yes", "yes", "yes", "yes", "yes", "no", "yes", "yes"],
  closed: ["The same, behind the node's firewall",
    "no", "no", "yes", "no root", "no root", "no", "no root", "no root"],
  loopback: ["The same, on `127.0.0.1`", "no", "no", "yes", "no", "no", "no", "no", "no"],
  behind: ["A host on the node's other network",
    "no", "no", "yes", "yes", "yes", "no", "yes", "yes"],
  outside: ["A host outside", "yes", "yes", "yes", "yes", "yes", "no", "yes", "yes"],
} as const satisfies Record<string, Row>;
export type Target = keyof typeof TARGETS;

/** The tests run the rootless plane as an ordinary user, and the others as root. */
export function isReachable(source: Source, target: Target, plane: Plane): boolean {
  const cell = TARGETS[target][1 + Object.keys(SOURCES).indexOf(source)];
  if (cell === "kernel") return plane === "kernel";
  return cell === "no root" ? plane === "rootless" : cell === "yes";
}

export function formatReachTable(): string {
  const head = ["To", ...Object.values(SOURCES)];
  const rows = Object.values(TARGETS).map((row) => `| ${row.join(" | ")} |`);
  return [`| ${head.join(" | ")} |`, `|${"---|".repeat(head.length)}`, ...rows].join("\n");
}
