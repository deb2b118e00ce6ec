/**
 * The Engine API's image routes, over any store. As in Docker, long operations stream JSON lines,
 * and an error after the first line is sent as another line.
 */

import { pipeline } from "node:stream/promises";
import * as v from "valibot";
import { API_RESPONSE_HEADERS } from "../../api/api-version.ts";
import type { ImageRouteName } from "../../api/routes.ts";
import { findEvictionNeed } from "../../disk-policy.ts";
import { applyImageChanges } from "../../dockerfile/changes.ts";
import { findMatchingTags } from "../../image/reference.ts";
import { parseEvictionRequest } from "../http/eviction-request.ts";
import { errorReply, json, type Reply, SENT_REPLY, writeProgress } from "../http/reply.ts";
import type { RouteRequest } from "../http/router.ts";
import { imageDigestReply } from "./distribution.ts";
import { decodeImageDocument, HOST_PLATFORM, readImageDocument } from "./documents.ts";
import { ImageError } from "./image-error.ts";
import {
  getImageDiskUsage,
  getImageHistory,
  inspectImage,
  listImages,
  resolveImage,
} from "./image-reads.ts";
import type { ImageRequest } from "./image-request.ts";
import { drainBody, joinImageTag, parsePlatformParameter } from "./image-request.ts";
import { type ImageStore, selectImageVariant } from "./image-store.ts";
import {
  getRegistrySettings,
  pruneImages,
  removeImage,
  setRegistrySettings,
  tagImage,
} from "./image-writes.ts";
import { importImage, loadImages } from "./load.ts";
import type { ImageTransferOptions } from "./pull-push.ts";
import { pullImage, pushImage, requireImageReference } from "./pull-push.ts";
import { checkRegistryLogin } from "./registry.ts";
import { parseRegistryAuth, registryLoginSchema } from "./registry-login.ts";
import { saveImages } from "./save.ts";

/** The verb completes "Cannot …". What a handler returns is sent as JSON. */
const HANDLERS: Record<
  ImageRouteName,
  readonly [verb: string, (call: ImageRequest) => Promise<unknown>]
> = {
  "image-list": ["list images", listImages],
  "image-inspect": ["inspect the image", inspectImage],
  "image-history": ["show the image's history", getImageHistory],
  "image-resolve": ["find the image", ({ store, subject }) => resolveImage(store, subject)],
  "image-usage": ["measure the images", ({ store }) => getImageDiskUsage(store)],
  "image-tag": ["tag the image", tagImage],
  "image-remove": ["remove the image", removeImage],
  "image-prune": ["prune images", pruneImages],
  "image-evict": ["evict images", evict],
  "image-pull": ["pull the image", pull],
  "image-push": ["push the image", push],
  "image-load": [
    "load the image",
    ({ store, body, report, query }) =>
      loadImages(store, body, report, query.get("transient") === "1"),
  ],
  "image-save": ["save the image", save],
  "registries-inspect": ["show the registries", getRegistrySettings],
  "registries-update": ["set the registries", setRegistrySettings],
  auth: ["log in", logIn],
};

/** These Docker messages get no prefix, because clients match them at the start of the text. */
const DOCKER_TEXT = /^(?:No such image|conflict|[Ii]nvalid (?:filter|reference))/;

/** Serves a route of the scope "images", or `/distribution`. */
export async function serveImageRoute(
  store: ImageStore,
  { route, subject, query, incoming, response }: RouteRequest,
): Promise<Reply> {
  if (route.name === "distribution")
    return imageDigestReply(store, { subject, headers: incoming.headers });
  const [verb, handle] = query.get("fromSrc")
    ? (["import the image", importRoot] as const)
    : HANDLERS[route.name as ImageRouteName];
  for (const [name, value] of Object.entries(API_RESPONSE_HEADERS)) response.setHeader(name, value);
  const closed = new AbortController();
  response.on("close", () => closed.abort());
  const report = (message: object): void => void writeProgress(response, message);
  // If a handler stops reading, the connection must stay open for the error response.
  const body = incoming.iterator({ destroyOnReturn: false });
  const { headers } = incoming;
  const { signal } = closed;
  try {
    const result = await handle({ store, subject, query, headers, body, response, report, signal });
    if (result !== undefined) return json(result);
  } catch (error) {
    const { status, code, message: reason } = ImageError.from(error);
    const message = DOCKER_TEXT.test(reason) ? reason : `Cannot ${verb}: ${reason}`;
    await drainBody(incoming);
    if (!response.headersSent) {
      // The unread rest of the body would be parsed as the next request.
      if (!incoming.complete) response.setHeader("Connection", "close");
      // Docker reports a bad archive in the stream, and its clients look for it there.
      const isBadArchive = route.name === "image-load" && status === 400;
      if (code !== undefined) return errorReply(status, code, message);
      if (!isBadArchive) return errorReply(status, "image-error", message);
    }
    report({ errorDetail: { message }, error: message });
  }
  response.end();
  return SENT_REPLY;
}

async function evict({ store, query }: ImageRequest): Promise<object> {
  const request = parseEvictionRequest(query);
  const neededBytes = Number(query.get("needed") ?? Number.POSITIVE_INFINITY);
  const { files } = store;
  const before = files.removedBytes;

  await store.evict?.(
    () =>
      files.removedBytes - before >= neededBytes ||
      !findEvictionNeed("images", files.measureDisk(), request),
  );
  return { deletedBytes: files.removedBytes - before };
}

function toTransfer({ query, headers, report, signal }: ImageRequest): ImageTransferOptions {
  return {
    platform: parsePlatformParameter(query.get("platform")),
    login: parseRegistryAuth(headers["x-registry-auth"]),
    report,
    signal,
  };
}

function pull(call: ImageRequest): Promise<void> {
  const name = joinImageTag(call.query.get("fromImage"), call.query.get("tag"));
  // Pulling BuildKit is the first request that buildx makes to an engine that lacks it.
  if (/(^|\/)moby\/buildkit:buildx-/.test(name)) {
    throw new ImageError(
      501,
      "Skein builds without BuildKit: set DOCKER_BUILDKIT=0, or use skein build",
    );
  }
  return pullImage(call.store, requireImageReference(name), toTransfer(call));
}

/** Without a tag it pushes all tags of the repository. */
async function push(call: ImageRequest): Promise<void> {
  const subject = joinImageTag(call.subject, call.query.get("tag"));
  const { images } = await call.store.read();
  const names = findMatchingTags(
    subject,
    images.flatMap((image) => image.names),
  );
  if (names.length === 0) throw new ImageError(404, `No such image: ${subject}`);
  for (const name of names)
    await pushImage(call.store, requireImageReference(name), toTransfer(call));
}

async function save({ store, subject, query, response }: ImageRequest): Promise<void> {
  const names = subject === "" ? query.getAll("names") : [subject];
  if (names.length === 0) throw new ImageError(400, "no image specified");
  const archive = await saveImages(store, names, parsePlatformParameter(query.get("platform")));
  response.writeHead(200, { "Content-Type": "application/x-tar" });
  await pipeline(archive, response);
}

async function importRoot({ store, query, body, report }: ImageRequest): Promise<void> {
  if (query.get("fromSrc") !== "-")
    throw new ImageError(501, "URLs are not fetched: pipe the archive to docker import -");
  const changed = applyImageChanges({}, query.getAll("changes"));
  if (!changed.ok) throw new ImageError(400, changed.error);
  const [os, architecture] = (parsePlatformParameter(query.get("platform")) ?? HOST_PLATFORM).split(
    "/",
  );
  const created = new Date().toISOString();
  const history = [{ created, comment: query.get("message") || "Imported from -" }];
  const names = query.get("repo") ? [joinImageTag(query.get("repo"), query.get("tag"))] : [];
  const image = await importImage(
    store,
    body,
    { architecture, os, created, config: changed.value, history },
    names,
  );
  report({ status: selectImageVariant(image).config });
}

/** Only checks the login. The client keeps it, and sends it with each pull or push. */
async function logIn({ store, body, signal }: ImageRequest): Promise<object> {
  const login = v.safeParse(
    registryLoginSchema,
    decodeImageDocument(v.unknown(), await readImageDocument(body), "the login"),
  );
  // The schema's own error would quote the value.
  if (!login.success) throw new ImageError(400, "the fields of the login must be strings");
  const { registries: settings } = await store.read();
  await checkRegistryLogin(login.output, { settings, signal });
  return { Status: "Login Succeeded", IdentityToken: "" };
}
