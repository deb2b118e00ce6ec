/**
 * The image operations that builds and standalone containers need. A manager node uses the
 * cluster's images; any other node has its own. Every method throws an error whose message is meant
 * for the user.
 */

import type { WritePriority } from "@skein/common/disk-policy";
import type { ImageConfig } from "@skein/common/image/config";
import type { LinkAcceptor } from "@skein/common/io/network";
import { type EvictionSource } from "@skein/common/system/fs/disk-space";
import type { Reply } from "@skein/common/system/http/reply";
import type { RouteRequest } from "@skein/common/system/http/router";

/** A layer that the store has. */
export interface StoredLayer {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

export interface NodeImage {
  /** Docker's id of an image: the digest of its configuration. */
  readonly id: string;
  /** The digest of its manifest, or of its index if it has several platforms. */
  readonly digest: string;
  /** For a task's spec: "nginx:latest@sha256:…". */
  readonly pinned: string;
  readonly config: ImageConfig;
  /** The whole configuration, with the fields that `config` leaves out. */
  readonly configBytes: Buffer;
  /** The lowest first. */
  readonly layers: readonly StoredLayer[];
}

export interface NewImage {
  /** The configuration as JSON. Its `rootfs.diff_ids` must match the layers. */
  readonly config: Buffer;
  /** Lowest first. A file is a plain or gzipped tar, which the caller still owns. */
  readonly layers: readonly (StoredLayer | { readonly file: string })[];
  /** May be empty. The image can then be found only by its id. */
  readonly names: readonly string[];
  /** It was built for a deploy, so the cluster may evict it afterwards. */
  readonly isTransient?: boolean;
}

export interface ImagePullOptions {
  /** The value of an `X-Registry-Auth` header. */
  readonly auth?: string | undefined;
  readonly platform?: string | undefined;
  /** Gets Docker's progress messages. */
  readonly report?: (message: object) => void;
}

export interface NodeImageService {
  /** Finds an image by name or id, without contacting a registry. */
  find(name: string): Promise<NodeImage | undefined>;
  pull(name: string, options?: ImagePullOptions): Promise<NodeImage>;
  /** Fetches and unpacks missing layers. Returns their directories, the lowest first. */
  unpack(
    digest: string,
    fetching?: () => void,
    priority?: WritePriority,
  ): Promise<readonly string[]>;
  /** The configuration of an image that is unpacked here. */
  readConfig(digest: string): Promise<Buffer>;
  /** How many images the node's own store lists. */
  count(): Promise<number>;
  put(image: NewImage): Promise<NodeImage>;
  /** Keeps these images unpacked until the result is called. Others expire, or are evicted. */
  hold(digests: () => Iterable<string>): () => void;
  /** `kept` names the images that stay unpacked, although nothing holds them. */
  listEvictionSources(kept: () => readonly string[]): readonly EvictionSource[];
  /** The images' part of `docker system df`. */
  usage(): Promise<object>;
  /** Sends another node a layer that this one has just fetched. */
  readonly sendLayer: LinkAcceptor;
  /** Serves a request about images from the node's own store. */
  serve(request: RouteRequest): Promise<Reply>;
}
