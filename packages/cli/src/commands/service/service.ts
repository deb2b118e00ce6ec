/** `skein service …` and `skein run`, with Docker's commands and flags. */
import { nextForceUpdate } from "@skein/common/api/force-update";
import { formatGoJson } from "@skein/common/api/go-json";
import type { ApiService } from "@skein/common/api/objects";
import type { ServiceRisk } from "@skein/common/api/skein-responses";
import { parseBundleReference } from "@skein/common/bundle/reference";
import { isContainerImage } from "@skein/common/image/reference";
import { Option } from "commander";
import { type ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { type BundlePushOptions, pushBundle } from "../image/push-bundle.ts";
import { addResolveImageFlags, prepareServiceImage } from "../image/resolve-image.ts";
import { ACCEPT_OPTION, type AcceptFlags, checkLosses } from "../shared/accept-losses.ts";
import { checkServiceRollback } from "../shared/check-rollback.ts";
import { getCommandPath, type SkeinCommand } from "../shared/command.ts";
import { noteAccepted, noteCluster } from "../shared/record-attempt.ts";
import { createPathBuilder, removeObjects } from "../shared/remove.ts";
import {
  callApi,
  callRoute,
  connectApi,
  getServiceName,
  toCommandError,
  updateSpec,
} from "../shared/requests.ts";
import { CommandError, print, printJson, printJsonText, printNotice } from "../shared/target.ts";
import { sendRollback } from "../shared/undo-rollback.ts";
import { printSpecChanges, withHiddenValues } from "./changes.ts";
import type { ServiceCommandFlags, WrittenService } from "./finish.ts";
import {
  BUNDLE_OPTION,
  DETACH_OPTION,
  finishServiceCommand,
  QUIET_OPTION,
  TIMEOUT_OPTION,
} from "./finish.ts";
import { type NetworkUpdateFlags, resolveNetworkIds } from "./flags/network.ts";
import { addSecretConfigFlags, resolveSecretConfigFlags } from "./flags/secret-config.ts";
import { addSpecFlags, applyCreateFlags, applySpecFlags } from "./flags/spec-flags.ts";
import { ensureServiceCommand } from "./list.ts";
import { addLogsCommand } from "./logs.ts";
import { addOneOffCommand } from "./one-off.ts";
import { addRunCommand } from "./run.ts";
import { createServiceSpec, ensureObjectAt, getContainerSpec, type SpecJson } from "./spec.ts";
import { addStopHint } from "./stop.ts";
import { addServiceTopCommand } from "./top.ts";

type UpdateFlags = ServiceCommandFlags & {
  readonly to?: string;
  readonly replicas?: number;
  readonly force?: boolean;
  readonly rollback?: boolean;
  readonly ignoreMajority?: boolean;
  readonly args?: string;
  readonly image?: string;
  readonly resolveImage?: boolean;
} & NetworkUpdateFlags;

export function addServiceCommands(program: SkeinCommand): void {
  const service = ensureServiceCommand(program);
  addCreate(service);
  for (const parent of [service, program]) {
    addShortVerbs(parent);
    addChange(parent);
    addShow(parent);
  }
  addOneOffCommand(service);
  addHistory(service);
  addRename(service);
  addLogsCommand(service);
  addServiceTopCommand(service);
  addRunCommand(program);
  addRestart(program);
  addStopHint(program);
}

/** The most common commands also work without `service`: `skein rm` is `skein service rm`. */
function addShortVerbs(parent: SkeinCommand): void {
  const self = getCommandPath(parent);
  parent
    .subcommand("scale <service=replicas...>", "Set the number of replicas of services")
    .option(...ACCEPT_OPTION)
    .option(...DETACH_OPTION)
    .option(...TIMEOUT_OPTION)
    .examples(`${self} scale web=5`, `${self} scale web=2 api=4`)
    .run(scale);
  parent.subcommand("rm <service...>", "Remove services").examples(`${self} rm web`).run(remove);
}

function addRestart(program: SkeinCommand): void {
  program
    .subcommand("restart <service...>", "Restart services with a rolling update")
    .option(...DETACH_OPTION)
    .option(...TIMEOUT_OPTION)
    .option(...QUIET_OPTION)
    .examples("skein restart web")
    .run(async (names: string[], flags: UpdateFlags) => {
      for (const name of names) await update(name, { ...flags, force: true });
    });
}

function addCreate(service: SkeinCommand): void {
  const command = service
    .subcommand("create <image> [command...]", "Create a service from an image")
    .option("--name <name>", "Service name");
  addResolveImageFlags(command);
  addSecretConfigFlags(addSpecFlags(command, "create"), "create")
    .option(...DETACH_OPTION)
    .option(...TIMEOUT_OPTION)
    .option(...QUIET_OPTION)
    .passThroughOptions()
    .examples(
      "skein service create --name proxy -p 8000:80 nginx",
      "skein service create --name web --replicas 3 -p 8080:3000 host node server.js",
      "skein service create --name db --constraint node.hostname==worker-1 host ./db",
    )
    .run(create);
}

function addChange(parent: SkeinCommand): void {
  const prefix = getCommandPath(parent);
  const command = parent.subcommand("update <service>", "Update a service");
  const sharedFlags = command.options.length;
  addResolveImageFlags(command);
  addSecretConfigFlags(addSpecFlags(command, "update"), "update")
    .option("--args <command>", "New command and arguments, separated by spaces")
    .option("--image <image>", "New image")
    .option(...BUNDLE_OPTION)
    .option("--force", "Replace the tasks even if nothing changed")
    .option("--rollback", "Roll back to the previous version")
    .addOption(
      new Option("--ignore-majority", "Let the update that waits for a majority go on").conflicts(
        command.options.slice(sharedFlags).map((option) => option.attributeName()),
      ),
    )
    .option(...DETACH_OPTION)
    .option(...TIMEOUT_OPTION)
    .option(...QUIET_OPTION)
    .examples(
      `${prefix} update --env-add GREETING=hi --update-order start-first web`,
      `${prefix} update --args 'node server.js --verbose' web`,
      `${prefix} update --publish-add 8081:3000 web`,
      `${prefix} update --bundle . web`,
      `${prefix} update --update-order blue-green --env-add VERSION=2 web`,
    )
    .run(update);
  parent
    .subcommand("rollback <service>", "Roll back a service to an earlier version")
    .option("--to <version>", "Version from skein service history (default: the previous one)")
    .option(...DETACH_OPTION)
    .option(...TIMEOUT_OPTION)
    .option(...QUIET_OPTION)
    .examples(`${prefix} rollback web`, `${prefix} rollback --to 42 web`)
    .run((name: string, flags: UpdateFlags) => update(name, { ...flags, rollback: true }));
}

function addHistory(service: SkeinCommand): void {
  service
    .subcommand("history <service>", "List the versions of a service and their changes")
    .examples("skein service history web")
    .run(history);
}

function addRename(service: SkeinCommand): void {
  service
    .command("rename <service> <name>", { hidden: true })
    .description("Explain how to replace a service, since renaming is not supported")
    .examples("skein service rename web www")
    .action((name: string, other: string) => {
      throw createRenameError(name, other);
    });
}

function addShow(parent: SkeinCommand): void {
  parent
    .subcommand("inspect <service...>", "Show details of services as JSON")
    .examples(`${getCommandPath(parent)} inspect web`)
    .run(async (names: string[], flags: ServiceCommandFlags) => {
      const what = `inspect service ${names.join(", ")}`;
      const api = await connectApi(flags, what);
      const found: unknown[] = [];
      for (const name of names) {
        const path = `/services/${encodeURIComponent(name)}?insertDefaults=true`;
        found.push(await callApi(api, { method: "GET", path, isExact: true }, what));
      }
      printJsonText(formatGoJson(found, 2));
    });
}

/** Docker rejects a rename without suggesting an alternative. */
export function createRenameError(name: string, other: string): CommandError {
  return new CommandError(
    `Cannot rename service ${name}: its tasks, addresses and DNS records depend on the name\n` +
      `Create ${other}, move the ports (skein service update --publish-rm PORT ${name}, ` +
      `--publish-add PORT ${other}), then run: skein service rm ${name}`,
  );
}

async function create(
  image: string,
  args: readonly string[],
  flags: ServiceCommandFlags & { readonly resolveImage?: boolean },
): Promise<void> {
  const what = `create service ${flags.name ?? ""}`.trimEnd();
  const api = await connectApi(flags, what);
  const headers = await prepareServiceImage(api, image, flags, what);
  const spec = createServiceSpec(image, args, flags.name ?? "");
  applyCreateFlags(spec, flags);
  (await resolveSecretConfigFlags(api, flags, what))(spec);
  const created = await callRoute(api, "POST /services/create", what, { body: spec, headers });
  created.Warnings?.forEach(printNotice);
  await finishServiceCommand(flags, [{ id: created.ID, version: 0 }]);
}

async function update(name: string, flags: UpdateFlags): Promise<void> {
  const what = `${flags.rollback === true ? "roll back" : "update"} service ${name}`;
  const api = await connectApi(flags, what);
  await noteCluster(api);
  if (flags.rollback === true && flags.to === undefined)
    await checkServiceRollback({ api, name, flags, what });
  const image = await pushServiceBundle(api, { name, flags, what });
  const headers =
    flags.image === undefined || flags.rollback === true
      ? {}
      : await prepareServiceImage(api, flags.image, flags, what);
  const given = { ...flags, ...image, ...(await resolveNetworkIds(api, flags, what)) };
  const writeFiles = await resolveSecretConfigFlags(api, flags, what);
  const edit = (service: ApiService): unknown => {
    if (flags.rollback === true) return service.Spec;
    const spec = applyUpdateFlags(service, given);
    writeFiles(spec);
    return spec;
  };
  const request = { api, kind: "services", name, what, headers, edit } as const;
  const { warnings, ...written } = await (flags.rollback === true
    ? sendRollback(what, (more) =>
        updateSpec({ ...request, query: { ...buildRollbackQuery(flags.to), ...more } }),
      )
    : updateSpec({ ...request, query: flags.ignoreMajority ? { "ignore-majority": "1" } : {} }));
  noteAccepted(name);
  warnings.forEach(printNotice);
  await finishServiceCommand(flags, [written]);
}

export function applyUpdateFlags(service: unknown, flags: UpdateFlags): SpecJson {
  const { Spec } = service as ApiService;
  const spec: SpecJson = { ...structuredClone(Spec) };
  applySpecFlags(spec, flags);
  const container = getContainerSpec(spec);
  if (flags.args !== undefined) container["Args"] = flags.args.split(/\s+/).filter((arg) => arg);
  if (flags.image !== undefined) container["Image"] = flags.image;
  // The docker CLI lists the old image's platforms here.
  if (isContainerImage(flags.image ?? "") && Spec.TaskTemplate?.Placement)
    delete ensureObjectAt(spec, "TaskTemplate", "Placement")["Platforms"];
  // A working directory on the node does not exist inside a bundle.
  if (parseBundleReference(flags.image ?? "") !== undefined && flags.workdir === undefined) {
    delete container["Dir"];
  }
  if (flags.force === true) {
    const task = ensureObjectAt(spec, "TaskTemplate");
    task["ForceUpdate"] = nextForceUpdate(Spec.TaskTemplate?.ForceUpdate);
  }
  return spec;
}

export function buildRollbackQuery(to: string | undefined): Readonly<Record<string, string>> {
  return { rollback: "previous", ...(to === undefined ? {} : { to }) };
}

async function history(name: string, flags: ServiceCommandFlags): Promise<void> {
  const what = `show the history of service ${name}`;
  const api = await connectApi(flags, what);
  const versions = await callRoute(api, "GET /skein/v1/history/{id}", what, { id: name });
  if (flags.json === true) return printJson(versions.map(withHiddenValues));
  for (const version of versions) {
    const { until } = version;
    const when = until === undefined ? "current" : `until ${until.slice(0, 19).replace("T", " ")}`;
    const marks = [when, version.failed && "failed", version.imageGone && "image gone"];
    print(`version ${version.version} (${marks.filter(Boolean).join(", ")})`);
    printSpecChanges(version.changes);
  }
}

async function scale(
  pairs: readonly string[],
  flags: ServiceCommandFlags & AcceptFlags,
): Promise<void> {
  const wanted = pairs.map((pair) => {
    const match = /^(.+)=(\d{1,9})$/.exec(pair);
    if (match !== null) return { name: match[1] ?? "", replicas: Number(match[2]) };
    throw new CommandError(`Cannot scale ${pair}: expected <service>=<replicas>, such as web=5`);
  });
  const all = `scale service ${wanted.map(({ name }) => name).join(", ")}`;
  const api = await connectApi(flags, all);
  await noteCluster(api);
  const risks: ServiceRisk[] = [];
  for (const { name, replicas } of wanted)
    risks.push(...(await fetchScaleRisks(api, name, replicas)));
  await checkLosses({ risks }, flags, all);

  const written: WrittenService[] = [];
  for (const { name, replicas } of wanted) {
    const what = `scale service ${name}`;
    const edit = (service: ApiService) => applyUpdateFlags(service, { ...flags, replicas });
    const { warnings, ...service } = await updateSpec({ api, kind: "services", name, what, edit });
    noteAccepted(name);
    warnings.forEach(printNotice);
    written.push(service);
  }
  await finishServiceCommand(flags, written);
}

export async function fetchScaleRisks(
  api: ApiClient,
  name: string,
  replicas: number,
): Promise<readonly ServiceRisk[]> {
  const what = `scale service ${name}`;
  const found = await callRoute(api, "GET /services/{id}", what, { id: name, isExact: true });
  // The plan places every new task, and the risks are the same for any number above one.
  const body = applyUpdateFlags(found, { replicas: Math.min(replicas, 2) });
  const plan = await tryCallRoute(api, "POST /skein/v1/plan", {
    query: { service: found.ID },
    body,
  });
  if (plan.ok) return plan.value.risks ?? [];

  // The update itself reports a spec that is refused.
  const isAnswered = plan.error.status >= 400 && plan.error.status <= 501;
  if (isAnswered) return [];
  throw toCommandError(plan.error, what);
}

function remove(names: readonly string[], flags: ServiceCommandFlags): Promise<void> {
  return removeObjects({ noun: "service", path: createPathBuilder("/services") }, names, flags);
}

interface BundleUpdate {
  readonly name: string;
  readonly flags: Pick<BundlePushOptions, "quiet"> & { readonly bundle?: string };
  readonly what: string;
}

/** Pushes the directory as the next version of the service's bundle, or as its first. */
async function pushServiceBundle(
  api: ApiClient,
  { name, flags, what }: BundleUpdate,
): Promise<{ readonly image?: string }> {
  if (flags.bundle === undefined) return {};
  const service = await callRoute(api, "GET /services/{id}", what, { id: name });
  const { Image: image = "", Args: command = [] } = service.Spec.TaskTemplate?.ContainerSpec ?? {};
  const bundle = parseBundleReference(image)?.name ?? getServiceName(service);
  return pushBundle(api, { ...flags, name: bundle, directory: flags.bundle, command }, what);
}
