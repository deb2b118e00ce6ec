/** Which images and bundle versions a manager may give up when its disk is short of room. */
import type { BundleId } from "@skein/common/ids";
import type { TaskSpec } from "@skein/common/model/service";
import { findRollbackTarget } from "@skein/common/model/stack";
import { isTerminal } from "@skein/common/model/task-state";
import type { ClusterView } from "./view.ts";

export interface Evictable {
  /** The digest. */
  readonly id: string;
  /** Absent for an image. */
  readonly bundle?: BundleId;
  /** With `@` and the digest, this is how a spec refers to it. */
  readonly name: string;
  /** Wall time of its last build or push. */
  readonly at: number;
}

/** Lists what a deploy made by itself, and what at most an older revision still names. */
export function listUnneeded(view: ClusterView): readonly Evictable[] {
  const images = view.images
    .list()
    .flatMap(({ id, transient }) => (transient ? { id, ...transient } : []));
  // A bundle's newest version is what its name means, and goes with the bundle's last user.
  const bundles = view.bundles
    .list()
    .filter(({ isTransient }) => isTransient)
    .flatMap(({ id: bundle, versions }) =>
      versions.slice(1).map(({ digest: id, at }) => ({ id, bundle, name: `bundle:${bundle}`, at })),
    );

  const needed = findNeededDigests(view);
  return [...images, ...bundles].filter(({ id }) => !needed.has(id));
}

/** What runs, is about to run, or would run after a plain rollback or an automatic one. */
function findNeededDigests(view: ClusterView): ReadonlySet<string> {
  const stacks = view.stacks.list();
  const revisions = stacks.flatMap((stack) => [
    stack.revisions.at(-1),
    findRollbackTarget(stack.revisions),
  ]);
  const ofDeployments = stacks
    .flatMap(({ release }) => release?.changes ?? [])
    .flatMap(({ spec, before }) => [spec, before]);
  const ofServices = view.services
    .list()
    .filter(({ removed }) => !removed)
    .flatMap(({ spec, previousSpec, held }) => [spec, previousSpec, held?.spec]);
  // A task that has failed may be restarted with its own spec.
  const tasks = view.tasks
    .list()
    .filter(({ status, desired }) => !isTerminal(status.state) || desired === "running");

  const texts = [
    ...revisions.flatMap((revision) => revision?.compose ?? []),
    ...[...ofDeployments, ...ofServices].flatMap((spec) => (spec ? listSources(spec.task) : [])),
    ...tasks.flatMap(({ spec }) => listSources(spec)),
  ];
  return new Set(texts.flatMap((text) => text.match(/sha256:[0-9a-f]{64}/g) ?? []));
}

/** Includes the task's image and bundles. */
export function listSources({ process: { image, mounts = [] } }: TaskSpec): readonly string[] {
  return [image, ...mounts.map(({ source }) => source)];
}
