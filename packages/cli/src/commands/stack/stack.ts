/** `skein stack …` deploys, updates and rolls back the contents of a Compose file as a unit. */

import type { DeployedStack, StackResponse } from "@skein/common/api/skein-responses";
import { escapeDollars } from "@skein/common/compose/interpolate";
import { mapAt } from "@skein/common/compose/tree";
import { STACK_LABEL, validateStackName } from "@skein/common/model/stack";
import { ok } from "@skein/common/result";
import { Option } from "commander";
import { stringify } from "yaml";
import type { ApiCallError, ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { formatAge } from "../../output/age.ts";
import { groupEqualBuilds, readStackBuilds, withBuiltImages } from "../../stack/builds.ts";
import { diffLines } from "../../stack/diff.ts";
import { formatIgnoredKeys } from "../../stack/ignored-keys.ts";
import { type LoadedStack, loadStack, type StackLoadOptions } from "../../stack/load.ts";
import { formatOutcome } from "../../stack/outcome.ts";
import type { ResolvedStack } from "../../stack/resolve.ts";
import { buildImage } from "../image/build-image.ts";
import { REGISTRY_AUTH_OPTION } from "../image/resolve-image.ts";
import { printServiceTable } from "../service/table.ts";
import { getCommandPath, type SkeinCommand } from "../shared/command.ts";
import { collectValues, parseCountFlag } from "../shared/flag-parsers.ts";
import { callRoute, connectApi, toCommandError } from "../shared/requests.ts";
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
import { diffPathRecords, listUnsentPaths } from "./diff-paths.ts";
import { removeStacks } from "./remove.ts";
import { addWaitFlags, fetchStackServices, type ReportFlags, reportAndWait } from "./report.ts";
import {
  checkAbsoluteBinds,
  checkMissingFiles,
  deployWithPaths,
  describeUploads,
  prepareProjectPaths,
  readRevisionPaths,
} from "./send-paths.ts";
import { RESOLVE_IMAGE_MODES, type ResolveImageMode, resolveStackImages } from "./stack-images.ts";

type FileFlags = GlobalFlags & {
  readonly composeFile?: readonly string[];
  readonly envFile?: readonly string[];
  readonly profile?: readonly string[];
};
type DeployFlags = FileFlags &
  ReportFlags & {
    readonly allowMissingFiles?: boolean;
    readonly build?: boolean;
    readonly note?: string;
    readonly replaceLabels?: boolean;
    readonly resolveImage?: ResolveImageMode;
  };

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
      const query = {
        ...(flags.to !== undefined && { to: String(flags.to) }),
        ...(flags.replaceLabels && { "replace-labels": "1" }),
      };
      const response = await callRoute(api, "POST /skein/v1/stacks/{id}/rollback", what, {
        id: name,
        query,
      });
      await reportAndWait(api, name, response, { ...flags, isRollback: true });
    });
  stack
    .subcommand("rm <stack...>", "Remove stacks and their resources")
    .option("-v, --volumes", "Also delete the volumes that the stack created, on all nodes")
    .option("-y, --yes", "Do not ask for confirmation")
    .examples("skein stack rm shop", "skein stack rm --volumes --yes preview-42")
    .run(removeStacks);
}

function toLoadOptions(flags: FileFlags): StackLoadOptions {
  const environment = new Map(
    Object.entries(process.env).flatMap(([name, value]) =>
      value === undefined ? [] : [[name, value] as const],
    ),
  );
  return {
    files: flags.composeFile ?? [],
    envFiles: flags.envFile ?? [],
    profiles: flags.profile,
    environment,
  };
}

function load(flags: FileFlags, what: string): LoadedStack {
  const loaded = loadStack(toLoadOptions(flags));
  if (!loaded.ok) throw new CommandError(`Cannot ${what}:${lines(loaded.error)}`);
  for (const name of loaded.value.unset)
    printNotice(`variable ${name} is not set, using an empty string`);
  return loaded.value;
}

function lines(all: readonly string[]): string {
  const [only] = all;
  return all.length === 1 ? ` ${only}` : all.map((line) => `\n  ${line}`).join("");
}

/** A script that rolls back after every error would undo the deployment before a refused one. */
async function deploy(given: string | undefined, flags: DeployFlags): Promise<void> {
  const attempt = { mayBeAccepted: false };
  try {
    await sendAndWait(given, flags, attempt);
  } catch (error) {
    if (!(error instanceof CommandError) || attempt.mayBeAccepted || flags.plan) throw error;
    throw new CommandError(
      `${error.message}\nNothing was deployed, so there is nothing to roll back.`,
    );
  }
}

async function sendAndWait(
  given: string | undefined,
  flags: DeployFlags,
  attempt: { mayBeAccepted: boolean },
): Promise<void> {
  const loaded = load(flags, `deploy stack ${given ?? ""}`.trim());
  const name = given ?? loaded.name;
  const what = `deploy stack ${name}`;
  const invalid = validateStackName(name);
  if (invalid !== undefined) {
    const remedy = "Give it a name, as in skein deploy myapp, or set name: in the Compose file.";
    throw new CommandError(`Cannot ${what}: ${invalid}\n${remedy}`);
  }
  const api = await connectApi(flags, what);
  const session = { api, flags, what };
  await checkAbsoluteBinds(session, { ...loaded, name }, flags.detach === true);
  const prepared = await prepareProjectPaths(session, { ...loaded, name });
  const paths = typeof prepared === "string" ? undefined : prepared;
  if (!flags.allowMissingFiles) checkMissingFiles(session, loaded, paths, flags.build !== false);
  const built = await buildStackImages(api, paths?.stack ?? { ...loaded, name }, flags);
  const mode = flags.resolveImage ?? "always";
  const { tree, headers } = await resolveStackImages(api, { name, tree: built.tree }, mode, what);
  const body = {
    Compose: tree,
    Configs: encodeContents(built, "configs"),
    Secrets: encodeContents(built, "secrets"),
    ...(flags.note === undefined ? {} : { Note: flags.note }),
    ...(paths && { Paths: describeUploads(paths) }),
  };
  const send = async (isDry: boolean): Promise<DeployedStack> => {
    const query = {
      ...(flags.replaceLabels && { "replace-labels": "1" }),
      ...(isDry && { "dry-run": "1" }),
      ...(prepared !== "unsupported" && { paths: "1" }),
    };
    const options = { id: name, query, headers, body };
    const result = await tryCallRoute(api, "POST /skein/v1/stacks/{id}", options);
    attempt.mayBeAccepted ||= !isDry && (result.ok || !isRefusal(result.error));
    if (result.ok) return result.value;
    throw toCommandError(withLineNumbers(result.error, loaded), what);
  };
  const isPlan = flags.plan === true;
  const response = await (paths ? deployWithPaths(session, paths, { send, isPlan }) : send(isPlan));
  const ignored = response.Ignored.map((row) => ({ path: row.Path, reason: row.Reason }));
  for (const line of formatIgnoredKeys(ignored, Object.keys(mapAt(tree, "services"))))
    printNotice(line);
  await reportAndWait(api, name, response, {
    ...flags,
    paths: paths?.plan.paths,
    file: loaded.fileNames,
  });
}

/** After a lost connection or a lost leader, the change may still have been written. */
function isRefusal({ status, code }: ApiCallError): boolean {
  return (status >= 400 && status < 500) || status === 501 || code === "version-conflict";
}

/** Adds file and line to the cluster's error, which names only a service and a key. */
function withLineNumbers(error: ApiCallError, { formatFinding }: LoadedStack): ApiCallError {
  const message = error.message.replaceAll(
    /^ {2}(services\.\S+): (.*)$/gm,
    (_, path: string, reason: string) => `  ${formatFinding({ path, reason })}`,
  );
  return { ...error, message };
}

function encodeContents(stack: ResolvedStack, kind: "configs" | "secrets"): Record<string, string> {
  const own = stack.contents.filter((content) => content.kind === kind);
  return Object.fromEntries(
    own.map((content) => [content.key, Buffer.from(content.data).toString("base64")]),
  );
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
  if (flags.json === true) return printJson(revisions);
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
  warnOfUnsentPaths(revisions.at(-1), flags);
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
  const changed = [
    ...diffLines(stringify(older.Compose), stringify(newer.Compose)),
    ...listChangedFiles(older, newer),
    ...diffPathRecords(readRevisionPaths(older), readRevisionPaths(newer)),
  ];
  if (flags.json === true) return printJson({ From: older, To: newer, Lines: changed });
  for (const line of changed) {
    if (line.startsWith("+")) print(colours.green(line));
    else print(line.startsWith("-") ? colours.red(line) : line);
  }
}

/** The command works in any directory, so a project that was not named may fail to load. */
function warnOfUnsentPaths(revision: Revision | undefined, flags: FileFlags): void {
  const record = revision && readRevisionPaths(revision);
  if (record === undefined || record.size === 0) return;
  const project = flags.composeFile
    ? ok(load(flags, "load the Compose file"))
    : loadStack(toLoadOptions(flags));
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

/** Returns the stack to send to the cluster. Nothing is deployed unless every build succeeds. */
async function buildStackImages(
  api: ApiClient,
  stack: LoadedStack,
  flags: { readonly build?: boolean; readonly plan?: boolean },
): Promise<ResolvedStack> {
  const { builds, findings } = readStackBuilds(stack, stack.name);
  for (const line of formatIgnoredKeys(findings.ignored, [...builds.keys()])) printNotice(line);
  const images = new Map<string, string>();
  for (const { build, services } of groupEqualBuilds(builds)) {
    const [name = ""] = build.tags;
    const use = (image: string): void => {
      for (const service of services) images.set(service, image);
    };
    use(name);
    if (flags.build === false) continue;
    // `--plan` rebuilds no existing image. It builds a missing one, or the cluster would pull it.
    const inspect = { method: "GET", path: `/images/${name}/json` } as const;
    const isReused = flags.plan === true && (await api.call(inspect)).ok;
    if (isReused)
      printNotice(`${name} would be built first, which may update ${services.join(", ")}`);
    else use((await buildImage(api, build, {})).Pinned);
  }
  return withBuiltImages(stack, images);
}
