/** The flags of `skein chaos`: what they select, and how a run is repeated. Pure. */
import { fail, ok, type Result } from "@skein/common/result";
import { shellQuote } from "../../output/text.ts";
import type { GlobalFlags } from "../shared/target.ts";
import type { Tolerance } from "./outcome.ts";
import { type Fault, formatFault } from "./plan.ts";

/** A run keeps all its requests in memory. */
const RANDOM_MS_MAX = 4 * 3_600_000;

export interface ChaosFlags extends GlobalFlags {
  readonly allowCrashes?: boolean;
  readonly allowDiscardedDatabases?: boolean;
  readonly allowDuplicates?: boolean;
  readonly check?: string;
  readonly junit?: string;
  readonly list?: string;
  readonly maxOutage?: number;
  readonly only?: readonly string[];
  readonly random?: number;
  readonly seed?: number;
  readonly skip?: readonly string[];
  /** False with `--no-stale-reads`. */
  readonly staleReads?: boolean;
  readonly timeout?: number;
  readonly write?: string;
}

export function findFlagError(
  flags: ChaosFlags,
  hasWrite = flags.write !== undefined,
): string | undefined {
  const { write, list, random, seed } = flags;
  const empty = (["check", "write", "list"] as const).find((name) => flags[name]?.trim() === "");
  if (empty) return `--${empty} is empty`;
  if ((write === undefined) !== (list === undefined)) {
    return "--write and --list need each other\nOne stores $SKEIN_ID, and one prints all IDs.";
  }
  if (flags.staleReads === false && !hasWrite) {
    return "--no-stale-reads needs --write and --list\nAdd both, or leave it out.";
  }
  if (random === undefined) {
    return seed === undefined ? undefined : "--seed needs --random\nAdd --random 1m.";
  }
  const isInRange = random >= 1000 && random <= RANDOM_MS_MAX;
  return isInRange ? undefined : "--random must be between 1s and 4h\nTry --random 1m.";
}

export function readTolerance(flags: ChaosFlags): Tolerance {
  return {
    outageMsMax: flags.maxOutage,
    allowsCrashes: flags.allowCrashes === true,
    allowsDuplicates: flags.allowDuplicates === true,
    allowsDiscardedDatabases: flags.allowDiscardedDatabases === true,
    allowsStaleReads: flags.staleReads !== false,
  };
}

export function selectFaults(
  all: readonly Fault[],
  { only = [], skip = [], random }: ChaosFlags,
): Result<readonly Fault[], string> {
  // A rolling restart cannot be undone, and another fault would pause it or roll it back.
  const possible = all.filter(({ kind }) => kind !== "restart" || random === undefined);
  const choices = `Choose one of ${[...new Set(possible.map(formatFault))].join(", ")}.`;

  // A script skips a dependency also in a run that happens to see none.
  const isKnown = (name: string): boolean =>
    name.startsWith("cut-link") || all.some((fault) => matches(fault, name));
  const unknown = skip.find((name) => !isKnown(name));
  if (unknown !== undefined) return fail(`no such fault: ${unknown}\n${choices}`);

  if (only.some((name) => name.startsWith("restart")) && random !== undefined) {
    return fail(`--random draws no restart\n${choices}`);
  }

  const absent = only.find((name) => !possible.some((fault) => matches(fault, name)));
  if (absent !== undefined) return fail(`no such fault: ${absent}\n${choices}`);

  const wanted = possible.filter(
    (fault) => only.length === 0 || only.some((name) => matches(fault, name)),
  );
  const selected = wanted.filter((fault) => !skip.some((name) => matches(fault, name)));
  return selected.length > 0 ? ok(selected) : fail("--skip leaves no fault\nSkip fewer faults.");
}

function matches(fault: Fault, name: string): boolean {
  const { kind, service, replica } = fault;
  return [kind, `${kind}:${service}`, `${kind}:${replica}`, formatFault(fault)].includes(name);
}

/** Returns the value of `--only` that selects this fault, and none for another replica. */
export function formatSelector(fault: Fault): string {
  return fault.replica === undefined ? formatFault(fault) : `${fault.kind}:${fault.replica}`;
}

export function formatChaosArguments(names: readonly string[], flags: ChaosFlags): string {
  const seconds = (ms: number | undefined) => (ms === undefined ? undefined : `${ms / 1000}s`);
  const options = [
    ...(flags.only ?? []).map((fault) => ["--only", fault]),
    ...(flags.skip ?? []).map((fault) => ["--skip", fault]),
    ["--random", seconds(flags.random)],
    ["--seed", flags.seed?.toString()],
    ...(flags.allowCrashes ? [["--allow-crashes"]] : []),
    ...(flags.allowDuplicates ? [["--allow-duplicates"]] : []),
    ...(flags.allowDiscardedDatabases ? [["--allow-discarded-databases"]] : []),
    ...(flags.staleReads === false ? [["--no-stale-reads"]] : []),
    ["--check", flags.check],
    ["--write", flags.write],
    ["--list", flags.list],
    ["--max-outage", seconds(flags.maxOutage)],
    ["--timeout", seconds(flags.timeout)],
  ];
  const words = options.filter((option) => !option.includes(undefined)).flat();
  return ["chaos", ...names, ...words].map((word = "") => shellQuote(word)).join(" ");
}
