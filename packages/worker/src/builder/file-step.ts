/** What the steps that change files have in common. */
import { BuildError } from "@skein/common/dockerfile/build-error";
import { type ContainerUser, findContainerUser } from "../engine/container/passwd.ts";
import type { BuildNetworkState, BuildOptions } from "./protocol.ts";
import { readUserFilesInRoot } from "./rootfs.ts";
import type { BuildCache } from "./step-cache.ts";
import type { BuildWorkspace } from "./workspace.ts";

export interface BuildEnvironment {
  readonly options: BuildOptions;
  readonly hasManyIds: boolean;
  readonly network: BuildNetworkState;
  readonly workspace: BuildWorkspace;
  readonly cache: BuildCache;
  /** The directory of the unpacked context. */
  readonly context: string;
}

/** The files of a stage or an image. */
export interface LayerStack {
  readonly diffIds: readonly string[];
  /** The layer directories, lowest first. A base image is unpacked only when this is called. */
  directories(): Promise<readonly string[]>;
}

export interface BuildFileStep {
  /** Part of the cache key, together with the layers below and `inputs`. */
  readonly plan: unknown;
  /** The layers that the step copies from. A cache hit on them saves hashing `inputs`. */
  readonly origin?: readonly string[] | undefined;
  /** The digests of the files that the step reads. Called once, before `perform`. */
  inputs?(): Promise<unknown>;
  /** Runs the step on top of `layers` and leaves its changes in `upper`. */
  perform(layers: readonly string[], upper: string): Promise<void>;
}

export function findUserInRoot(root: string, name: string): ContainerUser {
  const user = findContainerUser(name, readUserFilesInRoot(root));
  if (!user.ok) throw new BuildError(user.error);
  return user.value;
}
