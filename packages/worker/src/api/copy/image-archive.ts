/** `docker cp` for containers with an image. It reaches no file outside the container. */

import { once } from "node:events";
import type { Stats } from "node:fs";
import type { ServerResponse } from "node:http";
import { posix } from "node:path";
import type { Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { apiError, badRequest, type Checked } from "@skein/common/api/api-error";
import { ok } from "@skein/common/result";
import type { Reply } from "@skein/common/system/http/reply";
import { beginStream, empty, orThrow, SENT_REPLY } from "@skein/common/system/http/reply";
import type { RouteRequest } from "@skein/common/system/http/router";
import type { ContainerFiles } from "../../engine/container/container-files.ts";
import { describeSystemError } from "../../engine/process/resolve.ts";
import type { ContainerDeps, LocalContainer } from "../deps.ts";
import { extractContainerFiles, packContainerFiles } from "./container-tar.ts";
import { withContainerFiles } from "./open-files.ts";

export async function copyContainerFiles(
  deps: ContainerDeps,
  request: RouteRequest,
  container: LocalContainer,
  digest: string,
): Promise<Reply> {
  const work = () => withContainerFiles(deps, container, digest, (files) => copy(files, request));
  const standalone = deps.standalone.task(container.taskId);
  // A stopped container must not start meanwhile. A running one must remain free to be stopped.
  const done = await (standalone?.isRunning === false ? standalone.exclusive(work) : work()).catch(
    toCopyError,
  );
  request.incoming.unpipe().resume();
  orThrow(done);
  return request.response.headersSent ? SENT_REPLY : empty();
}

async function copy(
  files: ContainerFiles,
  { query, incoming, response, subject }: RouteRequest,
): Promise<Checked<void>> {
  const wanted = query.get("path") ?? "";
  const isUpload = incoming.method === "PUT";
  const follows = isUpload || /\/\.?$/.test(wanted);
  const path = follows ? files.resolve(wanted) : files.resolveParent(wanted);
  const stats = files.stat(path);
  if (stats === undefined) {
    return apiError(
      404,
      "file-not-found",
      `Could not find the file ${wanted} in container ${subject}`,
    );
  }
  if (isUpload) {
    if (!stats.isDirectory()) return badRequest("extraction point is not a directory");
    return ok(await extractContainerFiles(files, path, await maybeGunzip(incoming)));
  }
  const name = posix.basename(wanted) || ".";
  setPathStatHeader(response, name, stats, stats.isSymbolicLink() ? files.resolve(path) : "");
  if (incoming.method === "HEAD") return ok(undefined);
  beginStream(response, "application/x-tar");
  return ok(await packContainerFiles(files, path, name, response));
}

/** Decompresses the body if it is gzip. Gzip begins with 0x1f, which no name in a tar does. */
async function maybeGunzip(body: Readable): Promise<Readable> {
  if (body.destroyed) throw new Error("the client disconnected");
  await Promise.race([once(body, "readable"), once(body, "end")]);
  const first: Buffer | null = body.read();
  if (first === null) throw new Error("the archive is empty");
  body.unshift(first);
  if (first[0] !== 0x1f) return body;
  const gunzip = createGunzip();
  return body.on("error", (error) => gunzip.destroy(error)).pipe(gunzip);
}

function toCopyError(error: NodeJS.ErrnoException): Checked<never> {
  const isDenied = ["EACCES", "EPERM", "EOVERFLOW"].includes(error.code ?? "");
  if (!isDenied)
    return apiError(
      400,
      "copy-failed",
      `Cannot copy: ${error.code === undefined ? error.message : describeSystemError(error)}`,
    );
  const remedy = "Pipe a tar archive through docker exec -i --user 0.";
  return apiError(403, "copy-failed", `Cannot copy: the files belong to another user\n${remedy}`);
}

/** The file type bits of Go's os.FileMode. */
const MODE_DIRECTORY = 2 ** 31;
const MODE_SYMLINK = 2 ** 27;

/** Sets the response header that describes a path to `docker cp`. */
export function setPathStatHeader(
  response: ServerResponse,
  name: string,
  stats: Stats,
  linkTarget: string,
): void {
  const kind = stats.isDirectory() ? MODE_DIRECTORY : stats.isSymbolicLink() ? MODE_SYMLINK : 0;
  const mode = kind + (stats.mode & 0o777);
  const text = JSON.stringify({ name, size: stats.size, mode, mtime: stats.mtime, linkTarget });
  response.setHeader("X-Docker-Container-Path-Stat", Buffer.from(text).toString("base64"));
}
