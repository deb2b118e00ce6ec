/** The commands of a replay. Their arguments may come in any order. */
import { fail, ok, type Result } from "@skein/common/result";
import type { IncidentReplay, ReplayStep } from "@skein/replay/replay";
import { hasMarkerKind, REPLAY_MARKER_KINDS } from "@skein/replay/replayer";
import {
  formatRaftLogs,
  formatRaftTrace,
  formatReplayStep,
  formatReplayTasks,
  formatStateMachineViews,
} from "./screens.ts";
import { formatReplayEvents, listReplayEvents } from "./summary.ts";

const HELP = [
  "next, back [N]            Move one step, or N steps",
  `next, back KIND           Move to the next or previous ${REPLAY_MARKER_KINDS.join(", ")}`,
  "                          Add a node or state machine to filter: back vote manager-2",
  "go N, go start, go end    Move to a step",
  "view [NODE...] [MACHINE]  Compare the nodes' state (default: the managers' Raft state)",
  "log [NODE...] [INDEX]     Show the managers' Raft logs",
  "tasks [NODE]              List the tasks in the store",
  "events [KIND...]          List events (default: election, verdict, fault). Alias: story",
  "trace                     Print term, vote, commit index and store digest for each Raft step",
  "quit",
];

interface CommandArgs {
  readonly count: number | undefined;
  readonly kinds: readonly string[];
  readonly nodes: readonly string[];
  readonly machines: readonly string[];
}

type CommandOutput = Result<Iterable<string>, string>;

export class ReplayPrompt {
  readonly #replay: IncidentReplay;
  #position = 1;

  constructor(replay: IncidentReplay) {
    this.#replay = replay;
  }

  get position(): number {
    return this.#position;
  }

  run(line: string): CommandOutput {
    const [verb = "", ...rest] = line.trim().split(/\s+/);
    if (verb === "help" || verb === "?") return ok(HELP);
    if (verb === "go") return this.#go(rest.join(" "));
    const args = this.#parseArgs(rest);
    return args.ok ? this.#execute(verb, args.value) : args;
  }

  #execute(verb: string, args: CommandArgs): CommandOutput {
    const replay = this.#replay;
    const { count, kinds, nodes, machines } = args;
    switch (verb) {
      case "next":
      case "n":
        return this.#move(1, args);
      case "back":
      case "b":
        return this.#move(-1, args);
      case "view": {
        const wanted = nodes.length + machines.length === 0 ? ["raft"] : machines;
        const isWanted = (node: string, machine: string): boolean =>
          allows(nodes, node) && allows(wanted, machine);
        return ok(formatStateMachineViews(replay, this.#position, isWanted));
      }
      case "log":
        return ok(formatRaftLogs(replay, this.#position, { nodes, until: count }));
      case "tasks":
        return ok(formatReplayTasks(replay, this.#position, nodes[0]));
      case "events":
      case "story": {
        const all = listReplayEvents(
          replay,
          kinds.length > 0 ? kinds : ["election", "verdict", "fault"],
        );
        const lines = formatReplayEvents(
          replay,
          all.filter(({ node }) => allows(nodes, node)),
        );
        return ok(lines.length > 0 ? lines : ["No matching events."]);
      }
      case "trace":
        return ok(formatRaftTrace(replay));
      default:
        return fail(`unknown command ${JSON.stringify(verb)}; type "help" for a list`);
    }
  }

  #parseArgs(args: readonly string[]): Result<CommandArgs, string> {
    const among = (known: readonly string[]) => args.filter((arg) => known.includes(arg));
    const names = this.#replay.incident.nodes.map(({ name }) => name);
    const allMachines = [...new Set(this.#replay.spans.map(({ machine }) => machine))];
    const count = args.find((arg) => /^\d{1,15}$/.test(arg));
    const known = [...REPLAY_MARKER_KINDS, ...allMachines, ...names];
    const unknown = args.find((arg) => arg !== count && !known.includes(arg));
    if (unknown !== undefined) {
      return fail(
        `unknown argument ${JSON.stringify(unknown)}; expected a number, ${known.join(", ")}`,
      );
    }
    return ok({
      count: count === undefined ? undefined : Number(count),
      kinds: among(REPLAY_MARKER_KINDS),
      nodes: among(names),
      machines: among(allMachines),
    });
  }

  #go(where: string): CommandOutput {
    const { length } = this.#replay;
    const named = where === "start" ? 1 : where === "end" ? length : Number(where);
    if (!Number.isInteger(named) || named < 1 || named > length) {
      return fail(
        `there is no step ${JSON.stringify(where)}; expected start, end, or 1 to ${length}`,
      );
    }
    this.#position = named;
    return ok(formatReplayStep(this.#replay, named));
  }

  /** Goes as far as there are wanted steps. */
  #move(direction: 1 | -1, { count = 1, kinds, nodes, machines }: CommandArgs): CommandOutput {
    const isWanted = ({ node, machine, markers }: ReplayStep): boolean =>
      allows(nodes, node) &&
      allows(machines, machine) &&
      (kinds.length === 0 ||
        markers.some((marker) => kinds.some((kind) => hasMarkerKind(marker, kind))));
    for (let moved = 0; moved < count; moved += 1) {
      const step = this.#replay.find(this.#position, direction, isWanted);
      if (step === undefined && moved > 0) break;
      if (step === undefined) {
        const what = kinds.join(" or ") || "step";
        return fail(
          `there is no such ${what} ${direction > 0 ? "after" : "before"} step ${this.#position}`,
        );
      }
      this.#position = step.number;
    }
    return ok(formatReplayStep(this.#replay, this.#position));
  }
}

/** An empty list allows everything. */
function allows(named: readonly string[], name: string): boolean {
  return named.length === 0 || named.includes(name);
}
