/**
 * The volume endpoints of this node. engine/volumes/store.ts stores the volumes.
 *
 * Invariants:
 *   V1. A volume is not removed while a running or starting task, or any standalone container,
 *       mounts it. An ended task holds no volume, because it never starts again.
 *   V2. In a cluster, a volume that a service could use is pruned only if the leader allows it.
 */

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { containerId, isStandalone } from "@skein/common/api/container";
import { toContainerSummary } from "@skein/common/api/container-list";
import { type ListFilters, matchesFilter, matchesLabels } from "@skein/common/api/filters";
import { compareApiVersions } from "@skein/common/api/match-route";
import { isTruthyParameter } from "@skein/common/api/query";
import { formatWallTime } from "@skein/common/api/time";
import { errorMessage } from "@skein/common/error-message";
import { formatMachineFault } from "@skein/common/model/machine-fault";
import { isTerminal } from "@skein/common/model/task-state";
import { validateVolumeName } from "@skein/common/model/volume-name";
import { findMountPoint } from "@skein/common/system/fs/remove-tree";
import {
  ApiException,
  beginStream,
  empty,
  errorReply,
  json,
  orThrow,
  type Reply,
  SENT_REPLY,
} from "@skein/common/system/http/reply";
import type { RouteRequest } from "@skein/common/system/http/router";
import { hasQueryFlag, requireBody, requireFilters } from "@skein/common/system/http/router";
import { withTaskImages } from "@skein/common/system/image/task-images";
import { ANONYMOUS } from "../engine/volumes/anonymous-copies.ts";
import {
  ANONYMOUS_VOLUME_LABEL,
  IDENTITY,
  RETIRED,
  readIdentity,
} from "../engine/volumes/inventory.ts";
import type { Volume } from "../engine/volumes/store.ts";
import { listLocalContainers } from "./containers/lookup.ts";
import { withLayerSizes } from "./containers/size.ts";
import type { ContainerDeps, LocalContainer } from "./deps.ts";
import { decodeGoBody, volumeCreateShape } from "./request-shapes.ts";

export async function listVolumes(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const filters = requireFilters(request, ["dangling", "driver", "label", "name"]);
  const all = await deps.volumes.list();
  // `docker volume rm $(docker volume ls -qf dangling=true)` is a prune too.
  const unused = filters.has("dangling")
    ? await selectUnused(deps, all, "list unused volumes")
    : [];
  const dangling = new Set(unused);
  const shown = all.filter((volume) => matches(volume, dangling.has(volume), filters));
  return json({ Volumes: shown.map(toEngine), Warnings: null });
}

function matches({ name, labels }: Volume, isUnused: boolean, filters: ListFilters): boolean {
  const isDangling = (wanted: string): boolean => isTruthyParameter(wanted) === isUnused;
  return (
    matchesFilter(filters, "name", (part) => name.includes(part)) &&
    matchesFilter(filters, "driver", (driver) => driver === "local") &&
    matchesFilter(filters, "dangling", isDangling) &&
    matchesLabels(filters, "label", labels)
  );
}

/** V2. Throws if that cannot be known. */
async function selectUnused(
  deps: ContainerDeps,
  volumes: readonly Volume[],
  what: string,
): Promise<readonly Volume[]> {
  const { volumeReporter: reporter } = deps;
  const idle = volumes.filter(({ name }) => listVolumeUsers(deps, name).length === 0);
  if (idle.length > 0 && deps.standalone.hasUnreadableRecords()) {
    const faults = deps.standalone.faults().map(formatMachineFault).join("\n");
    const reason = "a container whose record cannot be read may use them";
    throw new ApiException(409, "volume-in-use", `Cannot ${what}: ${reason}\n${faults}`);
  }
  if (reporter === undefined) return idle;
  const names = idle.map(({ name }) => name);
  const unused = await new Promise<readonly string[] | undefined>((resolve) =>
    reporter.findUnused(names, resolve),
  );
  const allowed = new Set(unused);
  if (unused !== undefined) return idle.filter(({ name }) => allowed.has(name));
  if (names.every((name) => deps.volumes.inventory.isUnusedAnonymous(name))) return idle;
  const message =
    `Cannot ${what}: no leader has said which ones ` +
    "services need\nTry again when the cluster has one.";
  throw new ApiException(503, "unavailable", message);
}

/** Lets the leader learn of a change before the client's next command: in `names`, or in any. */
export function reportChange(
  { volumeReporter: reporter }: ContainerDeps,
  names?: readonly string[],
): Promise<void> {
  return new Promise((done) => (reporter === undefined ? done() : reporter.report(done, names)));
}

const NO_CLUSTER_VOLUMES = "cluster volumes need storage plugins, which are not supported";

export async function createVolume(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const body = orThrow(decodeGoBody(volumeCreateShape, await requireBody(request)));
  const { Name: name = "", Driver: driver = "", DriverOpts, Labels = {} } = body;
  if (body.ClusterVolumeSpec !== undefined) {
    return errorReply(501, "unsupported", `Cannot create volume ${name}: ${NO_CLUSTER_VOLUMES}`);
  }
  if (driver !== "" && driver !== "local") {
    const message = `error looking up volume plugin ${driver}: plugin "${driver}" not found`;
    return errorReply(404, "plugin-not-found", message);
  }
  const options = Object.keys(DriverOpts ?? {}).length === 0 ? undefined : DriverOpts;
  const labels = name === "" ? { ...Labels, [ANONYMOUS_VOLUME_LABEL]: "" } : Labels;
  const chosen = name || randomBytes(32).toString("hex");
  const created = await deps.volumes.create(chosen, labels, undefined, options);
  if (!created.ok) return errorReply(400, "bad-request", created.error);
  await reportChange(deps, [chosen]);
  return json(toEngine(created.value), 201);
}

export async function inspectVolume(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const found = await deps.volumes.find(request.subject);
  return found === undefined ? noSuchVolume(request.subject) : json(toEngine(found));
}

/** Always fails: Docker can update only cluster volumes. */
export function updateVolume(_deps: ContainerDeps, { subject }: RouteRequest): Reply {
  return errorReply(501, "unsupported", `Cannot update volume ${subject}: ${NO_CLUSTER_VOLUMES}`);
}

export async function removeVolume(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const { subject } = request;
  if ((await deps.volumes.find(subject)) === undefined) {
    return hasQueryFlag(request, "force") ? empty(204) : noSuchVolume(subject);
  }
  const users = listVolumeUsers(deps, subject);
  if (users.length > 0) {
    const message = `remove ${subject}: volume is in use - [${users.join(", ")}]`;
    return errorReply(409, "volume-in-use", message);
  }
  const refusal = deps.volumes.access.checkChange(subject);
  if (refusal !== undefined)
    return errorReply(409, "volume-in-use", `remove ${subject}: ${refusal}`);
  await deps.volumes.remove(subject);
  await reportChange(deps, [subject]);
  return empty(204);
}

function noSuchVolume(name: string): Reply {
  return errorReply(404, "volume-not-found", `get ${name}: no such volume`);
}

/**
 * Since API 1.42, named volumes are kept unless the filter `all` is set. `skein volume prune` lists
 * the volumes with `dry-run`, and then deletes each one that the user confirmed by its `name`.
 */
export async function pruneVolumes(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const filters = requireFilters(request, ["all", "label", "label!"]);
  const isOld = compareApiVersions(request.apiVersion, "1.42") < 0;
  const withNamed = isOld || (filters.get("all") ?? []).some(isTruthyParameter);
  const excluded = filters.get("label!") ?? [];
  const selected = (await deps.volumes.list()).filter(({ name, labels, options }) => {
    if (name !== (request.query.get("name") ?? name)) return false;
    // As in Docker: removing a volume with options frees nothing, and would lose the options.
    if (options !== undefined) return false;
    if (!withNamed && !Object.hasOwn(labels, ANONYMOUS_VOLUME_LABEL)) return false;
    if (excluded.some((label) => matchesLabels(new Map([["label", [label]]]), "label", labels))) {
      return false;
    }
    return matchesLabels(filters, "label", labels);
  });
  const sizes = new Map<Volume, number>();
  for (const volume of await selectUnused(deps, selected, "prune volumes")) {
    sizes.set(volume, Math.max(0, await deps.volumes.size(volume.path)));
  }
  const names: string[] = [];
  let bytes = 0;
  for (const [volume, size] of sizes) {
    // Measuring and deleting take time, in which a service or a container may have been created.
    const [unused] = await selectUnused(deps, [volume], "prune volumes");
    if (unused === undefined || listVolumeUsers(deps, volume.name).length > 0) continue;
    if (deps.volumes.access.checkChange(volume.name) !== undefined) continue;
    if (findMountPoint(join(volume.path, "..")) !== undefined) continue;
    if (!hasQueryFlag(request, "dry-run")) await deps.volumes.remove(volume.name);
    names.push(volume.name);
    bytes += size;
  }
  await reportChange(deps);
  return json({ VolumesDeleted: names, SpaceReclaimed: bytes });
}

/** `docker system df`: reports images, containers, volumes and the build cache. */
export async function serveDiskUsage(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const types = request.query.getAll("type");
  const wants = (type: string): boolean => types.length === 0 || types.includes(type);
  const images = wants("image") ? await deps.images.usage().catch((error: Error) => error) : {};
  if (images instanceof Error) return errorReply(503, "images-unavailable", images.message);
  const Volumes = [];
  for (const volume of wants("volume") ? await deps.volumes.list() : []) {
    const Size = await deps.volumes.size(volume.path);
    const UsageData = { RefCount: listVolumeUsers(deps, volume.name).length, Size };
    Volumes.push({ ...toEngine(volume), UsageData });
  }
  const Containers = wants("container") ? await measureContainers(deps) : [];
  const measure = (path: string) => deps.volumes.size(path);
  const BuildCache = wants("build-cache") ? await deps.builder.usage(measure) : [];
  const BuilderSize = BuildCache.reduce((sum, { Size }) => sum + Size, 0);
  const others = { Containers, Volumes, BuildCache, BuilderSize };
  return json({ LayersSize: 0, Images: [], ...images, ...others });
}

async function measureContainers(deps: ContainerDeps): Promise<readonly object[]> {
  const context = { now: Date.now(), networkId: "", withSize: true };
  const rows = await withTaskImages(listLocalContainers(deps), deps.images.readConfig);
  return (await withLayerSizes(deps, rows)).map((row) => toContainerSummary(row, context));
}

function toEngine({ name, path, labels, options, createdAt }: Volume): object {
  return {
    CreatedAt: formatWallTime(createdAt - (createdAt % 1000)),
    Driver: "local",
    Labels: Object.keys(labels).length === 0 ? null : labels,
    Mountpoint: path,
    Name: name,
    Options: options ?? null,
    Scope: "local",
  };
}

/** The ids of the containers that hold the volume (V1). */
function listVolumeUsers(deps: ContainerDeps, name: string): readonly string[] {
  return listVolumeHolders(deps, name).map(({ taskId }) => containerId(taskId));
}

export function listVolumeHolders(deps: ContainerDeps, name: string): readonly LocalContainer[] {
  const holds = (mount: { readonly kind: string; readonly source: string }): boolean =>
    mount.kind === "volume" && mount.source === name;
  return listLocalContainers(deps)
    .filter((container) => !isTerminal(container.status.state) || isStandalone(container))
    .filter(({ spec }) => spec.process.mounts?.some(holds) === true);
}

/**
 * A node's part in `skein volume backup`, `restore` and `rm`: GET sends a volume as a tar, POST
 * receives one, DELETE removes it. `check=true` only validates. None of them touches a volume that
 * is in use, except a GET with `live=true`. A POST replaces a volume only with `replace=true`.
 *
 * In a GET, `NAME@ID` is the directory with that identity, or the standby with that ID.
 */
export async function transferVolume(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const { incoming, response, query } = request;
  const given = query.get("name") ?? "";
  const [name = "", copy] = given.split("@");
  const isLive = incoming.method === "GET" && query.get("live") === "true";
  const requireUnused = (): void => {
    if (isLive || listVolumeUsers(deps, name).length === 0) return;
    throw new ApiException(409, "volume-in-use", "it is in use; scale its service to 0 first");
  };
  try {
    const problem = checkTransferName(deps, request, name);
    if (problem !== undefined) throw new Error(problem);
    if (copy !== undefined && incoming.method !== "GET")
      return await changeCopy(deps, request, name, copy);
    if (copy !== undefined) return await sendCopy(deps, request, { name, copy }, requireUnused);
    requireUnused();
    const lock = incoming.method === "GET" ? undefined : deps.volumes.inventory.findLock(name);
    if (lock !== undefined) throw new ApiException(409, "volume-in-use", lock);
    const unmounted = deps.volumes.inventory.findMissingDisk(name);
    if (unmounted !== undefined && incoming.method !== "DELETE") throw new Error(unmounted);
    const isGone = deps.volumes.inventory.hasOnlyMetadata(name);
    requireTransferable(request, isGone ? undefined : await deps.volumes.find(name));
    if (query.get("check") === "true") return empty(204);
    if (incoming.method === "GET") {
      beginStream(response, "application/x-tar");
      await deps.volumes.send(name, response, isLive);
      requireUnused();
      response.end();
      return SENT_REPLY;
    }
    const replaces = query.get("replace") === "true";
    if (incoming.method === "DELETE") await deps.volumes.remove(name);
    else await deps.volumes.receive(name, incoming, { replaces, requireUnused });
    await reportChange(deps);
    return empty(204);
  } catch (error) {
    const reason = errorMessage(error);
    deps.log.write("warn", "volume not transferred", { volume: name, reason });
    incoming.resume();
    const message = `Cannot move volume ${name}: ${deps.config.name}: ${reason}`;
    if (error instanceof ApiException) return errorReply(409, error.code, message);
    return errorReply(409, "volume-not-moved", message);
  }
}

const COPY_GONE = "the files of that copy are gone";

/** For the copy of an anonymous volume, a POST promotes `NAME@ID`, and a DELETE discards it. */
async function changeCopy(
  deps: ContainerDeps,
  { incoming, query }: RouteRequest,
  name: string,
  id: string,
): Promise<Reply> {
  const { anonymousCopies: copies } = deps;
  if (!copies?.list().some((copy) => copy.id === id))
    throw new ApiException(409, "volume-missing", COPY_GONE);
  if (query.get("check") === "true") return empty(204);

  await (incoming.method === "DELETE" ? copies.discard(id) : copies.promote(id, name));
  await reportChange(deps);
  return empty(204);
}

async function sendCopy(
  { volumes, readStandby }: ContainerDeps,
  { response, query }: RouteRequest,
  { name, copy }: Record<"name" | "copy", string>,
  requireUnused: () => void,
): Promise<Reply> {
  const send = async (place: string): Promise<void> => {
    beginStream(response, "application/x-tar");
    if (query.get("check") !== "true") await volumes.send(place, response);
  };
  const locate = (): string => {
    const places = [name, join(RETIRED, copy), join(ANONYMOUS, copy)];
    const place = places.find((at) => readIdentity(volumes.root, at) === copy);
    if (place === name) requireUnused();
    if (place !== undefined) return place;
    throw new ApiException(409, "volume-missing", COPY_GONE);
  };
  if (IDENTITY.test(copy)) {
    await send(locate());
    locate(); // It may have been discarded or promoted meanwhile.
  } else if (readStandby) await readStandby(copy, (directory) => send(join(directory, name)));
  else throw new Error("it has no standbys");
  response.end();
  return SENT_REPLY;
}

function checkTransferName(
  deps: ContainerDeps,
  { subject }: RouteRequest,
  name: string,
): string | undefined {
  if (subject !== deps.config.nodeId) return "the path must name this node's id";
  return validateVolumeName(name);
}

function requireTransferable({ incoming, query }: RouteRequest, volume: Volume | undefined): void {
  if (incoming.method === "DELETE") return;
  if (volume === undefined) {
    if (incoming.method !== "GET") return;
    throw new ApiException(409, "volume-missing", "there is no such volume");
  }
  if (incoming.method === "POST" && query.get("replace") !== "true") {
    const reason = "a volume of that name already exists; use --replace to overwrite it";
    throw new ApiException(409, "volume-exists", reason);
  }
  if (volume.options === undefined) return;
  const advice = "copy them yourself; after a move, run skein volume forget";
  throw new Error(`its files are in ${volume.options["device"]}; ${advice}`);
}
