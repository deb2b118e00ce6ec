/**
 * Keeps the values of a task's variables, arguments and secrets out of what is said about the task.
 *
 * Invariants:
 *   M1. The leader masks a status before it is stored. Problems, alerts, events and rollouts quote
 *       only the store, so they need no mask of their own, whichever release the worker runs.
 */
import { configId, secretId } from "@skein/common/ids";
import {
  createTextMask,
  listPasswords,
  listRevealingTexts,
  type TextMask,
} from "@skein/common/mask-values";
import {
  findScriptArgument,
  hideMisplacedWords,
  splitProgram,
} from "@skein/common/model/command-words";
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
const OPTION_NAME = /^--[a-z-]+$/;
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
  const programs = [command[0] ?? args[0] ?? "", health?.test[0] ?? ""];
  const misplaced = programs.map((program) => splitProgram(program).hidden);
  return [
    ...[variables, secrets, misplaced].flat().flatMap(listRevealingTexts),
    ...[...command, ...args, ...(health?.test ?? [])].flatMap(listPasswords),
  ];
}

/** The arguments of the command and of the health check, without the names of options. */
function listArguments({ command, args, health }: ProcessSpec): readonly string[] {
  return [[...command, ...args], health?.test ?? []].flatMap((argv) => {
    const first = findScriptArgument(argv) === undefined ? 1 : 2;
    const words = argv.slice(first).filter((word) => !OPTION_NAME.test(word));
    return words.flatMap((word) => listRevealingTexts(word.replace(/^[\w-]+=/, "")));
  });
}

/** A worker of 0.17.0 quotes the action that fails in a config's template, or its target. */
function listTemplateActions(view: ClusterView, { files = [] }: ProcessSpec): readonly string[] {
  return files.flatMap(({ kind, id }) => {
    const spec = kind === "config" ? view.configs.get(configId(id))?.spec : undefined;
    if (spec?.templating === undefined) return [];
    const actions = [...new TextDecoder().decode(spec.data).matchAll(/\{\{-?([^{}]*?)-?\}\}/g)];
    return actions.flatMap(([, action = ""]) => {
      const [, target] = action.split(/["`]/);
      return [`{{${action.trim()}}}`, ...(target === undefined ? [] : [`target ${target}`])];
    });
  });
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
  const { process } = task.spec;
  const words = listArguments(process);
  const maskOutput = createTextMask([...texts, ...words]);
  const maskError = (text: string): string => {
    const [prefix, checkOutput = ""] = readMessageValues(text, "unhealthy");
    if (prefix !== undefined) return prefix + maskOutput(checkOutput);
    const quoted = [
      ...texts,
      ...words.filter((word) => !PLAIN_TEXT.test(word)),
      ...listTemplateActions(view, process),
    ];
    const shown = hideNames(process, text);
    return createTextMask(withoutOwnWords(view, task, quoted, shown))(shown);
  };
  return {
    ...status,
    ...(error !== undefined && { error: maskError(error).slice(0, STATUS_TEXT_LENGTH_MAX) }),
    ...(output !== undefined && { output: maskOutput(output).slice(0, STATUS_TEXT_LENGTH_MAX) }),
  };
}

/** Names a secret or config by its id, and the program without a value in the same word. */
function hideNames({ command, args, files = [] }: ProcessSpec, error: string): string {
  let shown = hideMisplacedWords(error, command[0] ?? args[0] ?? "");
  for (const { kind, name, id } of files) {
    for (const end of [" failed", ":"]) {
      shown = shown.replaceAll(`${kind} ${name}${end}`, `${kind} ${id}${end}`);
    }
  }
  return shown;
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
    [splitProgram(words[0] ?? "").shown, findScriptArgument(words)],
    mounts.flatMap(({ source, target }) => [source, target]),
    files.flatMap(({ name, target }) => [name, target]),
  ].flat();
  return texts.filter((text) => {
    if (names.some((name) => name?.includes(text))) return false;
    const isQuoted = error.includes(`=${text}`) || words.some((word) => word.includes(text));
    return isQuoted || !PLAIN_TEXT.test(text);
  });
}
