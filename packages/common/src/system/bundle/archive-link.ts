/**
 * Transfers archives between nodes: `/bundles?digest=…&from=N` on a manager's port. The response is
 * the total length (8 bytes, big endian), then the bytes from offset N. Any node may fetch, because
 * a node knows a digest only if it was assigned the bundle. A worker serves the same request for a
 * layer that it has just fetched.
 *
 * With `&bases=…`, the digests of archives that the node has, a manager may send a delta instead.
 * The length's first byte is then the number of its base in that list, from 1. A manager that does
 * not know the parameter leaves that byte zero.
 */
import type { Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "../../error-message.ts";
import type { DialTarget, Network } from "../../io/network.ts";
import { dialLinkStream } from "../link/link-duplex.ts";
import { ByteReader } from "./byte-reader.ts";
import { applyDelta } from "./delta.ts";

/** A bundle fetch fails, with a reason, if no manager sends anything for this long. */
const BUNDLE_FETCH_TIMEOUT_MS = 30_000;
/** Pause before retrying the managers when none of them could supply a bundle. */
const BUNDLE_FETCH_RETRY_MS = 500;
const HEAD_BYTES = 8;
const LENGTH_BYTES = 6;
/** Bases that one request names. With more, it would not fit into a link's 8 KiB of headers. */
export const DELTA_BASES_MAX = 64;

export interface ArchiveFetchDeps {
  readonly network: Network;
  /** Returns the managers' addresses in order of preference. Called for every round. */
  readonly managers: () => readonly string[];
}

export interface DeltaBase {
  readonly digest: string;
  /** Its archive. */
  read(): AsyncIterable<Uint8Array>;
}

export interface ArchiveSources {
  /** A worker that is tried once, before the managers. */
  readonly peer?: Pick<DialTarget, "address" | "expect"> | undefined;
  /** The preferred one comes first. If a base is not what its digest says, the result is wrong. */
  readonly bases?: readonly DeltaBase[];
}

/**
 * Streams an archive, trying the managers in turn. If a link breaks or a delta fails, the next
 * manager resumes the whole archive at the same offset. Throws if no data arrives for
 * BUNDLE_FETCH_TIMEOUT_MS. The caller verifies the digest.
 */
export async function* fetchArchive(
  { network, managers }: ArchiveFetchDeps,
  digest: string,
  { peer, bases = [] }: ArchiveSources = {},
): AsyncGenerator<Uint8Array> {
  let offered = bases.slice(0, DELTA_BASES_MAX);
  let position = 0;
  let reason = "no manager is known";
  let receivedAt = performance.now();
  for (let first = peer === undefined ? [] : [peer]; ; first = []) {
    const others = managers().map((address) => ({ address, expectRole: "manager" as const }));
    for (const source of [...first, ...others]) {
      const query = new URLSearchParams({ digest, from: String(position) });
      if (offered.length > 0) query.set("bases", offered.map((base) => base.digest).join());
      const stream = dialLinkStream(network, { ...source, path: "/bundles", query: `${query}` });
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
        await reading.return(undefined);
      }
      // The wait for a worker does not count against the managers.
      if (source === peer) receivedAt = performance.now();
    }
    if (performance.now() - receivedAt > BUNDLE_FETCH_TIMEOUT_MS) throw new Error(reason);
    await sleep(BUNDLE_FETCH_RETRY_MS);
  }

  /** Yields the payload. Throws if the stream ends before the archive is complete. */
  async function* readPayload(stream: Duplex): AsyncGenerator<Uint8Array> {
    const reader = new ByteReader(stream, "the download");
    const head = await reader.read(HEAD_BYTES);
    const total = head.readUIntBE(HEAD_BYTES - LENGTH_BYTES, LENGTH_BYTES);
    const base = offered[head.readUInt8(0) - 1];
    offered = [];
    yield* base ? applyDelta(reader.streamRest(), base.read()) : reader.streamRest();
    if (position !== total) throw new Error(`the download ended early at byte ${position}`);
  }
}

/**
 * The serving side. `source` yields the bytes from the requested offset, or with `baseIndex` a
 * delta from that one of the requested bases.
 */
export async function sendArchive(
  stream: Duplex,
  total: number,
  source: AsyncIterable<Uint8Array>,
  baseIndex?: number,
): Promise<void> {
  const head = Buffer.alloc(HEAD_BYTES);
  if (baseIndex !== undefined) head.writeUInt8(baseIndex + 1);
  head.writeUIntBE(total, HEAD_BYTES - LENGTH_BYTES, LENGTH_BYTES);
  stream.resume();
  stream.write(head);
  await pipeline(source, stream);
}
