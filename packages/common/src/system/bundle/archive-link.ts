/**
 * Transfers archives between nodes: `/bundles?digest=…&from=N` on a manager's port. The response is
 * the total length (8 bytes, big endian), then the bytes from offset N. Any node may fetch, because
 * a node knows a digest only if it was assigned the bundle. A worker serves the same request for a
 * layer that it has just fetched.
 */
import type { Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "../../error-message.ts";
import type { DialTarget, Network } from "../../io/network.ts";
import { dialLinkStream } from "../link/link-duplex.ts";

/** A bundle fetch fails, with a reason, if no manager sends anything for this long. */
const BUNDLE_FETCH_TIMEOUT_MS = 30_000;
/** Pause before retrying the managers when none of them could supply a bundle. */
const BUNDLE_FETCH_RETRY_MS = 500;
const LENGTH_BYTES = 8;

export interface ArchiveFetchDeps {
  readonly network: Network;
  /** Returns the managers' addresses in order of preference. Called for every round. */
  readonly managers: () => readonly string[];
}

/**
 * Streams an archive, trying the managers in turn. If a link breaks, the next manager resumes at
 * the same offset. Throws if no data arrives for BUNDLE_FETCH_TIMEOUT_MS. The caller verifies the
 * digest. `peer` is a worker that is tried once, before the managers.
 */
export async function* fetchArchive(
  { network, managers }: ArchiveFetchDeps,
  digest: string,
  peer?: Pick<DialTarget, "address" | "expect">,
): AsyncGenerator<Uint8Array> {
  let position = 0;
  let reason = "no manager is known";
  let receivedAt = performance.now();
  for (let first = peer === undefined ? [] : [peer]; ; first = []) {
    const others = managers().map((address) => ({ address, expectRole: "manager" as const }));
    for (const source of [...first, ...others]) {
      const query = new URLSearchParams({ digest, from: String(position) }).toString();
      const stream = dialLinkStream(network, { ...source, path: "/bundles", query });
      stream.end();
      const reading = readPayload(stream);
      try {
        for (;;) {
          const { done, value } = await reading.next();
          if (done === true) return;
          position += value.length;
          receivedAt = performance.now();
          yield value;
        }
      } catch (error) {
        reason = errorMessage(error);
      } finally {
        stream.destroy();
      }
      // The wait for a worker does not count against the managers.
      if (source === peer) receivedAt = performance.now();
    }
    if (performance.now() - receivedAt > BUNDLE_FETCH_TIMEOUT_MS) throw new Error(reason);
    await sleep(BUNDLE_FETCH_RETRY_MS);
  }

  /** Yields the payload. Throws if the stream ends before the archive is complete. */
  async function* readPayload(stream: Duplex): AsyncGenerator<Uint8Array> {
    let head = Buffer.alloc(0);
    let total: number | undefined;
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      let data = chunk;
      if (total === undefined) {
        head = Buffer.concat([head, chunk]);
        if (head.length < LENGTH_BYTES) continue;
        total = Number(head.readBigUInt64BE());
        data = head.subarray(LENGTH_BYTES);
      }
      if (data.length > 0) yield data;
    }
    if (position !== total) throw new Error(`the download ended early at byte ${position}`);
  }
}

/** The serving side. `source` yields the bytes from the requested offset. */
export async function sendArchive(
  stream: Duplex,
  total: number,
  source: AsyncIterable<Uint8Array>,
): Promise<void> {
  const head = Buffer.alloc(LENGTH_BYTES);
  head.writeBigUInt64BE(BigInt(total));
  stream.resume();
  stream.write(head);
  await pipeline(source, stream);
}
