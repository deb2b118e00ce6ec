/** What the Raft screen draws: managers on a ring, their votes, and who has which entry. */
import type { DashboardManager, DashboardState, ElectionVote } from "../protocol.ts";
import { compareByName } from "./tables.ts";

export interface ManagerRingPosition {
  readonly manager: DashboardManager;
  /** The offset from the centre of the ring of managers, where 1 is the radius. */
  readonly x: number;
  readonly y: number;
}

/** Clockwise from the top, by name. */
export function layoutManagerRing(
  managers: DashboardState["managers"],
): readonly ManagerRingPosition[] {
  const sorted = Object.values(managers).sort(compareByName);
  return sorted.map((manager, at) => {
    const angle = (at / sorted.length) * 2 * Math.PI - Math.PI / 2;
    return { manager, x: Math.cos(angle), y: Math.sin(angle) };
  });
}

export interface ElectionTally {
  readonly term: number;
  readonly votes: readonly ElectionVote[];
  /** The number of votes for each candidate, sorted by name. */
  readonly counts: readonly { readonly candidate: string; readonly votes: number }[];
}

/** The last election with known votes. Each manager has one vote per term. */
export function findLastElection({ votes, managers }: DashboardState): ElectionTally | undefined {
  const cast = votes.filter(({ pre }) => !pre);
  const term = Math.max(0, ...cast.map((vote) => vote.term));
  if (term === 0) return undefined;
  const own = cast.filter((vote) => vote.term === term);
  const candidates = [...new Set(own.map(({ to }) => to))].sort((a, b) => {
    return compareByName(managers[a] ?? { name: a }, managers[b] ?? { name: b });
  });
  const counts = candidates.map((candidate) => {
    const voters = own.filter(({ to, granted }) => to === candidate && granted);
    // A candidate votes for itself without a message.
    return { candidate, votes: new Set([candidate, ...voters.map(({ from }) => from)]).size };
  });
  return { term, votes: own, counts };
}

export interface LogEntryRow {
  readonly index: number;
  /** The row stands for this many entries, up to `index`. */
  readonly count: number;
  readonly term: number;
  readonly command: string;
  /** This entry's state on each manager, in name order. `open` means stored, but not committed. */
  readonly held: readonly ("committed" | "open" | "missing" | "unknown")[];
}

/** Every node writes this entry when it connects to a new leader, not only when it first joins. */
const CONNECT_COMMAND = "join-node";

export function describeLogEntry({ command, term, count }: LogEntryRow): string {
  if (command === "noop") return `term ${term} begins`;
  if (count > 1) return "nodes connect to the leader";
  // In a replay a name may follow the command. It keeps its hyphens.
  const [kind = "", ...name] = command.split(" ");
  if (kind === CONNECT_COMMAND) return `${name.join(" ") || "a node"} connects to the leader`;
  return [kind.replaceAll("-", " "), ...name].join(" ");
}

/** The newest entries, the last one first. Nodes that connect one after another share a row. */
export function listLogEntryRows(
  { log, managers }: DashboardState,
  amount: number,
): readonly LogEntryRow[] {
  const sorted = Object.values(managers).sort(compareByName);
  const entries: LogEntryRow[] = [];
  for (let at = log.length - 1; at >= 0 && entries.length < amount; at -= 1) {
    const [first, last, term, command] = log[at] ?? [0, -1, 0, ""];
    for (let index = last; index >= first && entries.length < amount; index -= 1) {
      const held = sorted.map((manager) => getEntryState(manager, index, term));
      const newer = entries.at(-1);
      const isRepeat =
        command === CONNECT_COMMAND &&
        newer?.command === command &&
        newer.term === term &&
        newer.index - newer.count === index &&
        newer.held.join() === held.join();
      if (isRepeat) entries[entries.length - 1] = { ...newer, count: newer.count + 1 };
      else entries.push({ index, count: 1, term, command, held });
    }
  }
  return entries;
}

function getEntryState(
  manager: DashboardManager,
  index: number,
  term: number,
): LogEntryRow["held"][number] {
  const { last, commit, first, terms } = manager;
  // After its recording ended, only what it had committed is certain.
  if (manager.hasEnded === true && index > commit) return "unknown";
  if (index > last) return "missing";
  const own = terms.findLast(([begin]) => begin <= index)?.[1];
  // Entries before `first` are in the manager's snapshot.
  if (index >= first && own !== term) return "missing";
  return index <= commit ? "committed" : "open";
}
