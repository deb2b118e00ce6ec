/** Each screen has an address of its own, which can be sent to others. */

const PLAIN = ["cluster", "services", "nodes", "alerts", "raft", "gossip", "traffic"] as const;
const NAMED = ["learn", "stack", "service", "task", "node", "resources", "traffic"] as const;
const TABS = ["logs", "versions", "terminal"] as const;

export interface NamedRoute {
  readonly screen: (typeof NAMED)[number];
  readonly name: string;
  /** Absent for the overview. */
  readonly tab?: (typeof TABS)[number];
  /** Limits a service's log to the task with this id. */
  readonly task?: string;
}

export type DashboardRoute = { readonly screen: (typeof PLAIN)[number] } | NamedRoute;

export function parseRoute(path: string): DashboardRoute {
  const [first, name = "", third, task = ""] = path.split("/").slice(1).map(decodeSegment);
  const screen = NAMED.find((known) => known === first);
  if (screen === undefined || name === "") {
    return { screen: PLAIN.find((known) => known === first) ?? "cluster" };
  }
  const tab = TABS.find((known) => known === third);
  return { screen, name, ...(tab && { tab }), ...(tab === "logs" && task !== "" && { task }) };
}

export function formatRoute(route: DashboardRoute): string {
  if (!("name" in route)) return route.screen === "cluster" ? "/" : `/${route.screen}`;
  const parts = [route.screen, route.name, route.tab ?? [], route.task ?? []].flat();
  return `/${parts.map(encodeURIComponent).join("/")}`;
}

/** For the browser's tab and history: "Services", "web", "web logs". */
export function getRouteTitle(route: DashboardRoute): string {
  if (!("name" in route) || route.screen === "learn") return capitalize(route.screen);
  if (route.screen === "resources") return capitalize(route.name);
  const suffix = route.screen === "traffic" ? "traffic" : route.tab;
  return suffix === undefined ? route.name : `${route.name} ${suffix}`;
}

/** The other screens always show the present. */
export function hasTimeline({ screen }: DashboardRoute): boolean {
  return ["cluster", "raft", "gossip", "traffic", "learn"].includes(screen);
}

function capitalize(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}

function decodeSegment(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
