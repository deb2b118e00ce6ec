/** POST /containers/create. */

import { randomBytes } from "node:crypto";
import { promises as fs } from "node:fs";
import { dirname, resolve } from "node:path";
import { badRequest, type Checked } from "@skein/common/api/api-error";
import { containerId } from "@skein/common/api/container";
import { errorMessage } from "@skein/common/error-message";
import { listImageVolumeWarnings } from "@skein/common/image/hidden-volumes";
import { classifyDockerPath } from "@skein/common/model/docker-paths";
import { formatLabelFault, listLabelFaults } from "@skein/common/model/labels/check";
import { formatMachineFault } from "@skein/common/model/machine-fault";
import { hasSecretEnv } from "@skein/common/model/secret-env";
import { ok } from "@skein/common/result";
import type { Reply } from "@skein/common/system/http/reply";
import { ApiException, errorReply, json, orThrow } from "@skein/common/system/http/reply";
import { type RouteRequest, requireBody } from "@skein/common/system/http/router";
import { runsOnHost } from "../../agent/run-spec.ts";
import { findMissingBindSource } from "../../engine/process/missing.ts";
import { checkTerminalSupport } from "../../engine/process/terminal.ts";
import { ANONYMOUS_VOLUME_LABEL } from "../../engine/volumes/inventory.ts";
import type { NodeImage } from "../../images/node-images.ts";
import type { NewContainerRecord } from "../../standalone/store.ts";
import { findLocalContainer } from "../containers/lookup.ts";
import type { ContainerDeps } from "../deps.ts";
import { toCommandArgs, withImageDefaults } from "./image-defaults.ts";
import { findRequestedNetworks, parseContainerNetworking } from "./networking.ts";
import { buildContainerRecord, parseCreateRequest } from "./request.ts";
import type { ContainerCreateRequest } from "./shapes.ts";

export async function createContainer(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const sent = orThrow(parseCreateRequest(await requireBody(request)));
  const { original, Warnings } = dropSwappiness(sent, deps.standalone.cgroups.hasSwappiness);
  const { Image: imageName = "" } = original;
  const image = runsOnHost(imageName) ? undefined : await requireImage(deps, imageName);
  const body = image === undefined ? original : orThrow(withImageDefaults(original, image));
  const spec = orThrow(buildContainerRecord(orThrow(withVolumesFrom(deps, body))));
  const lacking = spec.resources && deps.standalone.cgroups.checkResources(spec.resources);
  if (lacking !== undefined) return errorReply(400, "bad-request", lacking);
  const binds = (original.HostConfig?.Mounts ?? []).map(({ Type = "", Source = "" }) => ({
    kind: Type,
    source: Source,
  }));
  const absent = image === undefined ? undefined : await findMissingBindSource(binds);
  if (absent !== undefined) return errorReply(400, "bad-request", absent);
  const missing = spec.tty ? checkTerminalSupport() : undefined;
  if (missing !== undefined) {
    return errorReply(501, "no-terminal", `Cannot create a container with a terminal: ${missing}`);
  }
  const networks = orThrow(await findRequestedNetworks(deps.standalone, body));
  // No `await` until the record is written, or another request could take the same address.
  const container = {
    ...(image === undefined ? spec : nameVolumes(spec)),
    ...orThrow(parseContainerNetworking(deps.standalone, body, networks)),
    ...toInspectFields({ ...body, Image: imageName }),
    ...(image && { image: { name: imageName, id: image.id, digest: image.digest } }),
  };
  const taskId = orThrow(deps.standalone.create(container, request.query.get("name") ?? ""));
  if (image !== undefined) await createMountSources(deps, container, original);
  // The user may be recreating a container that only seems to be gone.
  const faults = deps.standalone.faults().map(formatMachineFault);
  const hidden = image ? listImageVolumeWarnings(image.config, spec.task.process.mounts ?? []) : [];
  const ignored = listLabelFaults(original.Labels, "container").map(formatLabelFault);
  if (hasSecretEnv(original.Labels ?? {})) ignored.push(SECRET_ENV_IGNORED);
  return json(
    { Id: containerId(taskId), Warnings: [...Warnings, ...ignored, ...faults, ...hidden] },
    201,
  );
}

const SECRET_ENV_IGNORED =
  "the labels skein.secret-env.* have no effect here. Only a service can have secrets.";

/** As in Docker, a node without this tuning value warns and runs the container. */
function dropSwappiness(request: ContainerCreateRequest, isSupported: boolean) {
  const { MemorySwappiness = -1, ...HostConfig } = request.HostConfig ?? {};
  if (MemorySwappiness !== -1 && isSupported) return { original: request, Warnings: [] };
  const warning = "--memory-swappiness discarded: it needs a writable cgroup of version 1";
  const original: ContainerCreateRequest = { ...request, HostConfig };
  return { original, Warnings: MemorySwappiness === -1 ? [] : [warning] };
}

/** After a 404, clients pull the image and retry. */
async function requireImage({ images }: ContainerDeps, name: string): Promise<NodeImage> {
  const image = await images.find(name).catch((error: unknown) => {
    throw new ApiException(
      500,
      "image-refused",
      `Cannot use image ${name}: ${errorMessage(error)}`,
    );
  });
  if (image === undefined) throw new ApiException(404, "image-not-found", `No such image: ${name}`);
  return image;
}

/** `--volumes-from`. The request's own mounts win. */
function withVolumesFrom(
  deps: ContainerDeps,
  request: ContainerCreateRequest,
): Checked<ContainerCreateRequest> {
  const { VolumesFrom = [], Mounts: own = [], Binds = [] } = request.HostConfig ?? {};
  const Mounts = [...own];
  const isTaken = (target: string): boolean =>
    Mounts.some(({ Target }) => Target === target) ||
    Binds.some((bind) => bind.split(":")[1] === target);
  for (const entry of VolumesFrom) {
    const [name = "", mode] = entry.split(":");
    const other = findLocalContainer(deps, name);
    if (!other.ok) return badRequest(other.error.message);
    for (const { kind, source, target, readOnly, subpath } of other.value.spec.process.mounts ??
      []) {
      if (kind === "tmpfs" || isTaken(target)) continue;
      if (source === "")
        return badRequest(`Cannot share ${target} of ${name}: the volume has no name`);
      Mounts.push({
        Type: kind,
        Source: source,
        Target: target,
        ReadOnly: readOnly || mode === "ro",
        ...(subpath !== undefined && { VolumeOptions: { Subpath: subpath } }),
      });
    }
  }
  return ok({ ...request, HostConfig: { ...request.HostConfig, Mounts } });
}

/** Names anonymous volumes, so they survive restarts and Compose can pass them to a successor. */
function nameVolumes(container: NewContainerRecord): NewContainerRecord {
  const { task } = container;
  if (task.process.mounts === undefined) return container;
  const anonymous: string[] = [];
  const mounts = task.process.mounts.map((mount) => {
    if (mount.kind !== "volume" || mount.source !== "") return mount;
    const source = randomBytes(32).toString("hex");
    anonymous.push(source);
    return { ...mount, source, labels: { ...mount.labels, [ANONYMOUS_VOLUME_LABEL]: "" } };
  });
  return { ...container, anonymous, task: { ...task, process: { ...task.process, mounts } } };
}

/** Creates volumes and `-v` directories, as Docker does. The start reports any failure. */
async function createMountSources(
  { volumes }: ContainerDeps,
  { task }: NewContainerRecord,
  { HostConfig }: ContainerCreateRequest,
): Promise<void> {
  for (const { kind, source, labels = {}, options } of task.process.mounts ?? []) {
    if (kind === "volume") await volumes.create(source, labels, undefined, options);
    else if (HostConfig?.Binds?.some((bind) => bind.startsWith(`${source}:`)) === true) {
      // A directory at one of Docker's paths would hide what the node provides there.
      if (classifyDockerPath(source) !== undefined) continue;
      await createBindSource(source).catch(() => undefined);
    }
  }
}

/** Overrides the umask, because the container may run as any user. */
async function createBindSource(source: string): Promise<void> {
  const first = await fs.mkdir(source, { recursive: true });
  if (first === undefined) return;
  for (let at = resolve(source); at.length >= resolve(first).length; at = dirname(at)) {
    await fs.chmod(at, 0o755);
  }
}

function toInspectFields(
  request: ContainerCreateRequest,
): Pick<NewContainerRecord, "config" | "hostConfig"> {
  const { HostConfig: host = {}, NetworkingConfig: _, ...config } = request;
  const listed = (value: unknown) =>
    toCommandArgs(value).length === 0 ? null : toCommandArgs(value);
  return {
    config: { ...config, Cmd: listed(config.Cmd), Entrypoint: listed(config.Entrypoint) },
    hostConfig: {
      ...host,
      LogConfig: { Type: "json-file", Config: {}, ...host.LogConfig },
      RestartPolicy: { Name: "no", MaximumRetryCount: 0, ...host.RestartPolicy },
    },
  };
}
