/** The messages between a worker and its builder process. */
import type { NewImage, StoredLayer } from "../images/node-images.ts";

export interface BuildOptions {
  readonly dockerfile: string;
  /** The id of a context whose files the node keeps (context-files.ts). */
  readonly contextId: string | undefined;
  readonly names: readonly string[];
  readonly target: string;
  /** Empty means the node's own platform. */
  readonly platform: string;
  readonly args: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
  /** Base64 values, by secret id. */
  readonly secrets: Readonly<Record<string, string>>;
  /** Entries for /etc/hosts. An address may be `host-gateway`. */
  readonly hosts: readonly { readonly name: string; readonly address: string }[];
  readonly usesCache: boolean;
  readonly network: "default" | "host" | "none";
}

/** `absent`: the build has asked for no network of its own, or no container could have one. */
export type BuildNetworkState =
  | { readonly kind: "own" | "absent" }
  | { readonly kind: "failed"; readonly reason: string };

/** The first message. A build's context comes on stdin, and its progress leaves on stdout. */
export type BuilderJob = { readonly directory: string } & (
  | {
      readonly kind: "build";
      readonly options: BuildOptions;
      readonly hasManyIds: boolean;
      readonly network: BuildNetworkState;
    }
  | ({ readonly kind: "container" } & ContainerLayerJob)
  | { readonly kind: "prune"; readonly keepBytes: number; readonly keepSinceMs?: number }
);

export interface ContainerLayerJob {
  readonly action: "diff" | "export" | "commit";
  /** The container's writable layer. */
  readonly upper: string;
  /** The directories of its image's layers, the lowest first. */
  readonly layers: readonly string[];
}

/** An entry of `docker diff`. */
export interface FileChange {
  readonly Path: string;
  readonly Kind: number;
}

export interface ContainerLayerResult {
  readonly changes?: readonly FileChange[];
  /** A commit's layer in the build cache. Absent if the container changed no files. */
  readonly layer?: { readonly diffId: string; readonly file: string };
}

export type BuilderResult = BuiltImage | BuildCachePruneReport | ContainerLayerResult;

export interface BaseImage {
  readonly id: string;
  readonly digest: string;
  readonly config: string;
  readonly layers: readonly StoredLayer[];
}

export interface BuiltImage {
  readonly config: string;
  readonly layers: NewImage["layers"];
}

/** The builder's requests to the worker. It makes one at a time. */
export interface BuilderWorkerApi {
  base(name: string, platform: string): Promise<BaseImage>;
  unpack(digest: string): Promise<readonly string[]>;
}

export interface BuildCachePruneReport {
  readonly CachesDeleted: readonly string[];
  readonly SpaceReclaimed: number;
}

export type MessageFromBuilder =
  | { readonly kind: "base"; readonly name: string; readonly platform: string }
  | { readonly kind: "unpack"; readonly digest: string }
  | { readonly kind: "done"; readonly value: BuilderResult }
  | { readonly kind: "failed"; readonly message: string; readonly exitCode: number };
