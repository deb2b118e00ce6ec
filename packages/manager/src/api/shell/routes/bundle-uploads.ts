/**
 * POST /skein/v1/bundles: streams an archive to disk, with backpressure. Responds once a majority
 * of the managers has the archive. A separate request then gives it a name (bundles.ts).
 * With `?base=DIGEST`, the body is a delta from that archive.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { BUNDLE_ARCHIVE_BYTES_MAX } from "@skein/common/bundle/limits";
import { errorReply, type Reply, sendReply, typedJson } from "@skein/common/system/http/reply";
import type { ApiBackend } from "../backend.ts";
import { discardBody } from "../request.ts";

/** Concurrent archive uploads to one manager. Further clients get 503. */
export const BUNDLE_PUSHES_MAX = 4;
/** An archive upload that sends no data for this long is aborted. */
const BUNDLE_PUSH_IDLE_TIMEOUT_MS = 60_000;

export class BundleUploads {
  readonly #backend: ApiBackend;
  readonly #idleMs: number;
  #count = 0;

  constructor(backend: ApiBackend, idleMs = BUNDLE_PUSH_IDLE_TIMEOUT_MS) {
    this.#idleMs = idleMs;
    this.#backend = backend;
  }

  async serve(incoming: IncomingMessage, response: ServerResponse, base?: string): Promise<void> {
    const reply = await this.#receive(incoming, base);
    // Close the connection, or the rest of a rejected body would be read as the next request.
    if (!incoming.complete) {
      response.setHeader("Connection", "close");
      discardBody(incoming);
    }
    if (!response.destroyed) await sendReply(reply, response, undefined);
  }

  async #receive(incoming: IncomingMessage, base: string | undefined): Promise<Reply> {
    const { bundles } = this.#backend;
    if (bundles === undefined) {
      return errorReply(
        501,
        "unsupported",
        "Cannot push a bundle: this manager has no bundle store",
      );
    }
    if (Number(incoming.headers["content-length"]) > BUNDLE_ARCHIVE_BYTES_MAX) {
      const reason = `its archive is larger than ${BUNDLE_ARCHIVE_BYTES_MAX} bytes`;
      const remedy = "Exclude files with .skeinignore.";
      return errorReply(400, "bundle-refused", `Cannot push a bundle: ${reason}\n${remedy}`);
    }
    if (base !== undefined && !bundles.has(base)) {
      const reason = "this manager does not have the base of the delta\nUpload the whole archive.";
      return errorReply(404, "bundle-archive-missing", `Cannot push a bundle: ${reason}`);
    }
    if (this.#count >= BUNDLE_PUSHES_MAX) {
      const reason = `${BUNDLE_PUSHES_MAX} other uploads to this manager are in progress`;
      return errorReply(503, "overloaded", `Cannot push a bundle: ${reason}\nTry again.`);
    }
    this.#count += 1;
    try {
      const received = await bundles.receive(withIdleTimeout(incoming, this.#idleMs), base);
      if (!received.ok) {
        return errorReply(400, "bundle-refused", `Cannot push a bundle: ${received.error}`);
      }
      const { digest, bytes } = received.value;
      return typedJson<"POST /skein/v1/bundles">({ Digest: digest, Size: bytes }, 201);
    } finally {
      this.#count -= 1;
    }
  }
}

/** Disconnects a client that stops sending, which frees its upload slot. */
async function* withIdleTimeout(
  incoming: IncomingMessage,
  limitMs: number,
): AsyncIterable<Uint8Array> {
  const timer = setTimeout(() => incoming.destroy(new Error("the upload timed out")), limitMs);
  try {
    for await (const chunk of incoming) {
      yield chunk;
      timer.refresh();
    }
  } finally {
    clearTimeout(timer);
  }
}
