/** What `skein stack diff` says about the paths beside the Compose file. */
import type { PathRecord } from "@skein/compose/path-record";
import type { LoadedStack } from "../../stack/load.ts";
import { planPathContents } from "../../stack/project-paths/contents.ts";
import { describeStoredPath } from "../../stack/project-paths/plan.ts";
import { createPathScanner } from "../../stack/project-paths/scan.ts";
import { listProjectPaths } from "../../stack/project-paths/uses.ts";

/** One line for each path, also for an unchanged one. */
export function diffPathRecords(older: PathRecord, newer: PathRecord): readonly string[] {
  const removed = [...older].filter(([key]) => !newer.has(key));
  return [
    ...[...newer].map(([key, path]) => {
      const before = older.get(key);
      const line = `path ${key}: ${describeStoredPath(path)}`;
      if (before === undefined) return `+ ${line}`;
      const was = describeStoredPath(before);
      if (was !== describeStoredPath(path)) return `~ ${line}, was ${was}`;
      return before.digest === path.digest ? `= ${line}` : `~ ${line}, with other contents`;
    }),
    ...removed.map(([key, path]) => `- path ${key}: ${describeStoredPath(path)}`),
  ];
}

/** Compares the project on this machine with a revision. A secret has no digest to compare. */
export function listUnsentPaths(project: LoadedStack, record: PathRecord): readonly string[] {
  const found = listProjectPaths(project.tree, project.pathKeys);
  const paths = (found.ok ? found.value : []).flatMap((path) => {
    const place = record.get(path.key);
    return place === undefined ? [] : [{ ...path, place }];
  });
  const scan = createPathScanner(project.tree);
  return paths.flatMap((path) => {
    const { key, place } = path;
    const { digest } = planPathContents(path, paths, { scan, uid: process.getuid?.() });
    if (digest === undefined || digest === place.digest) return [];
    const why =
      place.kind === "volume"
        ? `volume ${place.name} is never overwritten`
        : "the next deployment sends them";
    return [`${key} has local changes that were not sent: ${why}`];
  });
}
