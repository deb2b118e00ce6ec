/** Formats the responses of `GET /skein/v1/gossip` as lines of text. */
import type { GossipMember, GossipResponse } from "@skein/common/api/gossip-response";
import { compareNames } from "../../output/order.ts";
import { formatTable } from "../../output/table.ts";
import { plural } from "../../output/text.ts";
import { colours } from "../shared/target.ts";

/** `skein gossip` shows a complete ring if it has at most this many members. */
const GOSSIP_RING_SHOWN_MAX = 12;
/** In a larger ring, `skein gossip` shows this many members on each side of the node. */
const GOSSIP_RING_NEIGHBOURS = 3;

/** Each node's own view by name, or undefined if it did not respond. */
export type GossipViews = ReadonlyMap<string, GossipResponse | undefined>;

const HEALTH_MAX = 7;
/** Wider bars would make the numbers beside them hard to read. */
const BAR_WIDTH = 20;

const MARKS: Readonly<Record<string, string>> = { alive: "●", suspect: "?", dead: "✗" };

/** The whole report: the node, its members, the rings, the traffic and the matrix. */
export function formatGossipReport(own: GossipResponse, views: GossipViews): readonly string[] {
  return [
    ...formatGossipSummary(own),
    "",
    ...formatGossipMembers(own, views),
    "",
    ...formatGossipRings(own),
    "",
    ...formatGossipTraffic(own),
    "",
    ...formatGossipMatrix(own, views),
  ];
}

export function formatGossipSummary(own: GossipResponse): readonly string[] {
  const { members } = own;
  const count = (state: string): number =>
    members.filter((member) => member.state === state).length;
  const alive = count("alive");
  const suspect = count("suspect");
  const dead = count("dead");
  const parts = [
    colours.green(`${alive} alive`),
    ...(suspect > 0 ? [colours.yellow(`${suspect} suspect`)] : []),
    ...(dead > 0 ? [colours.red(`${dead} dead`)] : []),
  ];
  const name = colours.bold(own.node.name);
  const head = `View of ${name}: ${plural(members.length, "member")}, ${parts.join(", ")}`;
  if (!own.isolated) return [head];
  const reason = "The node is isolated: most members are not responding, so its view is frozen.";
  return [head, colours.red(reason)];
}

export function formatGossipMembers(own: GossipResponse, views: GossipViews): readonly string[] {
  const members = own.members.toSorted(compareMembers);
  const headings = [
    "  MEMBER",
    "ROLE",
    "STATE",
    "SINCE",
    "RTT",
    "LINK",
    "HEALTH",
    "PUBLISHES",
    "OBSERVED BY",
  ];
  return formatTable(
    headings.map((heading) => colours.dim(heading)),
    members.map((member) => memberRow(member, own, views)),
  );
}

/** Sorts managers first, then by name. */
function compareMembers(a: GossipMember, b: GossipMember): number {
  const rank = (member: GossipMember): number => (member.role === "manager" ? 0 : 1);
  return rank(a) - rank(b) || compareNames(a.name, b.name);
}

function memberRow(
  member: GossipMember,
  own: GossipResponse,
  views: GossipViews,
): readonly string[] {
  const { name, state, observers } = member;
  const isSelf = member.id === own.node.id;
  const isMesh = own.shape === "mesh";
  return [
    `${formatMark(state)} ${isSelf ? colours.bold(name) : name}`,
    member.role,
    formatState(member, own.members),
    duration(member.sinceMs),
    formatRtt(member.rttMs),
    isSelf ? colours.dim("self") : formatLink(member),
    formatHealth(views.get(name)?.health),
    plural(member.keys, "key"),
    isMesh && state !== "dead" ? colours.dim("all") : shorten(observers, 6),
  ];
}

function formatLink({ linked, relayedBy }: GossipMember): string {
  if (!linked) return colours.dim("-");
  return relayedBy === undefined ? "up" : `relayed by ${relayedBy}`;
}

function formatMark(state: string): string {
  const mark = MARKS[state] ?? " ";
  if (state === "alive") return colours.green(mark);
  return state === "suspect" ? colours.yellow(mark) : colours.red(mark);
}

/** A member's state with its reason. A suspect also shows the time left to prove it is alive. */
function formatState(member: GossipMember, members: readonly GossipMember[]): string {
  const { state, evidence = "", suspectedBy = [], judgedInMs = 0 } = member;
  if (state === "suspect") {
    const getName = (id: string): string => members.find((other) => other.id === id)?.name || id;
    const by = [...new Set(suspectedBy.map(getName))];
    const left = (Math.max(0, judgedInMs) / 1000).toFixed(1);
    return colours.yellow(`suspected by ${shorten(by, 3)}, declared dead in ${left} s`);
  }
  if (state !== "dead") return state;
  return colours.red(`dead${evidence === "" ? "" : `: ${EVIDENCE[evidence] ?? evidence}`}`);
}

const EVIDENCE: Readonly<Record<string, string>> = {
  refused: "connection refused",
  silent: "no response",
  left: "left gracefully",
};

function formatRtt(rtt: number | undefined): string {
  if (rtt === undefined) return colours.dim("-");
  return rtt < 1 ? "<1 ms" : `${rtt} ms`;
}

/** A node's own health score determines how much longer its timeouts are. */
function formatHealth(health: number | undefined): string {
  if (health === undefined) return colours.dim("-");
  if (health === 0) return "good";
  const text = `${health} of ${HEALTH_MAX}, timeouts x${health + 1}`;
  return health > 3 ? colours.red(text) : colours.yellow(text);
}

/**
 * Draws the rings of who monitors whom. A large ring shows only the node's neighbours. A full mesh
 * is not drawn.
 */
export function formatGossipRings(own: GossipResponse): readonly string[] {
  const links = plural(own.links, "link");
  const { rings, lazyLinks: lazy } = own;
  if (own.shape === "mesh") {
    return [`${colours.bold("Full mesh")}: ${links}, each member observes all others`];
  }
  const tree = lazy > 0 ? `, ${lazy} of them outside the broadcast tree` : "";
  const states = new Map(own.members.map((member) => [member.name, member.state]));
  const self = own.node.name;
  return [
    `${colours.bold(`${rings.length} rings`)}: ${links}${tree}; each observes the next`,
    ...rings.map((ring, number) => {
      const shown = near(ring, self).map((name) => formatRingMember(name, self, states));
      return `  ${number + 1}  ${shown.join(colours.dim(" → "))}`;
    }),
  ];
}

/** Returns a small ring whole, or else the neighbours of `self`. "…" stands for the others. */
function near(ring: readonly string[], self: string): readonly string[] {
  if (ring.length <= GOSSIP_RING_SHOWN_MAX) return [...ring, "↺"];
  const position = Math.max(0, ring.indexOf(self));
  const around = Array.from({ length: 2 * GOSSIP_RING_NEIGHBOURS + 1 }, (_, number) => {
    return ring[(position + number - GOSSIP_RING_NEIGHBOURS + ring.length) % ring.length] ?? "";
  });
  return ["…", ...around, "…"];
}

function formatRingMember(name: string, self: string, states: ReadonlyMap<string, string>): string {
  const state = states.get(name);
  if (name === self) return colours.bold(name);
  if (state === "dead") return colours.red(`✗${name}`);
  return state === "suspect" ? colours.yellow(`?${name}`) : name;
}

export function formatGossipTraffic(own: GossipResponse): readonly string[] {
  const seconds = Math.max(1, own.traffic.sinceMs / 1000);
  const formatFlow = (direction: "sent" | "received"): string => {
    const bytes = own.traffic.bytes[direction];
    return `${direction} ${size(bytes)} (${size(bytes / seconds)}/s)`;
  };
  const rows = Object.entries(own.traffic.messages).map(([kind, both]) => ({ kind, ...both }));
  rows.sort((a, b) => b.sent + b.received - a.sent - a.received || (a.kind < b.kind ? -1 : 1));
  const max = Math.max(1, ...rows.map(({ sent, received }) => sent + received));
  const since = duration(own.traffic.sinceMs);
  const headings = ["  MESSAGE", "SENT", "RECEIVED", ""].map((heading) => colours.dim(heading));
  return [
    `${colours.bold("Traffic")} in ${since}: ${formatFlow("sent")}, ${formatFlow("received")}`,
    ...formatTable(
      headings,
      rows.map(({ kind, sent, received }) => {
        const bar = Math.ceil(((sent + received) / max) * BAR_WIDTH);
        return [`  ${kind}`, String(sent), String(received), colours.dim("▪".repeat(bar))];
      }),
    ),
  ];
}

/** Each row is one node's view. Each column is the node being viewed. */
export function formatGossipMatrix(own: GossipResponse, views: GossipViews): readonly string[] {
  const columns = [...views.keys()];
  const width = String(columns.length).length;
  const widest = Math.max(...columns.map((name) => name.length));
  const cell = (text: string): string => " ".repeat(width - 1) + text;
  const numbered = (name: string, number: number): string =>
    `  ${String(number + 1).padStart(width)} ${name.padEnd(widest)}`;
  const rows = columns.map((by, number) => {
    const view = views.get(by);
    if (view === undefined) return `${numbered(by, number)}  ${colours.dim("not responding")}`;
    const frozen = view.isolated ? colours.red("  isolated") : "";
    const cells = columns.map((of) => cell(formatViewCell(view, of))).join(" ");
    return `${numbered(by, number)}  ${cells}${frozen}`;
  });
  const numbers = columns.map((_, number) => String(number + 1).padStart(width)).join(" ");
  const left = own.members.length - columns.length;
  return [
    `${colours.bold("Membership views")}: ${formatAgreement(views)}`,
    colours.dim(`${" ".repeat(4 + width + widest)} ${numbers}`),
    ...rows,
    ...(left > 0 ? [colours.dim(`  and ${left} more`)] : []),
    colours.dim("  each row is one node's view: ● alive  ? suspect  ✗ dead"),
  ];
}

/** Reports whether all nodes that responded agree. */
function formatAgreement(views: GossipViews): string {
  const responded = [...views.values()].filter((view) => view !== undefined);
  const distinct = new Set(
    responded.map((view) =>
      [...views.keys()].map((name) => stateIn(view, name).replace("suspect", "alive")).join(),
    ),
  );
  const count = plural(responded.length, "view");
  if (distinct.size <= 1) return colours.green(`${count}, all agree`);
  return colours.yellow(`${count}, ${distinct.size} different`);
}

function formatViewCell(view: GossipResponse, name: string): string {
  const state = stateIn(view, name);
  return state === "" ? " " : formatMark(state);
}

function stateIn(view: GossipResponse, name: string): string {
  return view.members.find((member) => member.name === name)?.state ?? "";
}

function shorten(all: readonly string[], max: number): string {
  if (all.length <= max) return all.join(" ") || "-";
  return `${all.slice(0, max).join(" ")} and ${all.length - max} more`;
}

function size(bytes: number): string {
  if (bytes < 1000) return `${Math.round(bytes)} B`;
  return bytes < 1e6 ? `${(bytes / 1000).toFixed(1)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;
}

function duration(milliseconds: number): string {
  const seconds = Math.round(milliseconds / 1000);
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  return minutes < 120 ? `${minutes} min` : `${Math.round(minutes / 60)} h`;
}
