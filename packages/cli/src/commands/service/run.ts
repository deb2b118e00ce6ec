/** `skein run` starts a program as a service, or rolls out its new code when run again. */

import { resolve } from "node:path";
import { nextForceUpdate } from "@skein/common/api/force-update";
import type { ApiService, ApiServiceSpec } from "@skein/common/api/objects";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { Option } from "commander";
import type { ApiCallError, ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { findDockerfile } from "../../build/context.ts";
import { plural } from "../../output/text.ts";
import { describeTiedBinds, tieServiceBinds } from "../../stack/bind-data.ts";
import { toImageName } from "../../stack/builds.ts";
import { BUILD_ARG_OPTION, parseBuildArgs } from "../image/build.ts";
import { buildImage } from "../image/build-image.ts";
import { deriveNameFromDirectory, pushBundle } from "../image/push-bundle.ts";
import { ACCEPT_OPTION, checkLosses } from "../shared/accept-losses.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { confirm, isInteractive } from "../shared/confirm.ts";
import { collectValues } from "../shared/flag-parsers.ts";
import { noteAccepted, noteCluster, noteName } from "../shared/record-attempt.ts";
import {
  callRoute,
  connectApi,
  getServiceName,
  toCommandError,
  updateSpec,
} from "../shared/requests.ts";
import { CommandError, findLocalCluster, printNotice } from "../shared/target.ts";
import { printSpecChanges } from "./changes.ts";
import type { WrittenService } from "./finish.ts";
import {
  BUNDLE_OPTION,
  DETACH_OPTION,
  finishServiceCommand,
  QUIET_OPTION,
  TIMEOUT_OPTION,
} from "./finish.ts";
import { addSecretConfigFlags, resolveSecretConfigFlags } from "./flags/secret-config.ts";
import { addSpecFlags, applyCreateFlags } from "./flags/spec-flags.ts";
import { addLocalNetwork } from "./local-network.ts";
import { printLogs } from "./logs.ts";
import { carryPortOver } from "./observed-port.ts";
import { moveMountsIntoImage } from "./project-mounts.ts";
import { describeDroppedVariables, describeOtherSource, SOURCE_DIRECTORY_LABEL } from "./rerun.ts";
import {
  checkQuotedCommand,
  describeMisplacedOptions,
  findMisplacedOptions,
  parseRunLine,
  type RunLine,
  suggestRunUpdate,
} from "./run-line.ts";
import { type DerivedFlags, namesProject, type RunFlags, runProject } from "./run-project.ts";
import { formatSelfCommand } from "./self-command.ts";
import { addShellPath, keepEnvironmentLocal } from "./shell-path.ts";
import { createServiceSpec, ensureObjectAt, type SpecJson } from "./spec.ts";
import { runAndPrintError, watchDirectory } from "./watch.ts";
import { isProgramHere, withDefaultWorkdir } from "./workdir.ts";

interface Started extends WrittenService {
  /** The service is new, or none of its tasks served before. */
  readonly isFresh: boolean;
}

export function addRunCommand(program: SkeinCommand): void {
  let argv: readonly string[] = process.argv.slice(2);
  let derived: DerivedFlags = {};
  const rerun = async (words: readonly string[], found: DerivedFlags = {}): Promise<void> => {
    argv = words;
    derived = found;
    await program.parseAsync(words, { from: "user" });
  };
  const command = program
    .command("run [command...]")
    .summary("Run a project or a program as a service")
    .description(
      "Run a program from the current directory as a service. " +
        "Given a directory, run its project by its Dockerfile, Procfile, package.json " +
        "or index.html. To run a container image, use skein service create.",
    )
    .option("--name <name>", "Service name")
    .option("--update", "Update the service if it already exists")
    .option(...ACCEPT_OPTION)
    .option("--watch", "Redeploy whenever a file changes, and follow the logs")
    .option(
      "--watch-ignore <pattern>",
      "Files that --watch ignores, in .gitignore syntax",
      collectValues,
    )
    .option(...BUNDLE_OPTION)
    .addOption(
      new Option("--build <directory>", "Build an image from this directory and run it").conflicts(
        "bundle",
      ),
    )
    .option(...BUILD_ARG_OPTION, collectValues);
  addSecretConfigFlags(addSpecFlags(command, "create"), "create")
    .option(...DETACH_OPTION)
    .option(...TIMEOUT_OPTION)
    .option(...QUIET_OPTION)
    .passThroughOptions()
    .examples(
      "skein run .",
      "skein run --name web --replicas 3 -p 8080:3000 -- node server.js",
      "skein run --name web --bundle . -- node server.js",
      "skein run --build . -p 8080:3000",
      "skein run --update --name web -p 8080:3000 -- node server.js",
      "skein run --watch --watch-ignore '*.db' -p 8080:3000 -- node server.js",
      "skein run --name redis -v data:/data -- redis-server --dir /data",
      "skein run --name tick -- sh -c 'while true; do date; sleep 1; done'",
    )
    .run((args: string[], flags: RunFlags) => {
      if (args.length === 0 && flags.build === undefined) {
        command.error("error: missing required argument 'command'", {
          code: "commander.missingArgument",
        });
      }
      const line = parseRunLine(argv, args, process.stderr.isTTY !== true);
      if (derived.project === undefined && namesProject(line, flags))
        return runProject(command, line, rerun);
      return run(line, { ...flags, ...derived });
    });
}

async function run(line: RunLine, flags: RunFlags): Promise<void> {
  const directory = resolve(flags.build ?? flags.bundle ?? flags.workdir ?? ".");
  // After an entrypoint, which an image may have too, the first word is an argument.
  if ((flags.build ?? flags.entrypoint) === undefined) {
    const error = checkQuotedCommand(line, (program) => isProgramHere(program, directory));
    if (error !== undefined) throw new CommandError(error);
  }
  const finish = (started: Started): Promise<void> =>
    finishServiceCommand(flags, [started], started);
  if (flags.watch !== true) return finish(await startAndWarn(line, flags));
  const name = flags.name ?? deriveNameFromDirectory(directory);
  const again = { ...flags, name };
  const watched = flags.project?.watched ?? { directory, ignored: flags.watchIgnore ?? [] };
  const first = async (): Promise<void> => {
    const started = await startAndWarn(line, again);
    void runAndPrintError(() => printLogs(name, { ...flags, follow: true, tail: 0 }));
    await runAndPrintError(() => finish(started));
    printNotice(`Watching ${watched.directory}. Press Ctrl-C to stop; ${name} keeps running.`);
  };
  await watchDirectory(watched, first, async () =>
    finish(await start(line, { ...again, ...(await flags.project?.rebuild()) })),
  );
}

/** Misplaced options get only a warning, because the program may have options of those names. */
async function startAndWarn(line: RunLine, flags: RunFlags): Promise<Started> {
  const started = await start(line, flags);
  const misplaced = findMisplacedOptions(line);
  if (misplaced === undefined) return started;
  const { id } = started;
  const what = `watch service ${id}`;
  const service = await callRoute(await connectApi(flags, what), "GET /services/{id}", what, {
    id,
  });
  printNotice(
    describeMisplacedOptions(misplaced, getServiceName(service), formatSelfCommand(flags)),
  );
  return started;
}

/** Runs from an image, a bundle or the working directory. */
async function start(line: RunLine, flags: RunFlags): Promise<Started> {
  const directory = flags.build ?? flags.bundle;
  if (directory === undefined)
    return createOrUpdate("host", line, withDefaultWorkdir(flags, line.command));
  const name = flags.name ?? deriveNameFromDirectory(directory);
  const what = flags.build ? `build ${name}` : `run ${line.command[0]} in a bundle`;
  if (flags.build !== undefined) noteName(name);
  const api = await connectApi(flags, what);
  await noteCluster(api);
  if (flags.build === undefined) {
    const original = flags.project?.directory;
    const bundle = { ...flags, name, directory, original, command: line.command };
    const { image } = await pushBundle(api, bundle, what);
    return createOrUpdate(image, line, flags);
  }
  const build = {
    directory,
    tags: [toImageName(name)],
    args: parseBuildArgs(flags.buildArg),
    isTransient: true,
  };
  return createOrUpdate((await buildImage(api, build, flags)).Pinned, line, { ...flags, name });
}

function buildRunSpec(image: string, line: RunLine, flags: RunFlags): SpecJson {
  const spec = createServiceSpec(image, line.command, flags.name ?? "");
  applyCreateFlags(spec, flags);
  if (flags.build !== undefined && !findDockerfile(flags.build)) moveMountsIntoImage(spec);

  const isLocal = findLocalCluster(flags) !== undefined;
  const source = flags.project?.directory ?? flags.build ?? flags.bundle;
  // A deployment to servers must give the same spec from any checkout.
  if (source !== undefined && (isLocal || flags.watch))
    ensureObjectAt(spec, "Labels")[SOURCE_DIRECTORY_LABEL] ??= resolve(source);
  if (flags.build === undefined && isLocal) {
    addShellPath(spec);
    addLocalNetwork(spec, flags);
    if (flags.bundle !== undefined) keepEnvironmentLocal(spec, line.command[0] ?? "");
  }
  return spec;
}

async function createOrUpdate(image: string, line: RunLine, flags: RunFlags): Promise<Started> {
  const what = `create service ${flags.name ?? ""}`.trimEnd();
  const api = await connectApi(flags, what);
  await noteCluster(api);
  const spec = buildRunSpec(image, line, flags);
  (await resolveSecretConfigFlags(api, flags, what))(spec);
  const { labels, paths } = tieServiceBinds(spec);
  const body = { ...spec, Labels: labels };
  const created = await tryCallRoute(api, "POST /services/create", { body });
  if (created.ok) {
    noteAccepted(flags.name ?? created.value.ID);
    printTiedBinds(flags.name ?? "The service", paths);
    created.value.Warnings?.forEach(printNotice);
    return { id: created.value.ID, version: 0, isFresh: true };
  }
  const error = toCommandError(created.error, what);
  const exists = hasMessageCode(created.error, "service-name-taken");
  // Without --name, a second attempt collides with the first one's port, not with its name.
  const other = exists ? flags.name : findPortOwner(created.error, flags);
  if (other === undefined) throw error;
  const explained = await tryCallRoute(api, "GET /skein/v1/explain/{name}", { id: other });
  const { serving, problems = [] } = explained.ok ? explained.value : {};
  if (exists && (flags.update || flags.watch || isInteractive(flags))) {
    const written = await updateExisting(api, spec, flags);
    if (written === undefined) throw error;
    return { ...written, isFresh: serving === 0 };
  }
  const isFailing = serving === 0 || problems.some(({ failures }) => failures !== undefined);
  if (!isFailing) throw error;
  throw new CommandError(
    `${error.message.split("\n")[0]}\nA service stays even if its tasks do not run. ` +
      `Replace it with --update --name ${other}, or remove it with skein service rm ${other}.` +
      suggestRunUpdate(line, other),
  );
}

function printTiedBinds(service: string, paths: readonly string[]): void {
  if (paths.length > 0) printNotice(describeTiedBinds({ service, paths }));
}

/** The message is Docker's. */
function findPortOwner({ message }: ApiCallError, { name }: RunFlags): string | undefined {
  return name === undefined ? /already in use by service '(.+?)'/.exec(message)?.[1] : undefined;
}

/** Shows the changes and applies them if the user agrees. Returns undefined if not. */
async function updateExisting(
  api: ApiClient,
  spec: SpecJson,
  flags: RunFlags,
): Promise<WrittenService | undefined> {
  const name = flags.name ?? "";
  const what = `update service ${name}`;
  const current = await callRoute(api, "GET /services/{id}", what, { id: name, isExact: true });
  await carryPortOver(api, current, spec, flags);
  const edit = (found: ApiService): SpecJson => buildRedeploySpec(found, spec, flags);
  const query = { service: name };
  const after = edit(current);
  const plan = await callRoute(api, "POST /skein/v1/plan", what, { query, body: after });
  const changes = plan.changes.filter((change) => !change.path.endsWith("ForceUpdate"));
  const tasks = plan.replaced;
  const from = flags.project?.directory ?? flags.build ?? flags.bundle ?? flags.workdir ?? ".";
  const code = tasks === 0 ? "" : `, ${plural(tasks, "task")} replaced, with the code in ${from}`;
  printNotice(`${name} exists: ${plural(changes.length, "setting")} changed${code}`);
  printSpecChanges(changes, printNotice);

  const otherSource = flags.watch && describeOtherSource(current.Spec, spec);
  for (const warning of [describeDroppedVariables(current.Spec, spec), otherSource])
    if (warning) printNotice(warning);
  const shouldAsk = !flags.update && isInteractive(flags) && (!flags.watch || otherSource);
  if (shouldAsk && !(await confirm("Roll it out?", !otherSource))) return undefined;
  await checkLosses({ rerun: { before: current.Spec, after }, risks: plan.risks }, flags, what);

  const { warnings, ...written } = await updateSpec({ api, kind: "services", name, what, edit });
  noteAccepted(name);
  printTiedBinds(
    name,
    tieServiceBinds({ ...after, Labels: Object(spec["Labels"]) }, current.Spec).paths,
  );
  warnings.forEach(printNotice);
  return written;
}

/** The spec for an existing service. It keeps its replicas unless `--replicas` is given. */
export function buildRedeploySpec(found: ApiService, spec: SpecJson, flags: RunFlags): SpecJson {
  const next = structuredClone(spec);
  const mode = found.Spec.Mode;
  if (flags.replicas === undefined && mode?.Replicated !== undefined) {
    if ((next as ApiServiceSpec).Mode?.Replicated !== undefined) next["Mode"] = mode;
  }
  // The replicas that it keeps may need the network.
  if (findLocalCluster(flags) !== undefined && flags.build === undefined)
    addLocalNetwork(next, flags);
  next["Labels"] = tieServiceBinds(next, found.Spec).labels;
  // A bundle or an image is pinned in the spec. Other code needs a forced update to be reloaded.
  const forced = found.Spec.TaskTemplate?.ForceUpdate ?? 0;
  ensureObjectAt(next, "TaskTemplate")["ForceUpdate"] =
    (flags.build ?? flags.bundle) === undefined ? nextForceUpdate(forced) : forced;
  return next;
}
