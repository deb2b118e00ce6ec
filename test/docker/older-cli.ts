/**
 * The sessions were recorded with docker CLI 28. This file lists the messages that 20.10 words
 * differently and the flags that it lacks. All other output must be the same.
 */

export interface Recorded {
  readonly argv: readonly string[];
  readonly exit: number;
  /** If absent, only the exit code is compared: the step substitutes for a recorded command. */
  readonly out?: string;
  readonly err?: string;
  readonly stdin?: string;
  /** Ignores progress lines. The CLI waits for services in turn, so they depend on timing. */
  readonly anyProgress?: true;
  /** Sends the command to this node's socket. */
  readonly node?: string;
  /** Transforms the lines before they are compared. */
  readonly shape?: (lines: readonly string[]) => readonly string[];
}

/** Rewrites messages of the CLI itself to a form common to both versions. */
const WORDS: readonly (readonly [RegExp, string])[] = [
  [/verify: Service( \S+)? converged/, "verify: Service converged"],
  [/Status: (Error: .*), Code: 1$/, "$1"],
  [/Error response from daemon: (secret|config|network|service|node) (\S+) not found/, "NONE: $2"],
  [/Error: [Nn]o such (secret|config|network|service|node): (\S+)/, "NONE: $2"],
  [/^Error response from daemon: (?=No such container)/, "Error: "],
  [/^NAME SERVICES ORCHESTRATOR$/, "NAME SERVICES"],
  [/^(\w+ \d+) Swarm$/, "$1"],
  [/"IPv4":"[^"]*",/, ""],
  [/^exit status 1$/, ""],
  [/^(In a future release, --detach=false|Since --detach=false was not).*/, ""],
];

const IS_UNKNOWN = /^--detach=false$/;

/** Adapts a step to 20.10. Returns undefined if that version has no equivalent. */
export function asOlder(step: Recorded): Recorded | undefined {
  const { argv } = step;
  if (argv.join(" ").includes("--format json")) return undefined;
  const isDeployed = argv[0] === "stack" && argv[1] === "deploy";
  const known = argv.filter((arg) => !IS_UNKNOWN.test(arg) && !(isDeployed && arg === "-q"));
  // In 20.10, `stack deploy` neither waits for the stack nor has -q.
  const isOther = isDeployed && argv.includes("-q");
  const isWaiting = known.length < argv.length;
  const shape = (lines: readonly string[]): readonly string[] =>
    inCommon(isWaiting ? lines.filter((line) => !/^(verify|overall)/.test(line)) : lines);
  const { out: _out, ...rest } = step;
  return { ...(isOther ? rest : step), argv: known, shape };
}

function inCommon(lines: readonly string[]): readonly string[] {
  const output = lines.map((line) =>
    WORDS.reduce((text, [pattern, by]) => text.replace(pattern, by), line),
  );
  return [...new Set(output)].filter((line) => line !== "").toSorted();
}
