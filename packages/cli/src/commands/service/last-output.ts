/**
 * The last output of a failed program, to show beside the failure. Nobody has asked for it, so the
 * manager masks the values of variables and secrets. Reading it never throws.
 */

import { LOG_MASKED_PARAMETER } from "@skein/common/api/log-frame";
import { type ClusterProblem, parseProblemObject } from "@skein/common/api/status-response";
import { errorMessage } from "@skein/common/error-message";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { LOG_TAIL_TIMEOUT_MS } from "../../limits.ts";
import { removeColours } from "../../output/terminal.ts";
import { listTasks } from "../shared/requests.ts";
import { colours, print, printNotice } from "../shared/target.ts";
import { streamLogs } from "./log-streams.ts";
import { isNotice } from "./logs.ts";

/** Enough for a Node.js error and its stack of ten calls. */
const LINES = 20;

/** A manager gives a silent node 5 s, which a machine under load can miss. So it is asked again. */
const ATTEMPTS_MAX = 3;
/** How long one such attempt waits for the manager. */
const ATTEMPT_TIMEOUT_MS = 15_000;

/** For a command whose next step depends on the output. Prints a notice if some is missing. */
export async function waitForLastOutput(
  api: ApiClient,
  service: string,
  task?: string,
): Promise<readonly string[]> {
  for (let attempt = 1; ; attempt += 1) {
    const { lines, notice } = await fetchLastOutput(api, service, ATTEMPT_TIMEOUT_MS, task);
    if (notice === "") return lines;
    if (attempt < ATTEMPTS_MAX) continue;
    printNotice(`${notice}\nTo see why the task ended, run: skein logs ${task ?? service}`);
    return lines;
  }
}

/** Output of `task`, or else of the service's task that ended last, oldest line first. */
async function fetchLastOutput(api: ApiClient, service: string, timeoutMs: number, task?: string) {
  const lines: string[] = [];
  let failure = "";
  const what = "read logs";
  try {
    const last = task ?? (await findEndedTask(api, service, what));
    const query = {
      follow: "0",
      timestamps: "0",
      tail: String(LINES),
      [LOG_MASKED_PARAMETER]: "1",
      ...(last && { deleted: "1" }),
    };
    for await (const line of streamLogs(api, last ?? service, { query, what, timeoutMs })) {
      if (isNotice(line)) failure = line.text;
      else lines.push(removeColours(line.text));
    }
  } catch (error) {
    failure = errorMessage(error);
  }
  // Only the cause is of use here, without the preamble and the remedy around it.
  const cause = failure.replace(/^(Cannot read logs|.* following reasons): |\n.*/g, "");
  return { lines: lines.slice(-LINES), notice: cause && `The log could not be read: ${cause}` };
}

async function findEndedTask(
  api: ApiClient,
  service: string,
  what: string,
): Promise<string | undefined> {
  const ended = (await listTasks(api, [`service=${service}`], what))
    .filter(({ Status }) => ["failed", "complete"].includes(Status.State))
    .sort((a, b) => a.Status.Timestamp.localeCompare(b.Status.Timestamp));
  return ended.at(-1)?.ID ?? (await findDeletedTask(api, service));
}

/** With a task history of 1, an ended task is deleted as soon as it is replaced. */
async function findDeletedTask(api: ApiClient, id: string): Promise<string | undefined> {
  const deleted = await tryCallRoute(api, "GET /skein/v1/services/{id}/deleted-tasks", { id });
  const newestFirst = deleted.ok ? deleted.value : [];
  return newestFirst.find(({ state }) => state === "failed" || state === "complete")?.id;
}

/** Returns the last line that names an error, or else the last that is not part of a stack. */
export function pickErrorLine(output: readonly string[]): string {
  const lines = output.filter((line) => /^\S/.test(line) && !/^(Node\.js v|goroutine )/.test(line));
  const named = lines.findLast((line) => /^[\w.]*(Error|Exception|panic|fatal)\b/i.test(line));
  const match = named ?? lines.findLast((line) => /error|exception|fatal|panic/i.test(line));
  return (match ?? lines.at(-1) ?? "").trimEnd();
}

/** Each machine's command and each alternative gets its own line, so that it can be pasted. */
export function formatRemedy(remedy: string): readonly string[] {
  if (!/^(skein|on) /.test(remedy)) return [remedy];
  const parts = remedy.replace(/^skein /, "Run: $&").split(/; (?=if |on )/);
  return parts.map((part) => part.charAt(0).toUpperCase() + part.slice(1));
}

/** The lines of a problem, for a notice or an error. */
export function formatProblem({ object, problem, remedy }: ClusterProblem): readonly string[] {
  return [`! ${object}: ${problem}`, ...formatRemedy(remedy).map((line) => `  ${line}`)];
}

/** Prints each problem with its remedy and, for a failing program, its error line. */
export async function printProblems(
  api: ApiClient,
  problems: readonly ClusterProblem[],
): Promise<void> {
  const errorLines = await Promise.all(
    problems.map(async (problem) => {
      if (!problem.failures) return "";
      const { name: service } = parseProblemObject(problem.object);
      const { lines, notice } = await fetchLastOutput(api, service, LOG_TAIL_TIMEOUT_MS);
      return pickErrorLine(lines) || notice;
    }),
  );
  for (const [index, problem] of problems.entries()) {
    print(`${colours.yellow("!")} ${problem.object}: ${problem.problem}`);
    for (const text of [errorLines[index] ?? "", ...formatRemedy(problem.remedy)]) {
      if (text !== "") print(`  ${colours.dim(text)}`);
    }
  }
}
