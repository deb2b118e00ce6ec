/** `skein stack …` deploys, updates and rolls back the contents of a Compose file as a unit. */

import type { StackResponse } from "@skein/common/api/skein-responses";
import { STACK_LABEL } from "@skein/common/model/stack";
import { ok } from "@skein/common/result";
import { escapeDollars } from "@skein/compose/interpolate";
import { Option } from "commander";
import { stringify } from "yaml";
import { formatAge } from "../../output/age.ts";
import { diffLines } from "../../stack/diff.ts";
import { withHiddenCompose } from "../../stack/hide-values.ts";
import { loadStack } from "../../stack/load.ts";
import { formatOutcome } from "../../stack/outcome.ts";
import { REGISTRY_AUTH_OPTION } from "../image/resolve-image.ts";
import { printServiceTable } from "../service/table.ts";
import { ACCEPT_OPTION } from "../shared/accept-losses.ts";
import { checkStackRollback } from "../shared/check-rollback.ts";
import { getCommandPath, type SkeinCommand } from "../shared/command.ts";
import { collectValues, parseCountFlag } from "../shared/flag-parsers.ts";
import { callRoute, connectApi, retryOnConflict } from "../shared/requests.ts";
import {
  CommandError,
  colours,
  type GlobalFlags,
  print,
  printJson,
  printNotice,
  printTable,
} from "../shared/target.ts";
import { type ListFlags, printTaskTable } from "../shared/tasks.ts";
import { sendRollback } from "../shared/undo-rollback.ts";
import { type DeployFlags, deploy } from "./deploy.ts";
import { diffPathRecords, listUnsentPaths } from "./diff-paths.ts";
import { type FileFlags, load, toLoadOptions } from "./load-files.ts";
import { removeStacks } from "./remove.ts";
import { addWaitFlags, fetchStackServices, reportAndWait } from "./report.ts";
import { readRevisionPaths } from "./send-paths.ts";
import { RESOLVE_IMAGE_MODES } from "./stack-images.ts";

type Revision = StackResponse["Revisions"][number];

const REPLACE_LABELS_OPTION = [
  "--replace-labels",
  "Also remove the protections that were added outside the file",
] as const;

export function addStackCommands(program: SkeinCommand): void {
  const stack = program.subcommand("stack", "Manage stacks");
  for (const parent of [stack, program]) addDeploy(parent);
  addConfig(stack);
  addShow(stack);
  addRollbackAndRemove(stack);
}

function addFileFlags(command: SkeinCommand): SkeinCommand {
  return command
    .option(
      "-c, --compose-file <file>",
      "Path of a Compose file, or - for standard input (repeatable)",
      collectValues,
    )
    .option(
      "--env-file <file>",
      "Read variables from this file instead of .env (repeatable)",
      collectValues,
    )
    .option("--profile <name>", "Enable a Compose profile (repeatable)", collectValues);
}

function addDeploy(parent: SkeinCommand): void {
  const prefix = getCommandPath(parent);
  addWaitFlags(addFileFlags(parent.command("deploy [stack]")))
    .description("Create or update a stack from a Compose file")
    .option("--plan", "Show the changes without applying them")
    .option("--no-build", "Do not build images")
    .option("--allow-missing-files", "Accept missing submodules, LFS pointers and emptied paths")
    .option(...ACCEPT_OPTION)
    .addOption(
      new Option(
        "--resolve-image <when>",
        "Check registries for moved tags: always (default), changed or never",
      ).choices(RESOLVE_IMAGE_MODES),
    )
    .option(...REGISTRY_AUTH_OPTION)
    .option("--wait", "Wait for the tasks to run, and show logs on failure (default)")
    .option(...REPLACE_LABELS_OPTION)
    .option("--note <text>", "Description to store with the revision")
    .examples(`${prefix} deploy -c compose.yml shop`, `${prefix} deploy --plan shop`)
    .run(deploy);
}

function addConfig(stack: SkeinCommand): void {
  addFileFlags(stack.command("config"))
    .description("Print the Compose file after merging and interpolation")
    .examples("skein stack config -c compose.yml -c production.yml")
    .run((flags: FileFlags) => {
      const { tree } = load(flags, "load the Compose file");
      if (flags.json === true) printJson(JSON.parse(JSON.stringify(tree, escapeVariables)));
      else process.stdout.write(stringify(tree, escapeVariables, { compat: "yaml-1.1" }));
    });
}

/** Escapes `$`, so that the printed file can be deployed again with the same meaning. */
function escapeVariables(_key: unknown, value: unknown): unknown {
  return typeof value === "string" ? escapeDollars(value) : value;
}

function addShow(stack: SkeinCommand): void {
  stack.subcommand("ls", "List stacks").examples("skein stack ls").run(listStacks);
  stack
    .subcommand("ps <stack>", "List the tasks of a stack")
    .option("--no-trunc", "Do not truncate IDs")
    .examples("skein stack ps shop")
    .run(async (name: string, flags: ListFlags) => {
      const what = `list the tasks of stack ${name}`;
      const api = await connectApi(flags, what);
      await fetchStackServices(api, name, what);
      await printTaskTable(api, [`label=${STACK_LABEL}=${name}`], flags);
    });
  stack
    .subcommand("services <stack>", "List the services of a stack")
    .examples("skein stack services shop")
    .run(listServices);
  stack
    .subcommand("history <stack>", "List the revisions of a stack")
    .examples("skein stack history shop")
    .run(history);
  addFileFlags(
    stack.subcommand("diff <stack> [from] [to]", "Compare two revisions, by default the last two"),
  )
    .examples("skein stack diff shop", "skein stack diff shop 3 5")
    .run((name: string, from: string | undefined, to: string | undefined, flags: FileFlags) =>
      diff(name, [from, to], flags),
    );
}

function addRollbackAndRemove(stack: SkeinCommand): void {
  addWaitFlags(stack.subcommand("rollback <stack>", "Roll back a stack to an earlier revision"))
    .option(
      "--to <revision>",
      "Revision from skein stack history (default: the last good one before this)",
      parseCountFlag,
    )
    .option(...REPLACE_LABELS_OPTION)
    .examples("skein stack rollback shop", "skein stack rollback --to 3 shop")
    .run(async (name: string, flags: DeployFlags & { readonly to?: number }) => {
      const what = `roll back stack ${name}`;
      const api = await connectApi(flags, what);
      if (flags.to === undefined) await checkStackRollback({ api, name, flags, what });
      const query = {
        ...(flags.to !== undefined && { to: String(flags.to) }),
        ...(flags.replaceLabels && { "replace-labels": "1" }),
      };
      const response = await sendRollback(what, (more) =>
        retryOnConflict(() =>
          callRoute(api, "POST /skein/v1/stacks/{id}/rollback", what, {
            id: name,
            query: { ...query, ...more },
          }),
        ),
      );
      await reportAndWait(api, name, response, { ...flags, isRollback: true });
    });
  stack
    .subcommand("rm <stack...>", "Remove stacks and their resources")
    .option("-v, --volumes", "Also delete the volumes that the stack created, on all nodes")
    .option("-y, --yes", "Do not ask for confirmation")
    .examples("skein stack rm shop", "skein stack rm --volumes --yes preview-42")
    .run(removeStacks);
}

async function listStacks(flags: GlobalFlags): Promise<void> {
  const what = "list stacks";
  const stacks = await callRoute(await connectApi(flags, what), "GET /skein/v1/stacks", what);
  if (flags.json === true) return printJson(stacks);
  const rows = stacks.map((stack) => {
    const revision = stack.Revision;
    const since = Date.parse(stack.UpdatedAt);
    return [
      stack.Name,
      String(stack.Services),
      revision === 0 ? "-" : String(revision),
      Number.isNaN(since) ? "-" : `${formatAge(Date.now() - since)} ago`,
    ];
  });
  printTable(["NAME", "SERVICES", "REVISION", "UPDATED"], rows);
}

async function listServices(name: string, flags: GlobalFlags): Promise<void> {
  const what = `list the services of stack ${name}`;
  const api = await connectApi(flags, what);
  const services = await fetchStackServices(api, name, what);
  if (flags.json === true) return printJson(services);
  await printServiceTable(api, services);
}

async function fetchRevisions(name: string, flags: GlobalFlags): Promise<readonly Revision[]> {
  const what = `read stack ${name}`;
  const api = await connectApi(flags, what);
  return (await callRoute(api, "GET /skein/v1/stacks/{id}", what, { id: name })).Revisions;
}

async function history(name: string, flags: GlobalFlags): Promise<void> {
  const revisions = await fetchRevisions(name, flags);
  if (flags.json === true) return printJson(revisions.map((one) => withHiddenCompose(one)));
  const rows = revisions
    .toReversed()
    .map((revision) => [
      String(revision.Number),
      `${formatAge(Date.now() - Date.parse(revision.At))} ago`,
      revision.Note,
      formatOutcome(revision),
    ]);
  printTable(["REVISION", "WHEN", "NOTE", "OUTCOME"], rows);
}

async function diff(
  name: string,
  [from, to]: readonly [string | undefined, string | undefined],
  flags: FileFlags,
): Promise<void> {
  const revisions = await fetchRevisions(name, flags);
  warnOfUnsentPaths(name, revisions.at(-1), flags);
  const find = (wanted: string | undefined, fallback: number): Revision => {
    const found =
      wanted === undefined
        ? revisions.at(fallback)
        : revisions.find((revision) => revision.Number === Number(wanted));
    if (found !== undefined) return found;
    const stored = revisions.map((revision) => revision.Number).join(", ");
    const what =
      wanted === undefined ? "there is only one revision" : `revision ${wanted} not found`;
    throw new CommandError(
      `Cannot compare revisions of stack ${name}: ${what} (available: ${stored})`,
    );
  };
  const older = find(from, -2);
  const newer = find(to, -1);
  const shown = { From: withHiddenCompose(older), To: withHiddenCompose(newer, older) };
  const changed = [
    ...diffLines(stringify(shown.From.Compose), stringify(shown.To.Compose)),
    ...listChangedFiles(older, newer),
    ...diffPathRecords(readRevisionPaths(older), readRevisionPaths(newer)),
  ];
  if (flags.json === true) return printJson({ ...shown, Lines: changed });
  for (const line of changed) {
    if (line.startsWith("+")) print(colours.green(line));
    else print(line.startsWith("-") ? colours.red(line) : line);
  }
}

/** The command works in any directory, so a project that was not named may fail to load. */
function warnOfUnsentPaths(name: string, revision: Revision | undefined, flags: FileFlags): void {
  const record = revision && readRevisionPaths(revision);
  if (record === undefined || record.size === 0) return;
  const project = flags.composeFile
    ? ok(load(flags, "load the Compose file", name))
    : loadStack(toLoadOptions(flags, name));
  if (!project.ok) return;
  for (const warning of listUnsentPaths(project.value, record)) printNotice(warning);
}

/** A revision does not hold the contents of its files, but other contents have another name. */
function listChangedFiles(older: Revision, newer: Revision): readonly string[] {
  return newer.Files.flatMap(({ Kind, Key, Name }) => {
    const before = older.Files.find((file) => file.Kind === Kind && file.Key === Key)?.Name;
    if (before === undefined || before === Name) return [];
    const noun = Kind === "secrets" ? "secret" : "config";
    return [`~ ${noun} ${Key} changed: ${before} -> ${Name}`];
  });
}
