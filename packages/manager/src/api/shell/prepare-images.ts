/**
 * Pulls the images of a service or stack before it is written. The manager that the client is
 * connected to does this itself, so the registry login is never stored.
 */

import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import {
  formatStoredImageName,
  isContainerImage,
  parseImageReference,
} from "@skein/common/image/reference";
import { onceClosed } from "@skein/common/system/http/disconnect";
import { errorReply, type Reply } from "@skein/common/system/http/reply";
import { ImageError } from "@skein/common/system/image/image-error";
import {
  findRegistryLogin,
  REGISTRY_AUTH_HEADER,
  REGISTRY_CONFIG_HEADER,
} from "@skein/common/system/image/registry-login";
import { ensureImage } from "../../images/service-images.ts";
import type { ApiBackend } from "./backend.ts";
import type { ApiHandler } from "./handler.ts";
import { type ApiRequest, jsonBody } from "./request.ts";

/** Interval of keep-alive messages to a client that waits for a pull. */
const IMAGE_KEEP_ALIVE_MS = 500;

export function writesImages({ route }: ApiRequest): boolean {
  return ["service-create", "service-update", "stack-deploy"].includes(route.name);
}

/** The images of the request's services. Only the handler validates the request. */
function findRequestImages(request: ApiRequest): readonly string[] {
  const body = jsonBody(request);
  if (!body.ok || request.query.get("rollback") === "previous") return [];

  const images =
    request.route.name === "stack-deploy"
      ? Object.values(Object(at(body.value, "Compose", "services"))).map((row) => at(row, "image"))
      : [at(body.value, "TaskTemplate", "ContainerSpec", "Image")];
  return images.filter((image) => typeof image === "string").filter(isContainerImage);
}

function at(value: unknown, ...path: readonly string[]): unknown {
  return path.reduce((inner, key) => Reflect.get(Object(inner), key), value);
}

/**
 * The lookup with a login that a registry last refused on each connection. The docker CLI then
 * writes the service anyway, in a request that looks as it does with `--no-resolve-image`.
 */
const REFUSED_LOOKUPS = new WeakMap<Socket, { readonly name: string; readonly reply: Reply }>();

/** Serves `/distribution`, and remembers a refusal for the write that follows. */
export async function serveImageLookup(
  backend: ApiBackend,
  handler: ApiHandler,
  request: ApiRequest,
  response: ServerResponse,
): Promise<Reply> {
  const { socket } = response.req;
  REFUSED_LOOKUPS.delete(socket);
  const reply = await keepClientWaiting(request, response, async () => handler(backend, request));
  if (reply.kind !== "error" || reply.error.code !== "image-refused") return reply;
  const { status, message: reason } = reply.error;
  // The docker CLI does not show the reason.
  backend.log.write("warn", "failed to look up an image", { image: request.subject, reason });
  // Without a login the image was pulled in advance, and the client's warning is enough.
  const hasLogin = Boolean(request.headers[REGISTRY_AUTH_HEADER]);
  if (status === 403 && hasLogin)
    REFUSED_LOOKUPS.set(socket, { name: normalize(request.subject), reply });
  return reply;
}

function normalize(image: string): string {
  const reference = parseImageReference(image);
  return reference === undefined ? image : formatStoredImageName(reference);
}

/** Returns an error if an image cannot be pulled, or if its registry has just refused a lookup. */
export async function prepareRequestImages(
  backend: ApiBackend,
  request: ApiRequest,
  response: ServerResponse,
): Promise<Reply | undefined> {
  const { images } = backend;
  const uses = findRequestImages(request);
  if (images === undefined || uses.length === 0) return undefined;
  const refused = REFUSED_LOOKUPS.get(response.req.socket);
  REFUSED_LOOKUPS.delete(response.req.socket);
  if (uses.some((image) => normalize(image) === refused?.name)) return refused?.reply;
  const closed = new AbortController();
  onceClosed(response, () => closed.abort());
  const { signal } = closed;
  return keepClientWaiting(request, response, async () => {
    for (const image of uses) {
      try {
        const login = findRegistryLogin(request.headers, image);
        await ensureImage(images, image, { login, signal, report: () => undefined });
        signal.throwIfAborted();
      } catch (error) {
        const { status, message } = ImageError.from(error);
        return errorReply(status, "image-refused", `Cannot pull image ${image}: ${message}`);
      }
    }
    return undefined;
  });
}

/** The leader needs no login, so none is forwarded. */
export function withoutRegistryLogins(request: ApiRequest): ApiRequest {
  if (!(REGISTRY_AUTH_HEADER in request.headers || REGISTRY_CONFIG_HEADER in request.headers))
    return request;
  const {
    [REGISTRY_AUTH_HEADER]: _one,
    [REGISTRY_CONFIG_HEADER]: _all,
    ...headers
  } = request.headers;
  return { ...request, headers };
}

/**
 * Our client times out on silence, so it requests "102 Processing" responses. Docker's client
 * accepts only a few of those, and gets none.
 */
async function keepClientWaiting<T>(
  { headers }: ApiRequest,
  response: ServerResponse,
  work: () => Promise<T>,
): Promise<T> {
  if (headers["prefer"] !== "processing") return work();
  const timer = setInterval(() => response.writeProcessing(), IMAGE_KEEP_ALIVE_MS);
  response.writeProcessing();
  return work().finally(() => clearInterval(timer));
}
