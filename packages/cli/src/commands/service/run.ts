/** `skein run` starts a program as a service, or rolls out its new code when run again. */

import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { nextForceUpdate } from "@skein/common/api/force-update";
import type { ApiService, ApiServiceSpec } from "@skein/common/api/objects";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { Option } from "commander";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { plural } from "../../output/text.ts";
import { toImageName } from "../../stack/builds.ts";
import { BUILD_ARG_OPTION, parseBuildArgs } from "../image/build.ts";
import { buildImage } from "../image/build-image.ts";
import { deriveNameFromDirectory, pushBundle } from "../image/push-bundle.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { collectValues } from "../shared/flag-parsers.ts";
import { callRoute, connectApi, toCommandError, updateSpec } from "../shared/requests.ts";
import { printNotice } from "../shared/target.ts";
import { printSpecChanges } from "./changes.ts";
import type { ServiceCommandFlags } from "./finish.ts";
import { BUNDLE_OPTION, DETACH_OPTION, finishServiceCommand, QUIET_OPTION } from "./finish.ts";
import { addSecretConfigFlags, resolveSecretConfigFlags } from "./flags/secret-config.ts";
import { addSpecFlags, applyCreateFlags } from "./flags/spec-flags.ts";
import { printLogs } from "./logs.ts";
import { createServiceSpec, ensureObjectAt, type SpecJson } from "./spec.ts";
import { runAndPrintError, watchDirectory } from "./watch.ts";
import { withDefaultWorkdir } from "./workdir.ts";

interface RunFlags extends ServiceCommandFlags {
  readonly build?: string;
  readonly buildArg?: readonly string[];
  readonly update?: boolean;
  readonly watchIgnore?: readonly string[];
  readonly replicas?: number;
}

export function addRunCommand(program: SkeinCommand): void {
  const command = program
    .command("run [command...]")
    .summary("Run a program as a service")
    .description(
      "Run a program from the current directory as a service. " +
        "To run a container image, use skein service create.",
    )
    .option("--name <name>", "Service name")
    .option("--update", "Update the service if it already exists")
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
    .option(...QUIET_OPTION)
    .passThroughOptions()
    .examples(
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
      return run(args, flags);
    });
}

async function run(args: readonly string[], flags: RunFlags): Promise<void> {
  if (flags.watch !== true) return finishServiceCommand(flags, [await start(args, flags)]);
  const directory = resolve(flags.build ?? flags.bundle ?? flags.workdir ?? ".");
  const name = flags.name ?? deriveNameFromDirectory(directory);
  const again = { ...flags, name, update: true };
  const first = async (): Promise<void> => {
    const id = await start(args, again);
    void runAndPrintError(() => printLogs(name, { ...flags, follow: true, tail: 0 }));
    await runAndPrintError(() => finishServiceCommand(flags, [id]));
    printNotice(`Watching ${directory}. Press Ctrl-C to stop; ${name} keeps running.`);
  };
  await watchDirectory({ directory, ignored: flags.watchIgnore ?? [] }, first, async () =>
    finishServiceCommand(flags, [await start(args, again)]),
  );
}

/** Runs from an image, a bundle or the working directory. Returns the id of the service. */
async function start(args: readonly string[], flags: RunFlags): Promise<string> {
  if (flags.build !== undefined) return startBuilt(flags.build, args, flags);
  if (flags.bundle === undefined)
    return createOrUpdate("host", args, withDefaultWorkdir(flags, args));
  const name = flags.name ?? deriveNameFromDirectory(flags.bundle);
  const what = `run ${args[0] ?? ""} in a bundle`;
  const api = await connectApi(flags, what);
  const { image } = await pushBundle(api, { ...flags, name, directory: flags.bundle }, what);
  return createOrUpdate(image, args, flags);
}

async function startBuilt(
  directory: string,
  args: readonly string[],
  flags: RunFlags,
): Promise<string> {
  const name = flags.name ?? deriveNameFromDirectory(directory);
  const build = { directory, tags: [toImageName(name)], args: parseBuildArgs(flags.buildArg) };
  const { Pinned } = await buildImage(await connectApi(flags, `build ${name}`), build, flags);
  return createOrUpdate(Pinned, args, { ...flags, name });
}

async function createOrUpdate(
  image: string,
  args: readonly string[],
  flags: RunFlags,
): Promise<string> {
  const what = `create service ${flags.name ?? ""}`.trimEnd();
  const api = await connectApi(flags, what);
  const spec = createServiceSpec(image, args, flags.name ?? "");
  applyCreateFlags(spec, flags);
  (await resolveSecretConfigFlags(api, flags, what))(spec);
  const created = await tryCallRoute(api, "POST /services/create", { body: spec });
  if (created.ok) {
    created.value.Warnings?.forEach(printNotice);
    return created.value.ID;
  }
  const exists = hasMessageCode(created.error, "service-name-taken");
  if (!exists || !(flags.update === true || isInteractive(flags)))
    throw toCommandError(created.error, what);
  const id = await updateExisting(api, spec, flags);
  if (id === undefined) throw toCommandError(created.error, what);
  return id;
}

/** Prompts only on a terminal. A script gets the error. */
function isInteractive({ json }: RunFlags): boolean {
  return process.stdin.isTTY === true && process.stderr.isTTY === true && json !== true;
}

/** Shows the changes and applies them if the user agrees. Returns the id, or undefined if not. */
async function updateExisting(
  api: ApiClient,
  spec: SpecJson,
  flags: RunFlags,
): Promise<string | undefined> {
  const name = flags.name ?? "";
  const what = `update service ${name}`;
  const current = await callRoute(api, "GET /services/{id}", what, { id: name, isExact: true });
  const edit = (found: ApiService): SpecJson => buildRedeploySpec(found, spec, flags);
  const query = { service: name };
  const plan = await callRoute(api, "POST /skein/v1/plan", what, { query, body: edit(current) });
  const changes = plan.changes.filter((change) => !change.path.endsWith("ForceUpdate"));
  const tasks = plan.replaced;
  const from = flags.build ?? flags.bundle ?? flags.workdir ?? ".";
  const code = tasks === 0 ? "" : `, ${plural(tasks, "task")} replaced, with the code in ${from}`;
  printNotice(`${name} exists: ${plural(changes.length, "setting")} changed${code}`);
  printSpecChanges(changes, printNotice);
  if (flags.update !== true && !(await confirm("Roll it out? [Y/n] "))) return undefined;
  const { id, warnings } = await updateSpec({ api, kind: "services", name, what, edit });
  warnings.forEach(printNotice);
  return id;
}

/** The spec for an existing service. It keeps its replicas unless `--replicas` is given. */
export function buildRedeploySpec(found: ApiService, spec: SpecJson, flags: RunFlags): SpecJson {
  const next = structuredClone(spec);
  const mode = found.Spec.Mode;
  if (flags.replicas === undefined && mode?.Replicated !== undefined) {
    if ((next as ApiServiceSpec).Mode?.Replicated !== undefined) next["Mode"] = mode;
  }
  // A bundle or an image is pinned in the spec. Other code needs a forced update to be reloaded.
  const forced = found.Spec.TaskTemplate?.ForceUpdate ?? 0;
  ensureObjectAt(next, "TaskTemplate")["ForceUpdate"] =
    (flags.build ?? flags.bundle) === undefined ? nextForceUpdate(forced) : forced;
  return next;
}

function confirm(prompt: string): Promise<boolean> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  return new Promise((settle) => {
    terminal.on("SIGINT", () => process.exit(130));
    // End of input counts as no.
    terminal.on("close", () => settle(false));
    terminal.question(prompt, (reply) => {
      settle(/^(y(es)?)?$/i.test(reply.trim()));
      terminal.close();
    });
  });
}
