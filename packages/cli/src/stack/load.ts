/**
 * Loads Compose files into one self-contained tree. Variables are filled in, files are included,
 * extended and merged, environments are completed, and configs and secrets are read. The tree is
 * validated as the managers would validate it, so that errors come with file and line.
 */

import { existsSync } from "node:fs";
import { basename, dirname, relative, resolve } from "node:path";
import type { ComposeVariables } from "@skein/common/compose/interpolate";
import { finishComposeMerge, mergeComposeFiles } from "@skein/common/compose/merge";
import { filterByProfiles, listProfiles } from "@skein/common/compose/profiles";
import type { StackService } from "@skein/common/compose/service";
import { readComposeStack } from "@skein/common/compose/stack";
import {
  type ComposeDiagnostic,
  isMap,
  mapAt,
  scalarText,
  type YamlTree,
} from "@skein/common/compose/tree";
import { fail, ok, type Result } from "@skein/common/result";
import { readStackBuilds, withBuiltImages } from "./builds.ts";
import { ComposeLoader } from "./loader.ts";
import { toPathKey } from "./project-paths/uses.ts";
import type { StackEnvironment, StackFileContent } from "./resolve.ts";
import { isHostImage, resolveStack } from "./resolve.ts";

export const DEFAULT_COMPOSE_FILES = [
  ...["compose.yaml", "compose.yml"],
  ...["docker-compose.yaml", "docker-compose.yml"],
];
const OVERRIDES = [
  ...["compose.override.yml", "compose.override.yaml"],
  ...["docker-compose.override.yml", "docker-compose.override.yaml"],
];

export interface StackLoadOptions {
  /**
   * Later files override earlier ones, and "-" is standard input. If the list is empty, the files
   * come from COMPOSE_FILE or from the default names.
   */
  readonly files: readonly string[];
  /** Files to read instead of the `.env` beside the first Compose file. */
  readonly envFiles: readonly string[];
  /** If undefined, the profiles come from COMPOSE_PROFILES. */
  readonly profiles: readonly string[] | undefined;
  readonly environment: ComposeVariables;
}

export interface LoadedStack {
  /** The file's own `name`, or that of its directory. */
  readonly name: string;
  /** The Compose files, for messages. Undefined for standard input. */
  readonly fileNames?: string | undefined;
  readonly tree: YamlTree;
  readonly contents: readonly StackFileContent[];
  readonly around: StackEnvironment;
  /** By absolute source: the key of each bind mount's path that is relative, such as `./data`. */
  readonly pathKeys: ReadonlyMap<string, string>;
  /** Variables that were used, have no default and are not set. */
  readonly unset: readonly string[];
  /** Formats a finding, such as one from the cluster, with its file and line. */
  readonly formatFinding: (finding: ComposeDiagnostic) => string;
}

/** The errors, one per line: `compose.yml:7: services.web.ports: …`. */
export type StackLoadErrors = readonly string[];

export function loadStack(options: StackLoadOptions): Result<LoadedStack, StackLoadErrors> {
  const loaded = loadComposeTree(options);
  if (!loaded.ok) return loaded;
  const { builds, findings } = readStackBuilds(loaded.value, loaded.value.name);
  const images = new Map([...builds].map(([service, { tags }]) => [service, tags[0] ?? ""]));
  const read = readComposeStack(withBuiltImages(loaded.value, images).tree);
  const errors = [
    ...findings.errors,
    ...(read.ok ? read.value.services.flatMap(withoutCommand) : read.error),
  ];
  return errors.length === 0 ? loaded : fail(errors.map(loaded.value.formatFinding));
}

function withoutCommand({ key, image, container }: StackService): readonly ComposeDiagnostic[] {
  if (!isHostImage(image) || (container["Command"] ?? container["Args"]) !== undefined) return [];
  const reason = `needs a command because image ${image} has none, such as command: node server.js`;
  return [{ path: `services.${key}`, reason }];
}

/** Loads the files without checking that a cluster could run them. */
export function loadComposeTree(options: StackLoadOptions): Result<LoadedStack, StackLoadErrors> {
  const loader = new ComposeLoader();
  const { files, variables } = findProject(options, loader);
  const [first] = files;
  if (first === undefined)
    return fail([`no ${DEFAULT_COMPOSE_FILES[0]} in this directory\nSpecify a file with -c FILE.`]);
  const directory = getDirectory(first);
  let tree: YamlTree = {};
  for (const file of files) {
    const path = file === "-" ? "-" : resolve(file);
    tree = mergeComposeFiles(tree, loader.file({ path, directory, variables, depth: 0 }));
  }
  if (loader.errors.length > 0) return fail(loader.errors);
  const profiles = options.profiles ?? variables.get("COMPOSE_PROFILES")?.split(",") ?? [];
  const merged = finishComposeMerge(tree);
  const active = filterByProfiles(
    merged,
    profiles.map((name) => name.trim()),
  );
  const offered = listProfiles(merged).join(", ");
  if (offered !== "" && Object.keys(mapAt(active, "services")).length === 0)
    return fail([`every service has a profile; enable one with --profile: ${offered}`]);
  const resolved = resolveStack(active, { variables, directory });
  if (!resolved.ok) return fail(resolved.error.map((found) => loader.formatFinding(found)));
  const own = isMap(tree) ? scalarText(tree["name"]) : undefined;
  return ok({
    name: own ?? basename(directory),
    fileNames: files.includes("-") ? undefined : files.map((file) => basename(file)).join(", "),
    ...resolved.value,
    around: { variables, directory },
    pathKeys: new Map(
      [...loader.relativeSources].map(([source, isInHome]) => {
        const base = isInHome ? (process.env["HOME"] ?? "/") : directory;
        return [source, toPathKey(`${isInHome ? "~" : "."}/${relative(base, source)}`)];
      }),
    ),
    unset: [...loader.unset],
    formatFinding: (finding) => loader.formatFinding(finding),
  });
}

/**
 * Returns the Compose files and the variables from the `.env` beside the first file. If no file is
 * given, the current directory's `.env` is read first, since it may set COMPOSE_FILE.
 */
function findProject(options: StackLoadOptions, loader: ComposeLoader) {
  const [given] = options.files;
  const here = given === undefined ? process.cwd() : getDirectory(given);
  const variables = loader.variables(options, here);
  if (given !== undefined) return { files: options.files, variables };
  const files = findComposeFiles(variables);
  const [first] = files;
  if (first === undefined || getDirectory(first) === here) return { files, variables };
  const there = { ...options, environment: variables };
  return { files, variables: loader.variables(there, getDirectory(first)) };
}

function getDirectory(file: string): string {
  return file === "-" ? process.cwd() : dirname(resolve(file));
}

/** The project's files in this directory; empty when there are none. */
function findComposeFiles(variables: ComposeVariables): readonly string[] {
  const named = variables.get("COMPOSE_FILE") ?? "";
  if (named !== "") return named.split(variables.get("COMPOSE_PATH_SEPARATOR") ?? ":");
  const found = DEFAULT_COMPOSE_FILES.find((file) => existsSync(file));
  const override = OVERRIDES.find((file) => existsSync(file));
  return [found, found && override].filter((file) => file !== undefined);
}
