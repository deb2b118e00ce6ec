/**
 * Keeps the values of a task's variables and secrets out of what is said about the task.
 *
 * Invariants:
 *   M1. The leader masks a status before it is stored. Problems, alerts, events and rollouts quote
 *       only the store, so they need no mask of their own, whichever release the worker runs.
 */
import { secretId } from "@skein/common/ids";
import {
  createTextMask,
  listPasswords,
  listRevealingTexts,
  type TextMask,
} from "@skein/common/mask-values";
import { readMessageValues } from "@skein/common/model/message-codes";
import type { ProcessSpec, TaskSpec } from "@skein/common/model/service";
import type { Task, TaskStatus } from "@skein/common/model/task";
import type { Command } from "./command.ts";
import { nodeName } from "./node-name.ts";
import type { SecretDecryptor } from "./open-secret.ts";
import type { ClusterView } from "./view.ts";

export interface MaskDeps {
  readonly view: ClusterView;
  readonly openSecret?: SecretDecryptor | undefined;
}

/** A word or an address, as Skein's own sentences have them. */
const PLAIN_TEXT = /^(?:[a-z]+|[\d.]+[.:]\d+)$/;
/** The limit of the `shortText` schema. A mask can be longer than the piece that it replaces. */
const STATUS_TEXT_LENGTH_MAX = 1024;

/** Masks the output of a program that runs with one of these specs. */
export function createOutputMask(deps: MaskDeps, specs: readonly TaskSpec[]): TextMask {
  return createTextMask(specs.flatMap(({ process }) => listConfidentialTexts(deps, process)));
}

function listConfidentialTexts(
  { view, openSecret }: MaskDeps,
  { env, files = [], command, args, health }: ProcessSpec,
): readonly string[] {
  const variables = env.flatMap((line) => /=(.*)/s.exec(line)?.[1] ?? []);
  const secrets = files.flatMap(({ kind, id }) => {
    const secret = kind === "secret" ? view.secrets.get(secretId(id)) : undefined;
    const data = secret && openSecret?.(secret.id, secret.spec.data);
    return data === undefined ? [] : new TextDecoder().decode(data);
  });
  // An error names the program, which is the whole command if the user has quoted it by mistake.
  const [program = ""] = [...command, ...args];
  const quotedArguments = /\s(-.*)/s.exec(program)?.[1] ?? [];
  return [
    ...[variables, secrets, quotedArguments].flat().flatMap(listRevealingTexts),
    ...[...command, ...args, ...(health?.test ?? [])].flatMap(listPasswords),
  ];
}

/** Masks the statuses that a worker reports (M1), and returns any other command as it is. */
export function maskTaskReports(deps: MaskDeps, command: Command): Command {
  if (command.kind !== "report-tasks") return command;

  // Replicas fail together, and a secret can be large.
  const known = new Map<string, readonly string[]>();
  const items = command.items.map(({ taskId, status }) => {
    const task = deps.view.tasks.get(taskId);
    const hasText = (status.error ?? status.output) !== undefined;
    if (task === undefined || !hasText) return { taskId, status };

    const version = `${task.serviceId}/${task.taskIndex}`;
    const texts = known.get(version) ?? listConfidentialTexts(deps, task.spec.process);
    known.set(version, texts);
    return { taskId, status: maskStatus(deps.view, task, status, texts) };
  });
  return { ...command, items };
}

/** A status's message and warning have only Skein's words, names and addresses. */
function maskStatus(
  view: ClusterView,
  task: Task,
  status: TaskStatus,
  texts: readonly string[],
): TaskStatus {
  const { error, output } = status;
  const maskOutput = createTextMask(texts);
  const maskError = (text: string): string => {
    const [prefix, checkOutput = ""] = readMessageValues(text, "unhealthy");
    if (prefix !== undefined) return prefix + maskOutput(checkOutput);
    return createTextMask(withoutOwnWords(view, task, texts, text))(text);
  };
  return {
    ...status,
    ...(error !== undefined && { error: maskError(error).slice(0, STATUS_TEXT_LENGTH_MAX) }),
    ...(output !== undefined && { output: maskOutput(output).slice(0, STATUS_TEXT_LENGTH_MAX) }),
  };
}

/** Skein writes the other errors. Its names and words stay, even if a variable equals one. */
function withoutOwnWords(
  view: ClusterView,
  task: Task,
  texts: readonly string[],
  error: string,
): readonly string[] {
  const { image, directory, user, command, args, mounts = [], files = [] } = task.spec.process;
  const node = task.nodeId && view.nodes.get(task.nodeId);
  const words = [...command, ...args];
  const names = [
    [task.id, task.serviceName, node && nodeName(node), image, directory, user],
    words[0]?.split(/\s/, 1),
    mounts.flatMap(({ source, target }) => [source, target]),
    files.flatMap(({ name, target }) => [name, target]),
  ].flat();
  return texts.filter((text) => {
    if (names.some((name) => name?.includes(text))) return false;
    const isQuoted = error.includes(`=${text}`) || words.some((word) => word.includes(text));
    return isQuoted || !PLAIN_TEXT.test(text);
  });
}
