/** Finds the packages that are installed for a project, and the tool that installed them. */
import { existsSync, readdirSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { parseDockerignore } from "@skein/common/dockerfile/dockerignore";
import * as v from "valibot";
import { type NodeManifest, readNodeManifest } from "../../build/node-app.ts";
import { readTextFile } from "../../read-text.ts";
import { parseYamlTree } from "../../stack/read-yaml.ts";
import { isProgramHere } from "./workdir.ts";

export interface NodePackages {
  /** The root of its workspace, or the project itself. */
  readonly root: string;
  readonly manager: "npm" | "pnpm" | "yarn";
  /** Yarn's Plug'n'Play has no node_modules, so only Yarn can start the project. */
  readonly isPnp: boolean;
  /** Where the packages are that it needs to build and start. */
  readonly place: "none-needed" | "project" | "elsewhere" | "missing";
}

const SHELL_WORDS = /^(cd|exec|export|set|source|if|for|while|trap|ulimit)$/;
const globs = v.array(v.string());
const packagesSchema = v.pipe(
  v.object({ packages: globs }),
  v.transform(({ packages }) => packages),
);
/** Reads the members of a workspace from a pnpm-workspace.yaml or a package.json. */
const membersSchema = v.union([
  packagesSchema,
  v.pipe(
    v.object({ workspaces: v.union([globs, packagesSchema]) }),
    v.transform(({ workspaces }) => workspaces),
  ),
]);

/** `directory` is a real path. `scripts` are the shell commands that will run in it. */
export function findNodePackages(
  directory: string,
  manifest: NodeManifest | undefined,
  scripts: readonly string[],
): NodePackages {
  if (manifest === undefined)
    return { root: directory, manager: "npm", isPnp: false, place: "none-needed" };

  const root = listAncestors(directory).find((each) => hasMember(each, directory)) ?? directory;
  const isPnp = existsSync(join(root, ".pnp.cjs"));
  const manager = isPnp ? "yarn" : chooseManager(root);

  const folders = [
    directory,
    ...listAncestors(directory).filter(({ length }) => length >= root.length),
  ];
  const locate = (name: string): string | undefined =>
    folders.find((folder) => existsSync(join(folder, "node_modules", name)));
  const places = listNeededPaths(manifest, scripts, locate).map(locate);

  const found = { root, manager, isPnp } as const;
  if (places.length === 0) return { ...found, place: "none-needed" };
  if (places.every((place) => place === directory)) return { ...found, place: "project" };
  return { ...found, place: isPnp || !places.includes(undefined) ? "elsewhere" : "missing" };
}

/** Paths below node_modules. A development package counts only if a script seems to use it. */
function listNeededPaths(
  { dependencies, devDependencies, scripts: all }: NodeManifest,
  scripts: readonly string[],
  locate: (name: string) => string | undefined,
): readonly string[] {
  const tools = Object.keys(devDependencies);
  const words = scripts.flatMap((script) => script.split(/[\s=]+/));
  const named = tools.filter((tool) => words.some((word) => `${word}/`.startsWith(`${tool}/`)));

  // A package's command may have another name, as `nest` of @nestjs/cli.
  const isToolMissing = !tools.every(locate);
  const programs = scripts
    .flatMap((script) => /^(?:\w+=\S* +)*([\w-]+)(?: |$)/.exec(script)?.[1] ?? [])
    .filter((word) => !SHELL_WORDS.test(word))
    .filter((word) => locate(`.bin/${word}`) ?? (isToolMissing && !isProgramHere(word, ".")));

  const unbuilt = "build" in all && !tools.some(locate) ? tools : [];
  const commands = programs.map((program) => `.bin/${program}`);
  return [...Object.keys(dependencies), ...named, ...commands, ...unbuilt];
}

/** The nearest comes first. */
function listAncestors(directory: string): readonly string[] {
  const parent = dirname(directory);
  return parent === directory ? [] : [parent, ...listAncestors(parent)];
}

function hasMember(workspace: string, directory: string): boolean {
  const pnpm = readTextFile(join(workspace, "pnpm-workspace.yaml"));
  const file = pnpm.ok ? parseYamlTree(pnpm.value) : readNodeManifest(workspace);
  const members = v.safeParse(membersSchema, file.ok && file.value);
  if (!members.success) return false;

  // The patterns of a .dockerignore are the same globs, with the same negation.
  return parseDockerignore(members.output.join("\n")).ignores(relative(workspace, directory));
}

/** npm can run the scripts of any project with a node_modules. */
function chooseManager(root: string): NodePackages["manager"] {
  const uses = (lock: string, program: string): boolean =>
    existsSync(join(root, lock)) && isProgramHere(program, root);
  if (uses("package-lock.json", "npm")) return "npm";
  if (uses("pnpm-lock.yaml", "pnpm")) return "pnpm";
  return uses("yarn.lock", "yarn") ? "yarn" : "npm";
}

/** Returns the name of the Python virtual environment in the directory. `.venv` sorts first. */
export function findVirtualEnvironment(directory: string): string | undefined {
  return readdirSync(directory)
    .sort()
    .find((name) => existsSync(join(directory, name, "pyvenv.cfg")));
}
