/** Downloads the source of `ADD URL`. */
import { createHash } from "node:crypto";
import { createReadStream, utimesSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { pipeline, type Transform } from "node:stream";
import { createBrotliDecompress, createUnzip } from "node:zlib";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { sendOutbound } from "@skein/common/system/outbound/client";
import { saveWithSizeLimit } from "./archives.ts";

/** A server may build an archive on request, so it gets long to respond. */
const DOWNLOAD_TIMEOUTS = { connectTimeoutMs: 30_000, timeoutMs: 300_000 };
/** Redirects followed for one download, as by browsers. */
const DOWNLOAD_REDIRECTS_MAX = 20;
const REDIRECT_STATUSES = [301, 302, 303, 307, 308];
/** An object store sends a file in the encoding it was stored with, whatever the client accepts. */
const DECODERS: ReadonlyMap<string, () => Transform> = new Map([
  ["gzip", createUnzip],
  ["x-gzip", createUnzip],
  ["deflate", createUnzip],
  ["br", createBrotliDecompress],
]);

export async function downloadAddSource(
  source: string,
  file: string,
  checksum: string | undefined,
): Promise<void> {
  if (!URL.canParse(source)) throw new BuildError("the source is not a valid URL");
  // No message shows the login.
  const url = Object.assign(new URL(source), { username: "", password: "" });
  const fail = (error: Error): never => {
    throw new BuildError(`cannot fetch ${url}: ${error.message}`);
  };
  const response = await followRedirects(new URL(source)).catch(fail);
  const { statusCode: status = 0, headers } = response;
  if (status >= 300) {
    response.destroy();
    throw new BuildError(`${url} returned status ${status}`);
  }
  const decoder = DECODERS.get(headers["content-encoding"]?.toLowerCase() ?? "")?.();
  // An error of either stream reaches the reader of the last.
  const body = decoder === undefined ? response : pipeline(response, decoder, () => undefined);
  await saveWithSizeLimit(body, file).catch(fail);
  const modified = Date.parse(headers["last-modified"] ?? "") / 1000;
  if (modified > 0) utimesSync(file, modified, modified);
  if (checksum === undefined) return;
  const algorithm = /^sha(384|512)/.exec(checksum)?.[0] ?? "sha256";
  const hash = createHash(algorithm);
  for await (const chunk of createReadStream(file)) hash.update(chunk);
  const found = `${algorithm}:${hash.digest("hex")}`;
  if (found !== checksum) throw new BuildError(`${url} has the checksum ${found}, not ${checksum}`);
}

/** The URL's login goes only to its own origin. */
async function followRedirects(first: URL): Promise<IncomingMessage> {
  const headers = { accept: "*/*", "accept-encoding": "identity" };
  let url = first;
  for (let redirects = 0; redirects <= DOWNLOAD_REDIRECTS_MAX; redirects += 1) {
    const response = await sendOutbound(url, { ...DOWNLOAD_TIMEOUTS, headers });
    const { location } = response.headers;
    if (location === undefined || !REDIRECT_STATUSES.includes(response.statusCode ?? 0)) {
      return response;
    }
    response.destroy();
    // Node.js reads headers as Latin-1, and servers send a path in UTF-8.
    url = new URL(Buffer.from(location, "latin1").toString(), url);
    const { username, password } = first;
    if (url.origin === first.origin) Object.assign(url, { username, password });
  }
  throw new Error(`it redirects more than ${DOWNLOAD_REDIRECTS_MAX} times`);
}
