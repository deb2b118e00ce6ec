/** Makes the relative paths of a Compose file absolute. */

import { resolve } from "node:path";
import { isContainerImage } from "@skein/common/image/reference";
import { getVolumeStorage } from "@skein/common/model/volume-options";
import type { YamlMap, YamlTree } from "@skein/compose/tree";
import { isList, isMap, mapAt, scalarText } from "@skein/compose/tree";
import { isRemoteBuildContext } from "./builds.ts";
import { listVolumeItems, readComposeMount } from "./project-paths/uses.ts";

/** Resolves every path in `tree` that refers to this machine against `directory`. */
export function resolveComposePaths(tree: YamlTree, directory: string): YamlTree {
  if (!isMap(tree)) return tree;
  const result: Record<string, YamlTree> = { ...tree };
  if (isMap(tree["services"])) {
    result["services"] = mapValues(tree["services"], (service) => servicePaths(service, directory));
  }
  if (isMap(tree["volumes"])) {
    result["volumes"] = mapValues(tree["volumes"], (volume) => devicePath(volume, directory));
  }
  for (const kind of ["configs", "secrets"]) {
    if (!isMap(tree[kind])) continue;
    result[kind] = mapValues(mapAt(tree, kind), (file) =>
      isMap(file) ? withPath(file, "file", directory) : file,
    );
  }
  return result;
}

/** The bind mounts whose source is not written as an absolute path, with that source resolved. */
export function listRelativeBinds(
  tree: YamlTree,
  directory: string,
): readonly { readonly source: string; readonly isInHome: boolean }[] {
  return Object.values(mapAt(tree, "services"))
    .flatMap(listVolumeItems)
    .flatMap((item) => {
      const written = scalarText(isMap(item) ? item["source"] : item) ?? "/";
      const { isBind, source } = readComposeMount(mountPath(item, directory));
      const isRelative = isBind && !written.startsWith("/");
      return isRelative ? [{ source, isInHome: /^~(?:[/:]|$)/.test(written) }] : [];
    });
}

function servicePaths(service: YamlTree, directory: string): YamlTree {
  if (!isMap(service)) return service;
  const result: Record<string, YamlTree> = {
    ...(isOnNode(service) ? withPath(service, "working_dir", directory) : service),
  };
  for (const key of ["env_file", "label_file"]) {
    const files = service[key];
    if (files === undefined || files === null) continue;
    result[key] = (isList(files) ? files : [files]).map((file) =>
      isMap(file) ? withPath(file, "path", directory) : resolvePath(file, directory),
    );
  }
  if (isList(service["volumes"])) {
    result["volumes"] = service["volumes"].map((mount) => mountPath(mount, directory));
  }
  if (service["build"]) result["build"] = buildPaths(service["build"], directory);
  return result;
}

/** False if `working_dir` must not be resolved here, because it is inside an image or is empty. */
function isOnNode(service: YamlMap): boolean {
  const hasImage = isContainerImage(scalarText(service["image"]) ?? "") || "build" in service;
  return !hasImage && service["working_dir"] !== "";
}

/** Always returns the long form, so that the builds of two files can be merged. */
function buildPaths(build: YamlTree, directory: string): YamlTree {
  const long = typeof build === "string" ? { context: build } : build;
  if (!isMap(long) || isRemoteBuildContext(scalarText(long["context"]) ?? "")) return long;
  return withPath(long, "context", directory);
}

function mountPath(mount: YamlTree, directory: string): YamlTree {
  if (isMap(mount)) return mount["type"] === "bind" ? withPath(mount, "source", directory) : mount;
  if (typeof mount !== "string" || !/^[.~]/.test(mount)) return mount;
  const [source = "", ...rest] = mount.split(":");
  return [absolute(source, directory), ...rest].join(":");
}

/** Docker Compose also resolves the `device` of a volume that binds a directory. */
function devicePath(volume: YamlTree, directory: string): YamlTree {
  if (!isMap(volume)) return volume;
  const options = mapAt(volume, "driver_opts");
  const isBind = getVolumeStorage({ o: scalarText(options["o"]) ?? "" }) === "bind";
  // An empty device, as from an unset variable, must not become the project's directory.
  if (!isBind || !/^[^/]/.test(scalarText(options["device"]) ?? "")) return volume;
  return { ...volume, driver_opts: withPath(options, "device", directory) };
}

function withPath(map: YamlMap, key: string, directory: string): YamlMap {
  const path = map[key];
  return path === undefined ? map : { ...map, [key]: resolvePath(path, directory) };
}

/** Leaves a value that is not a path unchanged. Validation refuses it later. */
function resolvePath(tree: YamlTree, directory: string): YamlTree {
  const path = scalarText(tree);
  return path === undefined ? tree : absolute(path, directory);
}

function absolute(path: string, directory: string): string {
  const home = path === "~" || path.startsWith("~/");
  return home ? `${process.env["HOME"] ?? ""}${path.slice(1)}` : resolve(directory, path);
}

function mapValues(map: YamlMap, change: (value: YamlTree) => YamlTree): YamlMap {
  return Object.fromEntries(Object.entries(map).map(([key, value]) => [key, change(value)]));
}
