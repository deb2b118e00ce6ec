/** Every folder has a layer, and a place on a map. The checks take the paths of the files. */
import type { Finding } from "./finding.ts";
import { FOLDERS, findLayer } from "./zones.ts";

export const MAP_PAGE = "docs/internals/architecture.md";
export const TEST_MAP_PAGE = "test/README.md";

/** The imports of a folder without a layer would not be checked. */
export function checkLayers(paths: readonly string[], folders = FOLDERS): readonly Finding[] {
  const present = new Set(paths.map((path) => path.split("/").slice(0, 4).join("/")));
  const listed = Object.entries(folders).flatMap(([owner, names]) =>
    names.filter((name) => name !== "*.ts").map((name) => `packages/${owner}/src/${name}`),
  );
  const missing = [...present].filter((path) => findLayer(path, folders) === undefined);
  return [
    ...missing.map((path) => `${path} has no layer: add it to FOLDERS, after all that it imports`),
    ...listed.filter((path) => !present.has(path)).map((path) => `${path} is gone: remove it`),
  ].map((advice) => ({ path: "scripts/tidy/zones.ts", line: 1, rule: "layer", advice }));
}

/** A `shell` folder needs no mention, because it means the same everywhere. */
export function checkMap(paths: readonly string[], page: string): readonly Finding[] {
  const present = new Set(paths.flatMap(listParents));
  const named = listMapFolders(page);
  const missing = [...present].filter((path) => !named.includes(path) && !path.endsWith("/shell"));
  return [
    ...missing.map((path) => `add ${path} to the map of the code`),
    ...named.filter((path) => !present.has(path)).map((path) => `${path} is gone: remove it`),
  ].map((advice) => ({ path: MAP_PAGE, line: 1, rule: "map", advice }));
}

/** Each folder of `test/` is the first cell of a row. */
export function checkTestMap(paths: readonly string[], page: string): readonly Finding[] {
  const present = new Set(paths.flatMap((path) => /^test\/([^/]+)\//.exec(path)?.[1] ?? []));
  const named: readonly string[] = page.match(/(?<=^\| `)[^`]+(?=` \|)/gm) ?? [];
  return [
    ...[...present].filter((name) => !named.includes(name)).map((name) => `add a row for ${name}`),
    ...named.filter((name) => !present.has(name)).map((name) => `${name} is gone: remove it`),
  ].map((advice) => ({ path: TEST_MAP_PAGE, line: 1, rule: "map", advice }));
}

/** `packages/cli/src/api/host.ts` is in `cli/src` and `cli/src/api`. */
function listParents(path: string): readonly string[] {
  const parts = path.split("/").slice(1, -1);
  return parts.map((_, at) => parts.slice(0, at + 1).join("/")).slice(1);
}

/** A row's first cell has whole paths. A `name/` in its second cell is below the first of them. */
function listMapFolders(page: string): readonly string[] {
  const map = page.split(/^## /m).find((section) => section.startsWith("Map of the code")) ?? "";
  return [...map.matchAll(/^\|(.*?)\|(.*?)\|/gm)].flatMap(([, first = "", second = ""]) => {
    const folders = first.match(/(?<=`)[\w-]+\/src[\w/-]*(?=`)/g) ?? [];
    const below = second.match(/(?<=`)[\w/-]+(?=\/`)/g) ?? [];
    return [...folders, ...below.map((name) => `${folders[0]}/${name}`)];
  });
}
