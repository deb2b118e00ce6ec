/** `docker diff`, `export` and `commit`. The builder process reads the container's files. */

import { badRequest } from "@skein/common/api/api-error";
import { containerName } from "@skein/common/api/container";
import { buildContainerConfig } from "@skein/common/api/container-config";
import { applyImageChanges } from "@skein/common/dockerfile/changes";
import { baseConfigSchema, type ImageSettings } from "@skein/common/dockerfile/stage-state";
import { errorMessage } from "@skein/common/error-message";
import { parsePinnedImage } from "@skein/common/image/reference";
import { onceClosed } from "@skein/common/system/http/disconnect";
import type { Reply } from "@skein/common/system/http/reply";
import { ApiException, json, orThrow, SENT_REPLY } from "@skein/common/system/http/reply";
import { hasQueryFlag, type RouteRequest, requireBody } from "@skein/common/system/http/router";
import { computeBlobDigest } from "@skein/common/system/image/documents";
import { joinImageTag } from "@skein/common/system/image/image-request";
import { requireImageName } from "@skein/common/system/image/pull-push";
import { withTaskImages } from "@skein/common/system/image/task-images";
import * as v from "valibot";
import type { ContainerLayerClient } from "../../builder/builder.ts";
import type { ContainerLayerJob, ContainerLayerResult } from "../../builder/protocol.ts";
import { isLayerDeleted, locateWritableLayer } from "../../engine/container/writable-layer.ts";
import type { NodeImage } from "../../images/node-images.ts";
import { toCommandArgs } from "../create/image-defaults.ts";
import { type ContainerCreateRequest, containerCreateShape } from "../create/shapes.ts";
import type { ContainerDeps, LocalContainer } from "../deps.ts";
import { decodeGoBody } from "../request-shapes.ts";
import { withExpandedTemplates } from "./inspect.ts";
import { waitForExit } from "./lifecycle.ts";
import { findLocalContainer, getContainer, hasProcess, requireAfterStart } from "./lookup.ts";

/** A container that cannot be paused is usually exiting. A commit waits this long for that. */
const COMMIT_EXIT_WAIT_MS = 5000;

/** The settings that an image takes from its container. */
const COMMITTED =
  "User Env Cmd Entrypoint WorkingDir Labels ExposedPorts Volumes StopSignal Healthcheck".split(
    " ",
  );

interface LayerRequest {
  readonly action: ContainerLayerJob["action"];
  readonly container: LocalContainer;
  /** Of the container's image. */
  readonly digest: string;
  readonly signal: AbortSignal;
}

export async function diffContainer(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const wanted = await openRequest(deps, request, "diff");
  return readLayer(deps, wanted, {
    use: async ({ changes = [] }) => json(changes.length === 0 ? null : changes),
  });
}

export async function exportContainer(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const { response } = request;
  const wanted = await openRequest(deps, request, "export");
  response.setHeader("Content-Type", "application/x-tar");
  try {
    await readLayer(deps, wanted, { output: response, use: async () => response.end() });
  } catch (error) {
    if (!response.headersSent) throw error;
    // A truncated archive must not look complete.
    response.destroy();
  }
  return SENT_REPLY;
}

export async function commitContainer(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const { query } = request;
  const body = orThrow(decodeGoBody(containerCreateShape, await requireBody(request)));
  const subject = query.get("container") ?? "";
  if (subject === "") return orThrow(badRequest("no container specified"));
  requireOnThisNode(deps, subject);
  const names = parseNames(query);
  const wanted = await openRequest(deps, { subject, response: request.response }, "commit");
  const { container } = wanted;
  const base = await requireBaseImage(deps, wanted);
  const image = v.parse(baseConfigSchema, JSON.parse(base.configBytes.toString()));
  const own = await readContainerSettings(deps, container);
  const merged = mergeSettings({ ...image.config, ...own }, body);
  const changed = applyImageChanges(merged, query.getAll("changes"));
  const config = orThrow(changed.ok ? changed : badRequest(changed.error));
  const use = async ({ layer }: ContainerLayerResult): Promise<Reply> => {
    const created = new Date().toISOString();
    const author = query.get("author") || undefined;
    const comment = query.get("comment") || undefined;
    const step = { created, created_by: own.Cmd?.join(" "), author, comment, empty_layer: !layer };
    const earlier = image.history.length > 0 ? image.history : base.layers.map(() => ({}));
    const diffIds = [...image.rootfs.diff_ids, ...(layer ? [layer.diffId] : [])];
    const rootfs = { type: "layers", diff_ids: diffIds };
    const next = { parent: base.id, created, author, config, rootfs, history: [...earlier, step] };
    const text = JSON.stringify({ ...image, ...next });
    const layers = [...base.layers, ...(layer ? [{ file: layer.file }] : [])];
    const { id } = await deps.images.put({ config: Buffer.from(text), layers, names });
    return json({ Id: id }, 201);
  };
  const pauses = !query.get("pause") || hasQueryFlag(request, "pause");
  return readLayer(deps, wanted, { use, ...(pauses && { pause: () => pause(deps, container) }) });
}

/** A manager lists the containers of all nodes, but commits only those of its own. */
function requireOnThisNode(deps: ContainerDeps, subject: string): void {
  const found = findLocalContainer(deps, subject);
  if (found.ok || found.error.status !== 404 || deps.noOverlay !== undefined) return;
  const remedy = "For a container of another node, use docker export and docker import.";
  throw new ApiException(404, found.error.code, `${found.error.message}\n${remedy}`);
}

function parseNames(query: URLSearchParams): readonly string[] {
  if (!query.get("repo")) return [];
  try {
    const name = requireImageName(joinImageTag(query.get("repo"), query.get("tag")));
    if (!name.includes("@")) return [name];
  } catch (error) {
    throw new ApiException(400, "bad-request", errorMessage(error));
  }
  throw new ApiException(400, "bad-request", "a tag cannot have a digest");
}

async function openRequest(
  deps: ContainerDeps,
  { subject, response }: Pick<RouteRequest, "subject" | "response">,
  action: LayerRequest["action"],
): Promise<LayerRequest> {
  const closed = new AbortController();
  onceClosed(response, () => closed.abort(new Error("the client left")));
  const container = await requireAfterStart(deps, subject);
  const digest = parsePinnedImage(container.spec.process.image)?.digest;
  if (digest !== undefined) return { action, container, digest, signal: closed.signal };
  const message = `Cannot ${action} ${subject}: it has no image and uses its node's files`;
  throw new ApiException(501, "unsupported", `${message}\nUse docker cp.`);
}

async function readLayer<T>(
  deps: ContainerDeps,
  request: LayerRequest,
  client: Omit<ContainerLayerClient<T>, "signal">,
): Promise<T> {
  const { action, container, digest, signal } = request;
  const directory = deps.engine.directory(container.taskId);
  const upper = locateWritableLayer(directory);
  const requireLayer = (): void => {
    if (isLayerDeleted(directory)) throw new Error("its writable layer was pruned or evicted");
  };
  const use = (result: ContainerLayerResult): Promise<T> => {
    // Its files may have been deleted while they were read.
    if (getContainer(deps, container.taskId) === undefined) throw new Error("it was removed");
    requireLayer();
    return client.use(result);
  };
  const releaseImage = deps.images.hold(() => [digest]);
  try {
    requireLayer();
    const layers = await deps.images.unpack(digest);
    return await deps.builder.readContainer({ action, upper, layers }, { ...client, signal, use });
  } catch (error) {
    throw toLayerError(request, error);
  } finally {
    releaseImage();
  }
}

function toLayerError({ action, container }: LayerRequest, error: unknown): ApiException {
  const message = `Cannot ${action} ${containerName(container)}: ${errorMessage(error)}`;
  return new ApiException(500, "copy-failed", message);
}

/** A worker runs the cluster's images, but its own store does not have their layers. */
async function requireBaseImage(deps: ContainerDeps, request: LayerRequest): Promise<NodeImage> {
  const { images } = deps;
  const base = await images
    .unpack(request.digest)
    .then(async () => images.find(computeBlobDigest(await images.readConfig(request.digest))))
    .catch((error: unknown) => Promise.reject(toLayerError(request, error)));
  if (base !== undefined) return base;
  const name = containerName(request.container);
  const message = `Cannot commit ${name}: its image is not in this node's store`;
  throw new ApiException(
    409,
    "image-not-found",
    `${message}\nUse docker export and docker import.`,
  );
}

/** The settings that `inspect` shows. */
async function readContainerSettings(deps: ContainerDeps, container: LocalContainer) {
  const [complete = container] = await withTaskImages([container], deps.images.readConfig);
  const shown = { ...buildContainerConfig(withExpandedTemplates(complete)) };
  return pickCommitted({ ...shown, ...container.standalone?.config });
}

function pickCommitted(config: object): ImageSettings {
  return Object.fromEntries(Object.entries(config).filter(([key]) => COMMITTED.includes(key)));
}

/** The request's settings win. Its variables, labels, ports and volumes are added. */
function mergeSettings(own: ImageSettings, request: ContainerCreateRequest): ImageSettings {
  const { Env = [], Labels, ExposedPorts, Volumes } = request;
  const Entrypoint = toCommandArgs(request.Entrypoint);
  const Cmd = [...toCommandArgs(request.Cmd)];
  const lines = [...(own.Env ?? []), ...Env];
  return {
    ...own,
    ...pickCommitted(request),
    Env: [...new Map(lines.map((line) => [line.replace(/=.*/s, ""), line])).values()],
    Entrypoint: Entrypoint.length > 0 ? Entrypoint : own["Entrypoint"],
    Cmd: Entrypoint.length + Cmd.length > 0 ? Cmd : own.Cmd,
    Labels: { ...own.Labels, ...Labels },
    ExposedPorts: { ...own.ExposedPorts, ...ExposedPorts },
    Volumes: { ...own.Volumes, ...Volumes },
  };
}

/** Pauses the container unless it is paused or has ended. Returns the function that undoes it. */
async function pause(deps: ContainerDeps, { taskId }: LocalContainer) {
  const now = getContainer(deps, taskId);
  if (now === undefined || !hasProcess(now) || now.status.paused === true) return undefined;
  if (await deps.engine.pause(taskId, true)) return () => deps.engine.pause(taskId, false);
  if (await waitForExit(deps, taskId, COMMIT_EXIT_WAIT_MS)) return undefined;
  throw new Error("one of its processes cannot be paused\nUse --pause=false.");
}
