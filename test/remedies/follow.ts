/** Does what a user does with a problem of `skein status`: pastes a command that it prints. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import type { ProblemKind } from "@skein/common/model/problem-kinds";
import { expect } from "chai";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 90_000;
/** A command ends at the punctuation of the sentence around it. */
const COMMAND = /(?:cat [\w ]+ \| )?skein [a-z].*?(?=[,;)]|\. |\.?$)/gm;

/** Runs a line that must succeed, and returns its output. */
export type Shell = (line: string) => Promise<string>;

export interface Advice {
  readonly kind: ProblemKind;
  /** By default, any subject. */
  readonly subject?: string;
  /** Chooses among several commands. By default, the first. */
  readonly choice?: RegExp;
  /** The values of placeholders such as `FILE`. */
  readonly values?: Readonly<Record<string, string>>;
  /** The machines on which the advice says to run it. By default, the one that printed it. */
  readonly on?: readonly Shell[];
}

export async function followAdvice(sh: Shell, advice: Advice): Promise<void> {
  const command = await readCommand(sh, advice);
  for (const run of advice.on ?? [sh]) await run(command);
  await waitForEnd(sh, advice);
}

/** Waits until the problem is printed with the chosen command. */
export function readCommand(sh: Shell, advice: Advice): Promise<string> {
  const { kind, choice = /./, values = {} } = advice;
  return until(DEADLINE_MS, `${kind} with a command like ${choice}`, async () => {
    const found = await findProblem(sh, advice);
    if (found === undefined) return undefined;

    const status = await sh("skein status");
    const remedies = status
      .split(/^(?=! )/m)
      .filter((block) => block.startsWith(`! ${found.object}: ${found.problem.slice(0, 12)}`))
      .map((block) => block.slice(block.indexOf("\n")));
    const command = remedies.flatMap(listCommands).find((one) => choice.test(one));
    if (command === undefined) throw new Error(status);
    return command.replace(/\b[A-Z]+\b/g, (name) => values[name] ?? expect.fail(`no ${name}`));
  });
}

export function listCommands(text: string): readonly string[] {
  return text.match(COMMAND) ?? [];
}

export async function waitForEnd(sh: Shell, advice: Advice): Promise<void> {
  await until(DEADLINE_MS, `the end of ${advice.kind}`, async () => {
    const problems = await listProblems(sh);
    // Without a majority, no other problem is listed.
    const left = problems.filter((one) => matches(one, advice) || one.kind === "no-majority");
    if (left.length > 0) throw new Error(JSON.stringify(left));
    return true;
  });
}

async function findProblem(sh: Shell, advice: Advice): Promise<ClusterProblem | undefined> {
  return (await listProblems(sh)).find((one) => matches(one, advice));
}

async function listProblems(sh: Shell): Promise<readonly ClusterProblem[]> {
  return JSON.parse(await sh("skein status --json")).problems;
}

function matches(problem: ClusterProblem, { kind, subject }: Advice): boolean {
  return problem.kind === kind && (subject === undefined || problem.subject === subject);
}
