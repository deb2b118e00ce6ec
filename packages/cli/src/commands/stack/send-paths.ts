/**
 * Sends the paths beside a Compose file to a cluster on other machines. Everything is checked
 * first, then bundles and volumes are uploaded, and the stack is written last.
 */
import { existsSync, mkdirSync, realpathSync } from "node:fs";
import os from "node:os";
import { basename, dirname } from "node:path";
import type { EngineMount } from "@skein/common/api/container-shape";
import type { ApiService } from "@skein/common/api/objects";
import { type NodePaths, PATH_CHECK_PATHS_MAX } from "@skein/common/api/path-check";
import type { DeployedStack, StackResponse } from "@skein/common/api/skein-responses";
import { formatBundleReference } from "@skein/common/bundle/reference";
import { STACK_LABEL } from "@skein/common/model/stack";
import { digestArchive, packDirectory } from "@skein/common/system/bundle/pack";
import { type PathRecord, readPathRecord } from "@skein/compose/path-record";
import type { ComposeDiagnostic, YamlTree } from "@skein/compose/tree";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { CONFIG_BYTES_MAX } from "../../limits.ts";
import { formatSystemError } from "../../local/paths.ts";
import { createProgressLine } from "../../output/progress.ts";
import { readBoundedFile } from "../../read-text.ts";
import { findMissingBinds, listRequiredBinds } from "../../stack/absolute-binds.ts";
import { hasDataBinds, tieStackBinds } from "../../stack/bind-data.ts";
import type { LoadedStack } from "../../stack/load.ts";
import { listMissingFiles } from "../../stack/missing-files.ts";
import { type PlannedPath, toBundleEntries } from "../../stack/project-paths/contents.ts";
import type { DeployedBind, PathFacts } from "../../stack/project-paths/decide.ts";
import type { StampedEntry } from "../../stack/project-paths/entries.ts";
import { type PathPlan, planProjectPaths, reportPaths } from "../../stack/project-paths/plan.ts";
import {
  listSentFiles,
  needsBundle,
  rewriteComposePaths,
} from "../../stack/project-paths/rewrite.ts";
import { createPathScanner } from "../../stack/project-paths/scan.ts";
import { listProjectPaths, type ProjectPath } from "../../stack/project-paths/uses.ts";
import { packVolumePaths } from "../../stack/project-paths/volume-archive.ts";
import { findBundleChanges } from "../image/bundle-changes.ts";
import { pushBundle } from "../image/push-bundle.ts";
import { toUnlistedCopy } from "../resource/volume-choice.ts";
import { claimUploadedCopy, fetchVolumeList } from "../resource/volume-table.ts";
import { prepareVolumeUpload, toTransferError } from "../resource/volume-transfer.ts";
import { buildFilterQuery, callRoute, getServiceName, toCommandError } from "../shared/requests.ts";
import {
  CommandError,
  findLocalCluster,
  type GlobalFlags,
  orFail,
  print,
  printNotice,
} from "../shared/target.ts";

export interface PathSession {
  readonly api: ApiClient;
  readonly flags: GlobalFlags;
  readonly what: string;
}

interface PathBundle {
  readonly path: PlannedPath;
  readonly directory: string;
  readonly entries: readonly StampedEntry[];
  readonly digest: string;
  readonly image: string;
  readonly subpath?: string;
}

export interface PreparedPaths {
  /** Its tree and contents have what the paths became. */
  readonly stack: LoadedStack;
  readonly plan: PathPlan;
  readonly facts: PathFacts;
  readonly bundles: readonly PathBundle[];
  /** The revision on which the plan is based, or 0. */
  readonly revision: number;
}

/** Changes nothing. Undefined if the stack has no such paths. */
export async function prepareProjectPaths(
  session: PathSession,
  stack: LoadedStack,
): Promise<PreparedPaths | undefined> {
  const { api, what } = session;
  const refuse = (findings: readonly ComposeDiagnostic[]) => toRefusal(what, stack, findings);
  const found = listProjectPaths(stack.tree, stack.pathKeys);
  if (!found.ok) throw refuse(found.error);
  if (found.value.length === 0) return undefined;
  const revisions = await fetchStoredRevisions(api, stack.name, what);
  const facts = await gatherFacts(session, stack, { paths: found.value, revisions });
  const planned = planProjectPaths(found.value, facts);
  if (!planned.ok) {
    throw refuse(
      planned.error.map(({ path: { uses }, reason }) => {
        const [use] = uses;
        return { path: use ? `services.${use.service}.volumes.${use.index}` : "", reason };
      }),
    );
  }
  const plan = planned.value;
  const bundles = await Promise.all(
    plan.paths.filter(needsBundle).map((path) => describeBundle(api, path, stack.name)),
  ).catch((error: unknown) => {
    throw new CommandError(`Cannot ${what}: ${formatSystemError(error)}`);
  });
  const byKey = new Map(bundles.map((bundle) => [bundle.path.key, bundle]));
  const tree = rewriteComposePaths(stack.tree, { ...plan, bundles: byKey, facts });
  const sent = plan.paths
    .flatMap((path) => listSentFiles(path, stack.name))
    .map(({ kind, name: key, source }) => {
      return { kind, key, data: orFail(readBoundedFile(source, CONFIG_BYTES_MAX), what) };
    });
  const rewritten = { ...stack, tree, contents: [...stack.contents, ...sent] };
  return { stack: rewritten, plan, facts, bundles, revision: revisions.at(-1)?.Number ?? 0 };
}

function toRefusal(what: string, stack: LoadedStack, findings: readonly ComposeDiagnostic[]) {
  const lines = findings.map((found) => stack.formatFinding(found).replaceAll("\n", "\n    "));
  return new CommandError(`Cannot ${what}:${lines.map((line) => `\n  ${line}`).join("")}`);
}

/**
 * Refuses a new bind mount whose absolute source is on no node. A detached deployment only gets a
 * warning, because its tasks may wait for the path.
 */
export async function checkAbsoluteBinds(
  session: PathSession,
  stack: LoadedStack,
  isDetached: boolean,
): Promise<void> {
  const required = listRequiredBinds(stack.tree).filter((use) => !stack.pathKeys.has(use.source));
  if (required.length === 0) return;
  const deployed = await fetchDeployedBinds(session, stack.name);
  const added = required.filter(
    (use) =>
      !deployed.some(({ service, source }) => service === use.service && source === use.source),
  );
  const nodes = await checkPathsOnNodes(session, [...new Set(added.map(({ source }) => source))]);
  const missing = findMissingBinds(added, nodes);
  if (missing.length > 0 && !isDetached) throw toRefusal(session.what, stack, missing);
  for (const finding of missing) printNotice(stack.formatFinding(finding));
}

/** Ties the services of `sent`, the tree of the request, to the data in their absolute paths. */
export async function tieAbsoluteBinds(session: PathSession, stack: LoadedStack, sent: YamlTree) {
  if (!hasDataBinds(stack)) return { tree: sent, tied: [] };
  const services = await fetchServicesOfStack(session, stack.name);
  const revisions = await fetchStoredRevisions(session.api, stack.name, session.what);
  return tieStackBinds(stack, sent, {
    labels: new Map(services.map((found) => [getServiceName(found), found.Spec.Labels ?? {}])),
    // The cast is safe: parsed JSON holds only maps, lists and scalars.
    revisions: revisions.map(({ Compose }) => Compose as YamlTree),
  });
}

export function checkMissingFiles(
  { what }: PathSession,
  stack: LoadedStack,
  paths: PreparedPaths | undefined,
  isBuilt: boolean,
): void {
  const problems = listMissingFiles(stack, paths, isBuilt);
  if (problems.length === 0) return;
  const remedy = "Nothing was changed. To deploy anyway, add --allow-missing-files.";
  throw new CommandError(`Cannot ${what}:\n  ${problems.join("\n  ")}\n${remedy}`);
}

type Revisions = StackResponse["Revisions"];

export async function fetchStoredRevisions(
  api: ApiClient,
  id: string,
  what: string,
): Promise<Revisions> {
  const response = await tryCallRoute(api, "GET /skein/v1/stacks/{id}", { id });
  if (response.ok) return response.value.Revisions;
  if (response.error.status === 404) return [];
  throw toCommandError(response.error, what);
}

export function readRevisionPaths({ Compose }: Revisions[number]): PathRecord {
  // The cast is safe: parsed JSON holds only maps, lists and scalars.
  return readPathRecord(Compose as YamlTree);
}

async function gatherFacts(
  session: PathSession,
  { name: stack, around, tree }: LoadedStack,
  { paths, revisions }: { readonly paths: readonly ProjectPath[]; readonly revisions: Revisions },
): Promise<PathFacts> {
  const { api, flags, what } = session;
  const stored = new Map(revisions.flatMap((revision) => [...readRevisionPaths(revision)]));
  const binds = await fetchDeployedBinds(session, stack);
  const sources = paths.map(({ source }) => source);
  const earlier = [...stored.values()].flatMap(({ kind, name }) => (kind === "bind" ? name : []));
  const asked = [around.directory, ...sources, ...earlier, ...binds.map(({ source }) => source)];
  const nodes = await checkPathsOnNodes(session, [...new Set(asked)]);
  const isLocalCluster = findLocalCluster(flags) !== undefined;
  const hostname = os.hostname();
  const isHere = ({ Hostname, Found }: NodePaths): boolean =>
    Hostname === hostname && Found.includes(around.directory);
  const { copies } = await fetchVolumeList(api, what);
  return {
    stack,
    stored,
    binds,
    volumes: new Set(copies.map(({ volume }) => volume)),
    nodes,
    isLocal: isLocalCluster || nodes.every(isHere),
    hostname,
    uid: process.getuid?.(),
    scan: createPathScanner(tree),
  };
}

/** Empty if there is no such stack. */
export function fetchServicesOfStack(
  { api, what }: PathSession,
  stack: string,
): Promise<readonly ApiService[]> {
  const query = buildFilterQuery([`label=${STACK_LABEL}=${stack}`], what);
  return callRoute(api, "GET /services", what, { query });
}

async function fetchDeployedBinds(
  session: PathSession,
  stack: string,
): Promise<readonly DeployedBind[]> {
  return (await fetchServicesOfStack(session, stack)).flatMap((found) => {
    const service = getServiceName(found).slice(stack.length + 1);
    const mounts: readonly EngineMount[] = found.Spec.TaskTemplate?.ContainerSpec?.Mounts ?? [];
    return mounts.flatMap(({ Type = "bind", Source = "", Target = "" }) => {
      const [source = "", target = ""] = [Source, Target].map((at) => at.replace(/(?<=.)\/$/, ""));
      return Type === "bind" && source.startsWith("/") ? [{ service, source, target }] : [];
    });
  });
}

/** Asks once more if a node gave no answer. */
async function checkPathsOnNodes(
  session: PathSession,
  paths: readonly string[],
): Promise<readonly NodePaths[]> {
  const first = await askNodes(session, paths);
  const hasAnswered = (node: NodePaths): boolean => node.Error === undefined;
  if (first.every(hasAnswered)) return first;
  const second = await askNodes(session, paths);
  return second.map((node) => first.filter(hasAnswered).find(({ ID }) => ID === node.ID) ?? node);
}

async function askNodes(
  { api, what }: PathSession,
  paths: readonly string[],
): Promise<readonly NodePaths[]> {
  const nodes = new Map<string, NodePaths>();
  for (let at = 0; at < paths.length; at += PATH_CHECK_PATHS_MAX) {
    const body = { Paths: paths.slice(at, at + PATH_CHECK_PATHS_MAX) };
    const { Nodes } = await callRoute(api, "POST /skein/v1/paths/check", what, { body });
    for (const node of Nodes) {
      const earlier = nodes.get(node.ID);
      nodes.set(node.ID, {
        ...earlier,
        ...node,
        Found: [...(earlier?.Found ?? []), ...node.Found],
      });
    }
  }
  return [...nodes.values()];
}

async function describeBundle(
  api: ApiClient,
  path: PlannedPath,
  stack: string,
): Promise<PathBundle> {
  const real = realpathSync(path.source);
  const isFile = path.entries[0]?.kind === "file";
  const directory = isFile ? dirname(real) : real;
  const entries = toBundleEntries(path.entries, real);
  const name = getBundleName(path, stack);
  const changes = await findBundleChanges(api, { name, root: directory, entries });
  const digest = changes.digest ?? (await digestArchive(packDirectory(directory, entries))).digest;
  const image = formatBundleReference({ name, digest });
  return { path, directory, entries, digest, image, ...(isFile && { subpath: basename(real) }) };
}

function getBundleName({ place: { kind, name } }: PlannedPath, stack: string): string {
  return kind === "bundle" ? name : `${stack}_${name}`;
}

/** `Paths` of the deployment's request. */
export function describeUploads({ revision, plan, bundles }: PreparedPaths): object {
  const Bundles = bundles.map(({ image }) => image);
  return { Revision: revision, Fill: [...plan.fills.keys()], Bundles };
}

interface Deployment {
  /** Sends the stack, or with `isDry` only has it checked. */
  readonly send: (isDry: boolean) => Promise<DeployedStack>;
  /** The result of a dry run. */
  readonly checked: DeployedStack;
  /** Nothing is to be sent or changed. */
  readonly isPlan: boolean;
}

/** Deploys, and prints what each path became. The result has that too, for `--json`. */
export async function deployWithPaths(
  session: PathSession,
  prepared: PreparedPaths,
  { send, checked, isPlan }: Deployment,
): Promise<DeployedStack> {
  const { plan, facts } = prepared;
  const { Fills: fills = [] } = checked;
  if (!isPlan) {
    createMissingSources(prepared, session.what);
    await pushPathBundles(session, prepared);
    // The store cannot check a service without its bundles, and a refusal must fill no volume.
    if (fills.length > 0 && prepared.bundles.length > 0) await send(true);
    for (const fill of fills) {
      await fillVolume(session, fill, {
        parts: plan.fills.get(fill.Volume) ?? [],
        stack: facts.stack,
      });
    }
  }
  const response = isPlan ? checked : await send(false);
  const filled = new Map<string, readonly string[]>();
  for (const { Volume, Node } of fills) filled.set(Volume, [...(filled.get(Volume) ?? []), Node]);
  const reports = reportPaths(plan, facts, filled);
  for (const { Path, Description } of session.flags.json === true ? [] : reports) {
    print(`${Path}: ${Description}`);
  }
  return {
    ...response,
    Warnings: [...reports.flatMap(({ Warnings }) => Warnings), ...response.Warnings],
    Paths: reports.map(({ Path, Kind, Name, Description }) => ({ Path, Kind, Name, Description })),
  };
}

async function pushPathBundles(session: PathSession, { bundles, stack }: PreparedPaths) {
  const { api, what } = session;
  for (const { path, directory, entries, digest, image } of bundles) {
    const options = { name: getBundleName(path, stack.name), directory, entries, digest };
    const pushed = await pushBundle(api, options, what);
    if (pushed.image === image) continue;
    throw new CommandError(`Cannot ${what}: ${path.key} changed while it was sent\nDeploy again.`);
  }
}

/** The volume appears whole or not at all, and the node refuses to replace one. */
async function fillVolume(
  { api, what }: PathSession,
  { Volume: volume, Node: node, NodeID: nodeId }: NonNullable<DeployedStack["Fills"]>[number],
  { parts, stack }: { readonly parts: readonly PlannedPath[]; readonly stack: string },
): Promise<void> {
  const key = parts[0]?.key;
  const op = { api, volume, what: `${what}: sending ${key} to ${node} failed`, copies: [] };
  const copy = toUnlistedCopy(volume, { node, nodeId, nodeState: "ready" });
  const progress = createProgressLine(process.stderr, true);
  try {
    progress.update(`Sending ${key} to ${node}`);
    const path = await prepareVolumeUpload(op, copy, false);
    const labels = { [STACK_LABEL]: stack };
    const content = () => packVolumePaths(parts, { createdAs: volume, labels });
    const sent = await api.upload(path, { type: "application/x-tar", content });
    if (!sent.ok && sent.error.status !== 0) throw toTransferError(op, sent.error);
    if (!sent.ok) throw new CommandError(`Cannot ${op.what}: ${sent.error.message}`);
    await claimUploadedCopy(op, copy);
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    const { copies } = await fetchVolumeList(api, what, volume).catch(() => ({ copies: [] }));
    // The node's own remedy is for `skein volume restore`, and would overwrite the volume.
    const [cause] = copies.some((other) => other.nodeId === nodeId)
      ? [`Cannot ${what}: volume ${volume} has appeared on ${node}, and is not overwritten`]
      : error.message.replace(/; use --replace.*/, "").split("\n");
    throw new CommandError(`${cause}\nNo service was changed. Deploy again.`);
  } finally {
    progress.done();
  }
}

/** Compose creates the missing source of a bind mount. That is possible only on this machine. */
function createMissingSources({ plan, facts }: PreparedPaths, what: string): void {
  for (const { key, place, uses } of facts.isLocal ? plan.paths : []) {
    const isWanted = place.kind === "bind" && uses.some(({ createsSource }) => createsSource);
    if (!isWanted || existsSync(place.name)) continue;
    try {
      mkdirSync(place.name, { recursive: true });
    } catch (error) {
      throw new CommandError(
        `Cannot ${what}: ${key} cannot be created (${formatSystemError(error)})`,
      );
    }
  }
}
