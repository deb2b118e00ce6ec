/**
 * Loads Compose files into one self-contained tree. Variables are filled in, files are included,
 * extended and merged, environments are completed, and configs and secrets are read. The tree is
 * validated as the managers would validate it, so that errors come with file and line.
 */

import { existsSync } from "node:fs";
import { basename, dirname, relative, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { fail, ok, type Result } from "@skein/common/result";
import type { ComposeVariables } from "@skein/compose/interpolate";
import { finishComposeMerge, mergeComposeFiles } from "@skein/compose/merge";
import { filterByProfiles, listProfiles, listServiceProfiles } from "@skein/compose/profiles";
import type { StackService } from "@skein/compose/service";
import type { SourceRecord } from "@skein/compose/source-record";
import { readComposeStack } from "@skein/compose/stack";
import {
  type ComposeDiagnostic,
  isMap,
  mapAt,
  scalarText,
  type YamlTree,
} from "@skein/compose/tree";
import { readStackBuilds, withBuiltImages } from "./builds.ts";
import { listSubstitutedInputs, type StackInput, withIndirectInputs } from "./inputs.ts";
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

const PROJECT_NAME = "COMPOSE_PROJECT_NAME";
const COMPOSE_VARIABLES = [
  PROJECT_NAME,
  "COMPOSE_FILE",
  "COMPOSE_PATH_SEPARATOR",
  "COMPOSE_PROFILES",
];

export interface StackLoadOptions {
  /** The name that the command was given. */
  readonly name?: string | undefined;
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
  readonly name: string;
  /** The first of these that gives a name, as in Docker Compose. */
  readonly nameSource: "argument" | "variable" | "file" | "directory";
  /** The file's `name`. */
  readonly ownName: string | undefined;
  readonly directoryName: string;
  /** Defining COMPOSE_PROJECT_NAME as `name` has changed a volume or a mount. */
  readonly renamesVolumes: boolean;
  readonly files: SourceRecord["files"];
  /** The second file is an override that was found by its default name. */
  readonly hasUnnamedOverride: boolean;
  /** The profiles of each service that is left out. */
  readonly inactive: ReadonlyMap<string, readonly string[]>;
  readonly inputs: readonly StackInput[];
  /** The COMPOSE_ variables that are set, but that neither Skein nor a file reads. */
  readonly unusedVariables: readonly string[];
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
  const first = mergeProject(options, new ComposeLoader());
  if (first.paths.length === 0)
    return fail([`no ${DEFAULT_COMPOSE_FILES[0]} in this directory\nSpecify a file with -c FILE.`]);
  const naming = chooseName(options, first);

  // The files may use their own name, which is known only now.
  const isStale = first.variables.get(PROJECT_NAME) !== naming.name;
  const environment = new Map([...options.environment, [PROJECT_NAME, naming.name]]);
  const project =
    isStale && first.loader.mentions(PROJECT_NAME)
      ? mergeProject({ ...options, environment }, new ComposeLoader(first.loader))
      : first;
  const { loader, tree, paths, directory } = project;
  const variables = new Map([...project.variables, [PROJECT_NAME, naming.name]]);
  if (loader.errors.length > 0) return fail(loader.errors);

  const profiles = options.profiles ?? variables.get("COMPOSE_PROFILES")?.split(",") ?? [];
  const active = filterByProfiles(
    tree,
    profiles.map((name) => name.trim()),
  );
  const offered = listProfiles(tree).join(", ");
  if (offered !== "" && Object.keys(mapAt(active, "services")).length === 0)
    return fail([`every service has a profile; enable one with --profile: ${offered}`]);
  const resolved = resolveStack(active, { variables, directory });
  if (!resolved.ok) return fail(resolved.error.map((found) => loader.formatFinding(found)));

  const inputs = [...listSubstitutedInputs(active, loader.substitutions), ...resolved.value.inputs];
  const uses = loader.substitutions.flatMap((substitution) => substitution.uses);
  return ok({
    ...naming,
    ...resolved.value,
    renamesVolumes: first.loader.errors.length === 0 && !haveSameVolumes(first.tree, tree),
    fileNames: paths.includes("-") ? undefined : paths.map((path) => basename(path)).join(", "),
    files: project.files,
    hasUnnamedOverride:
      options.files.length === 0 && !variables.get("COMPOSE_FILE") && paths.length > 1,
    inactive: listInactiveServices(tree, active),
    inputs: withIndirectInputs(inputs, loader.variableSources),
    around: { variables, directory },
    pathKeys: getPathKeys(loader, directory),
    unset: [...new Set(uses.flatMap(({ name, value }) => (value === undefined ? name : [])))],
    unusedVariables: [...variables.keys()].filter(
      (name) =>
        name.startsWith("COMPOSE_") && !COMPOSE_VARIABLES.includes(name) && !loader.mentions(name),
    ),
    formatFinding: (finding) => loader.formatFinding(finding),
  });
}

interface MergedProject {
  readonly loader: ComposeLoader;
  readonly paths: readonly string[];
  readonly files: LoadedStack["files"];
  readonly variables: ComposeVariables;
  readonly directory: string;
  readonly tree: YamlTree;
}

function mergeProject(options: StackLoadOptions, loader: ComposeLoader): MergedProject {
  const { files: paths, variables } = findProject(options, loader);
  const directory = getDirectory(paths[0] ?? "-");
  let tree: YamlTree = {};
  const files = paths.map((file) => {
    const path = file === "-" ? "-" : resolve(file);
    const earlier = mapAt(tree, "services");
    const own = loader.file({ path, directory, variables, depth: 0 });
    tree = mergeComposeFiles(tree, own);
    const services = Object.keys(mapAt(finishComposeMerge(own), "services")).filter(
      (key) => !Object.hasOwn(earlier, key),
    );
    return { path: path === "-" ? path : relative(directory, path), services };
  });
  return { loader, paths, files, variables, directory, tree: finishComposeMerge(tree) };
}

function chooseName(
  { name: argument }: StackLoadOptions,
  { variables, tree, directory }: MergedProject,
): Pick<LoadedStack, "name" | "nameSource" | "ownName" | "directoryName"> {
  const variable = variables.get(PROJECT_NAME);
  const ownName = (isMap(tree) && scalarText(tree["name"])) || undefined;
  const names = { ownName, directoryName: basename(directory) };
  if (argument !== undefined) return { ...names, name: argument, nameSource: "argument" };
  if (variable) return { ...names, name: variable, nameSource: "variable" };
  if (ownName !== undefined) return { ...names, name: ownName, nameSource: "file" };
  return { ...names, name: names.directoryName, nameSource: "directory" };
}

function haveSameVolumes(a: YamlTree, b: YamlTree): boolean {
  const describe = (tree: YamlTree): readonly unknown[] => [
    mapAt(tree, "volumes"),
    ...Object.values(mapAt(tree, "services")).map(
      (service) => isMap(service) && service["volumes"],
    ),
  ];
  return isDeepStrictEqual(describe(a), describe(b));
}

function listInactiveServices(all: YamlTree, active: YamlTree): LoadedStack["inactive"] {
  const enabled = mapAt(active, "services");
  return new Map(
    Object.entries(mapAt(all, "services"))
      .filter(([key]) => !Object.hasOwn(enabled, key))
      .map(([key, service]) => [key, listServiceProfiles(service)]),
  );
}

function getPathKeys(loader: ComposeLoader, directory: string): LoadedStack["pathKeys"] {
  return new Map(
    [...loader.relativeSources].map(([source, isInHome]) => {
      const base = isInHome ? (process.env["HOME"] ?? "/") : directory;
      return [source, toPathKey(`${isInHome ? "~" : "."}/${relative(base, source)}`)];
    }),
  );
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
