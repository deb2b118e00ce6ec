/**
 * Parses the shell sessions in a Markdown page: commands after `$`, each followed by its output.
 */
import { until } from "./wait.ts";

/** Commands that only read. They are repeated until the cluster has reached the state shown. */
const READ_ONLY = /^(curl|skein (status|ls|ps|logs|explain|exec|node ls|volume ls))\b(?!.* POST )/;
const CONVERGE_MS = 60_000;

export interface TranscriptStep {
  readonly command: string;
  /** `…` matches any text within a line. Alone on a line, it matches any number of lines. */
  readonly output: readonly string[];
}

/**
 * A script for `sh -c` that runs $COMMAND as the next command of a session. The file $SESSION
 * stores the exported variables and the working directory between commands.
 */
export const SESSION_SCRIPT = `. "$SESSION"
eval "$COMMAND"
code=$?
unset COMMAND
{ export -p; echo "cd '$PWD'"; } > "$SESSION"
exit $code`;

/** A backslash at the end of a line continues the command. */
export function parseTranscript(markdown: string): readonly TranscriptStep[] {
  const blocks = [...markdown.matchAll(/^```console\n(.*?)^```/gms)].map(([, text = ""]) => text);
  const parts = blocks.flatMap((text) => text.split(/^\$ /m).slice(1));
  return parts.map((part) => {
    const [command = "", ...output] = part.replace(/\\\n\s*/g, "").split("\n");
    return { command, output: output.filter((line) => line.trim() !== "") };
  });
}

/** Fails if a command fails, or prints something other than the page shows for it. */
export async function followTranscript(
  steps: readonly TranscriptStep[],
  run: (command: string) => Promise<string>,
): Promise<void> {
  for (const shown of steps) {
    const attempt = async (): Promise<true> => {
      const output = await run(shown.command);
      if (shown.output.length === 0 || isShownBy(shown, output)) return true;
      throw new Error(`the page shows other output for ${shown.command}:\n${output}`);
    };
    await (READ_ONLY.test(shown.command) ? until(CONVERGE_MS, shown.command, attempt) : attempt());
  }
}

export function isShownBy({ output }: TranscriptStep, printed: string): boolean {
  const lines = output.map((line) => (line === "…" ? "(?:.*\n)*" : `${toPattern(line)} *\n`));
  const text = printed.replace(/\n(\s*\n)+/g, "\n").replace(/^\n/, "");
  return new RegExp(`^${lines.join("")}$`).test(text === "" ? "" : `${text.trimEnd()}\n`);
}

/** A page shows one real value of these, and any other matches it. */
const VARYING = [
  / {2,}/, // the padding of a table
  /\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?/,
  /(?:less than a|\d+) (?:second|minute|hour)s?(?= ago| {2})/,
  /\b\d+(?:\.\d+)? (?:ms|[kMG]i?B)\b/,
  /\b\d+\.\d+ s\b/,
  /\b[1-9]\d*(?=(?: of \d+)? (?:requests|on the old version))/,
];
/** The ID of an object or an image. The page's own must have a digit. */
const SHOWN_ID = /\b(?=[a-z]*\d)(?:[a-z0-9]{25}|[a-z0-9]{12}|[a-f0-9]{8})\b/;
const WILDCARDS: readonly (readonly [shown: RegExp, printed: string])[] = [
  [/…/, ".*"],
  ...VARYING.map((pattern) => [pattern, pattern.source] as const),
  [SHOWN_ID, "[a-z0-9]{8,25}"],
];
const TOKEN = new RegExp(`${WILDCARDS.map(([{ source }]) => `(${source})`).join("|")}|.`, "g");

function toPattern(line: string): string {
  return [...line.trimEnd().matchAll(TOKEN)]
    .map(([text, ...groups]) => {
      const wildcard = WILDCARDS[groups.findIndex((group) => group !== undefined)];
      return wildcard?.[1] ?? text.replace(/[.*+?^${}()|[\]\\]/, "\\$&");
    })
    .join("");
}
