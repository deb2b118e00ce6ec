/** The last output of a failed program, to show beside the failure. Reading it never throws. */

import type { ClusterProblem } from "@skein/common/api/status-response";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { LOG_TAIL_TIMEOUT_MS } from "../../limits.ts";
import { removeColours } from "../../output/terminal.ts";
import { listTasks } from "../shared/requests.ts";
import { colours, print } from "../shared/target.ts";
import { streamLogs } from "./logs.ts";

/** Enough for a Node.js error and its stack of ten calls. */
const LINES = 20;

/** Output of `task`, or else of the service's task that ended last, oldest line first. */
export async function fetchLastOutput(
  api: ApiClient,
  service: string,
  task?: string,
): Promise<readonly string[]> {
  const lines: string[] = [];
  const what = "read logs";
  try {
    const ended = (await listTasks(api, [`service=${service}`], what))
      .filter(({ Status }) => ["failed", "complete"].includes(Status.State))
      .sort((a, b) => a.Status.Timestamp.localeCompare(b.Status.Timestamp));
    const last = task ?? ended.at(-1)?.ID ?? (await findDeletedTask(api, service));
    const query = {
      follow: "0",
      timestamps: "0",
      tail: String(LINES),
      ...(last && { deleted: "1" }),
    };
    const options = { query, what, timeoutMs: LOG_TAIL_TIMEOUT_MS };
    for await (const line of streamLogs(api, last ?? service, options)) {
      lines.push(removeColours(line.text));
    }
  } catch {
    // The failure is still reported, without the output.
  }
  return lines.slice(-LINES);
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

/** An alternative to a command gets its own line, so that the command can be pasted. */
function formatRemedy(remedy: string): readonly string[] {
  if (!remedy.startsWith("skein ")) return [remedy];
  return `Run: ${remedy}`.split("; if ").map((part, at) => (at === 0 ? part : `If ${part}`));
}

/** Prints each problem with its remedy and, for a failing program, its error line. */
export async function printProblems(
  api: ApiClient,
  problems: readonly ClusterProblem[],
): Promise<void> {
  const errorLines = await Promise.all(
    problems.map(async (problem) => {
      if (!problem.failures) return "";
      return pickErrorLine(await fetchLastOutput(api, problem.object.replace("service ", "")));
    }),
  );
  for (const [index, problem] of problems.entries()) {
    print(`${colours.yellow("!")} ${problem.object}: ${problem.problem}`);
    for (const text of [errorLines[index] ?? "", ...formatRemedy(problem.remedy)]) {
      if (text !== "") print(`  ${colours.dim(text)}`);
    }
  }
}
