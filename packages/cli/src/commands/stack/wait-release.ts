/** Waits for a stack's release, and for its return if it fails. */
import { setTimeout as sleep } from "node:timers/promises";
import type { DeployedStack, StackResponse } from "@skein/common/api/skein-responses";
import { type DeploymentFailure, STACK_LABEL } from "@skein/common/model/stack";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { adviseOnReadOnlyPaths, type PathPlan } from "../../stack/project-paths/plan.ts";
import { suggestFix } from "../service/advice.ts";
import { waitForLastOutput } from "../service/last-output.ts";
import { ConvergeError } from "../service/wait.ts";
import { CommandError, printNotice } from "../shared/target.ts";
import { type StackWaitOptions, waitForServices } from "./converge-all.ts";
import { describeReturn, describeStoppedRelease } from "./release-advice.ts";

/** The command can see a result a little before the leader has recorded it. */
const OUTCOME_WAIT_MS_MAX = 5000;
const OUTCOME_POLL_MS = 100;

export interface ReleaseWait extends Omit<StackWaitOptions, "digests"> {
  readonly api: ApiClient;
  readonly stack: string;
  readonly response: DeployedStack;
  readonly file: string;
  readonly paths: PathPlan["paths"];
}

export async function waitForRelease(wait: ReleaseWait): Promise<void> {
  const { api, stack, response } = wait;
  const { Changes, Revision, SpecDigests: digests } = response;
  // A removal can be held too. A manager of an earlier release does not report for how long.
  const names = Changes.filter(({ Kind }) => Kind === "service")
    .filter(({ Action }) => Action !== "remove" || digests !== undefined)
    .map(({ Name }) => Name);
  const error = await waitForServices(api, names, { ...wait, digests }).catch(toFailure);

  const seen = error instanceof ConvergeError ? error : undefined;
  const revisions = await fetchRevisions(wait, error === seen);
  const failure = revisions.find(({ Number: number }) => number === Revision)?.Failure;
  const target = revisions.findLast(
    (row) => row.Number < Revision && !row.Abandoned && !row.Failure,
  )?.Number;
  if (failure?.undo) return await failAfterReturn(wait, failure, target, seen);
  if (error === undefined) return;
  if (seen === undefined) throw error;

  const query = { filters: JSON.stringify({ label: [`${STACK_LABEL}=${stack}`] }) };
  const services = await tryCallRoute(api, "GET /services", { query });
  const { name, output } = seen.failed;
  // If this command changed nothing, a rollback would undo an earlier one.
  const undone = Changes.some(({ Action }) => Action !== "keep") ? target : undefined;
  const lines = describeStoppedRelease(stack, undone, name, services.ok ? services.value : []);
  const hasFailedTask = seen.failed.cause?.task !== undefined;
  throw reportFailure(wait, { name, output, reason: seen.reason, hasFailedTask, lines }, seen);
}

function toFailure(error: unknown): CommandError {
  if (error instanceof CommandError) return error;
  throw error;
}

async function fetchRevisions(
  { api, stack, response }: ReleaseWait,
  isOutcomeDue: boolean,
): Promise<StackResponse["Revisions"]> {
  const deadline = performance.now() + (isOutcomeDue ? OUTCOME_WAIT_MS_MAX : 0);
  for (;;) {
    const read = await tryCallRoute(api, "GET /skein/v1/stacks/{id}", { id: stack });
    if (!read.ok) return [];
    const { Revisions, MayReturn } = read.value;
    const isOpen = MayReturn && Revisions.at(-1)?.Number === response.Revision;
    if (!isOpen || performance.now() >= deadline) return Revisions;
    await sleep(OUTCOME_POLL_MS);
  }
}

async function failAfterReturn(
  wait: ReleaseWait,
  failure: DeploymentFailure,
  target: number | undefined,
  seen: ConvergeError | undefined,
): Promise<never> {
  const { api, stack } = wait;
  const { service: name, taskId, undo = [] } = failure;
  const output = taskId === undefined ? [] : await waitForLastOutput(api, name, taskId);

  const names = undo.filter(({ action }) => action === "returned").map(({ service }) => service);
  if (names.length > 0) printNotice(`${name} failed. Returning to revision ${target}`);
  const stuck = await waitForServices(api, names, { ...wait, digests: undefined }).catch(toFailure);

  const reason = `Cannot run service ${name}: ${failure.reason}`;
  const lines = [
    ...describeReturn(stack, target, failure),
    ...(stuck ? [`The return has not completed. ${stuck.message.split("\n")[0]}`] : []),
  ];
  const hasFailedTask = taskId !== undefined;
  throw reportFailure(wait, { name, output, reason, hasFailedTask, lines }, seen);
}

interface Report {
  readonly name: string;
  readonly output: readonly string[];
  readonly reason: string;
  readonly hasFailedTask: boolean;
  /** What became of the stack. */
  readonly lines: readonly string[];
}

function reportFailure(
  { stack, file, paths }: ReleaseWait,
  { name, output, reason, hasFailedTask, lines }: Report,
  seen: ConvergeError | undefined,
): CommandError {
  for (const line of output) printNotice(`  ${line}`);
  const key = name.slice(stack.length + 1);
  // A release can also fail before it has a task, for example on a full disk.
  const subject = hasFailedTask ? `${key} or its settings` : "the cause, on the node or";
  const text = [
    output.length === 0 ? reason : `${reason}; its last output is above`,
    ...lines,
    seen?.failed.name === name && suggestFix(seen.failed).inFile,
    `Fix ${subject} in ${file}, and run skein stack deploy again.`,
  ].filter(Boolean);
  return new CommandError(`${text.join("\n")}${adviseOnReadOnlyPaths(paths, key, output)}`);
}
