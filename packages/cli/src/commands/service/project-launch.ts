/** Works out how a project starts on a cluster: its source, its build, its command and options. */
import { existsSync, lstatSync, realpathSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import type { ApiServiceSpec } from "@skein/common/api/objects";
import { parseLiteralEnvFile } from "@skein/common/env-syntax";
import { readBundleIgnoreFile } from "@skein/common/system/bundle/list-directory";
import { shellQuote } from "../../output/text.ts";
import { readTextFile } from "../../read-text.ts";
import { splitKeyValue } from "../shared/flag-parsers.ts";
import { type GlobalFlags, orFail } from "../shared/target.ts";
import { applySpecFlags } from "./flags/spec-flags.ts";
import type { ProjectBuild } from "./project-build.ts";
import { adviseVolume, describeMounts, findMountObstacle } from "./project-mounts.ts";
import { findNodePackages, findVirtualEnvironment, type NodePackages } from "./project-packages.ts";
import { chooseProjectSource, findContainerOption, type ProjectSource } from "./project-source.ts";
import type { Project } from "./read-project.ts";
import type { RunAddition } from "./run-line.ts";
import { createServiceSpec } from "./spec.ts";
import { chooseTaskUser } from "./workdir.ts";
import {
  hasChosenAccess,
  isSmallBundle,
  measureBundle,
  planWritableCopy,
  type WritableFlags,
} from "./writable.ts";

export interface LaunchFlags extends GlobalFlags, WritableFlags {
  readonly user?: string;
}

export interface TargetCluster {
  readonly isLocal: boolean;
  readonly hasSnapshots: boolean;
  /** What the service runs from now, if it exists on a local cluster. */
  readonly existing?: ProjectSource | undefined;
}

/** `options`, `note` and `command` are for tasks without an image. */
export interface ProjectLaunch extends RunAddition {
  readonly source: ProjectSource;
  /** Why it has that source, if the user may want another. */
  readonly reason: string | undefined;
  readonly command: readonly string[];
  /** Undefined if the directory itself is sent. */
  readonly build: Omit<ProjectBuild, "remedy"> | undefined;
  readonly isViteInstalled: boolean;
  /** Why a mount inside the project cannot be made, with the remedy. */
  readonly mountObstacle: string | undefined;
}

/** What is known of a project on this machine. */
interface Survey {
  readonly project: Project;
  /** A real path. */
  readonly directory: string;
  readonly packages: NodePackages;
  readonly hasBuild: boolean;
  /** The name of its Python virtual environment, if its command may need that. */
  readonly environment: string | undefined;
  /** The variables that the user gave to the tasks. */
  readonly env: Readonly<Record<string, string>>;
  readonly containerOption: string | undefined;
  /** It has only what the user's options say. */
  readonly spec: ApiServiceSpec;
}

export function planProjectLaunch(
  directory: string,
  project: Project,
  flags: LaunchFlags,
  cluster: TargetCluster,
): ProjectLaunch {
  const survey = surveyProject(realpathSync(directory), project, flags);
  const { packages, hasBuild, spec } = survey;
  const { kind, manifest } = project;
  const { source, note: reason } = chooseProjectSource({
    ...cluster,
    kind,
    hasBuild,
    packages: packages.place,
    hasDependencies: Object.keys(manifest?.dependencies ?? {}).length > 0,
    containerOption: survey.containerOption,
    needsEnvironment: survey.environment !== undefined,
    fitsBundle: () => fitsBundle(survey, flags),
  });

  const isSnapshot = source === "snapshot";
  const canBuild = kind === "vite" || (hasBuild && packages.place !== "missing");
  const isBuilt = cluster.hasSnapshots && source !== "image" && canBuild;
  const variables = isSnapshot ? listSnapshotVariables(survey) : {};
  const root = isSnapshot ? packages.root : survey.directory;
  const build = {
    root,
    member: relative(root, survey.directory),
    isBundle: !isSnapshot,
    command: isBuilt ? chooseBuildCommand(survey) : undefined,
    env: { ...PNPM_VARIABLES, ...survey.env },
  };

  const isCopied = (): boolean => isSnapshot || kind === "vite" || isSmallBundle(survey.directory);
  const advice = adviseVolume(spec, !cluster.isLocal || process.platform === "linux");
  const command = chooseStartCommand(survey, isSnapshot, isBuilt);
  const additions = [
    kind !== "dockerfile" && kind !== "static" && planWritableCopy(flags, isCopied, advice),
    cluster.hasSnapshots && planDotenv(survey, flags, isSnapshot),
    isSnapshot && planVariables(variables, survey, flags),
    { options: [], note: describeMounts(survey.directory, spec, command) },
  ].flatMap((addition) => addition || []);
  return {
    source,
    reason,
    command,
    options: additions.flatMap(({ options }) => options),
    note: additions.map(({ note }) => note).join(""),
    build: isSnapshot || isBuilt ? build : undefined,
    isViteInstalled: isViteInstalled(survey),
    mountObstacle: source === "image" ? undefined : findMountObstacle(survey.directory, spec),
  };
}

function fitsBundle({ directory, packages, project }: Survey, flags: LaunchFlags): boolean {
  const { isValid, hasPackages } = measureBundle(directory);
  if (!isValid) return false;
  if (!hasPackages && packages.place === "project") return false;
  // Otherwise a large bundle would be read-only.
  return project.kind === "vite" || hasChosenAccess(flags) || isSmallBundle(directory);
}

function surveyProject(directory: string, project: Project, flags: LaunchFlags): Survey {
  const spec = createServiceSpec("host", [], "");
  applySpecFlags(spec, flags);
  const { Env = [] } = (spec as ApiServiceSpec).TaskTemplate?.ContainerSpec ?? {};
  const env = Object.fromEntries(Env.filter((line) => line.includes("=")).map(splitKeyValue));

  return {
    project,
    directory,
    packages: findNodePackages(directory, project.manifest, listScripts(project)),
    hasBuild: project.manifest?.scripts["build"] !== undefined,
    // With PYTHONPATH, the user has put the packages into the directory, so that they spread.
    environment: "PYTHONPATH" in env ? undefined : findNeededEnvironment(directory, project),
    env,
    containerOption: findContainerOption(flags, spec),
    spec,
  };
}

/** The shell commands that will run, as far as they show which packages are needed. */
function listScripts({ kind, command, args, manifest, isPreview }: Project): readonly string[] {
  const { build, prestart, start, preview } = manifest?.scripts ?? {};
  const line = command.slice(command[0] === "sh" ? 2 : 0).join(" ");
  const runsStart = kind !== "vite" && (args.length === 0 || /\bstart\b/.test(line));
  const started = isPreview ? [preview] : [prestart, start];
  return [build, line, ...(runsStart ? started : [])].flatMap((each) => each ?? []);
}

function findNeededEnvironment(directory: string, project: Project): string | undefined {
  const name = project.manifest === undefined ? findVirtualEnvironment(directory) : undefined;
  if (name === undefined) return undefined;

  // One with a copy of Python is sent in a bundle, where a command can name it.
  const python = lstatSync(join(directory, name, "bin/python"), { throwIfNoEntry: false });
  return python?.isFile() && project.command.join().includes(`${name}/`) ? undefined : name;
}

function isViteInstalled({ directory, packages }: Survey): boolean {
  const hasVite = (folder: string): boolean => existsSync(join(folder, "node_modules/.bin/vite"));
  return packages.isPnp || [directory, packages.root].some(hasVite);
}

function chooseBuildCommand(survey: Survey): readonly string[] {
  if (survey.hasBuild) return [survey.packages.manager, "run", "build"];
  return runWithPackages(survey, ["vite build"]);
}

/** A bundle may run on a node that has only npm. */
function chooseStartCommand(
  survey: Survey,
  isSnapshot: boolean,
  isBuilt: boolean,
): readonly string[] {
  const { kind, command, args } = survey.project;
  if (kind === "vite")
    return runWithPackages(survey, isBuilt ? command : ["vite build", ...command]);
  if (!isSnapshot || args.length > 0) return command;

  const { manager, isPnp } = survey.packages;
  if (command[0] === "npm") return [manager, ...command.slice(1)];
  return isPnp ? ["yarn", ...command] : command;
}

/** Runs the commands of installed packages in turn. The last one replaces the shell. */
function runWithPackages(
  { directory, packages }: Survey,
  lines: readonly string[],
): readonly string[] {
  const folders = new Set([directory, packages.root].map((each) => relative(directory, each)));
  const path = [...folders].map((folder) => shellQuote(join(folder, "node_modules/.bin")));

  const commands = lines.map((line) => (packages.isPnp ? `yarn ${line}` : line));
  const last = `exec ${commands.pop()}`;
  return ["sh", "-c", `PATH=${path.join(":")}:$PATH; ${[...commands, last].join(" && ")}`];
}

/** pnpm takes a moved project for outdated, and may reinstall its packages before a script. */
const PNPM_VARIABLES = { pnpm_config_verify_deps_before_run: "false" };

function listSnapshotVariables(survey: Survey): Readonly<Record<string, string>> {
  const { directory, environment, packages } = survey;
  if (environment === undefined) return packages.manager === "pnpm" ? PNPM_VARIABLES : {};

  // The environment is shared with the project, where Python would write its caches.
  const active = process.env["VIRTUAL_ENV"] || join(directory, environment);
  return { VIRTUAL_ENV: active, PYTHONDONTWRITEBYTECODE: "1" };
}

function planVariables(
  variables: Readonly<Record<string, string>>,
  { env }: Survey,
  flags: LaunchFlags,
): RunAddition {
  const added = Object.entries(variables).filter(([name]) => !(name in env));
  const options = added.flatMap(([name, value]) => ["-e", `${name}=${value}`]);

  const { VIRTUAL_ENV = "/" } = variables;
  const user = flags.user === undefined ? chooseTaskUser(flags, [VIRTUAL_ENV]) : undefined;
  return { options: user === undefined ? options : [...options, "--user", user], note: "" };
}

/** An app reads its `.env` itself, but with a Procfile that is the job of whoever starts it. */
function planDotenv(
  { directory, project }: Survey,
  { containerLabel = [] }: LaunchFlags,
  isSnapshot: boolean,
): RunAddition | undefined {
  const path = join(directory, ".env");
  if (!existsSync(path)) return undefined;
  if (!isSnapshot && readBundleIgnoreFile(directory, []).ignores(".env"))
    return { options: [], note: "\nThe app does not get .env, because .skeinignore lists it." };

  const hasUserDecided = containerLabel.some((label) => label.startsWith("skein.dotenv="));
  if (!project.usesProcfile || hasUserDecided) return undefined;
  // A virtual environment may have this name too.
  const text = statSync(path).isFile() ? orFail(readTextFile(path), "run the project") : "";
  const { skipped } = parseLiteralEnvFile(text);
  // The lines may hold secrets, so only their numbers are shown.
  const note =
    `\nWarning: the app gets no variable from line ${skipped.join(", ")} of .env. ` +
    "Write NAME=VALUE, and close each quote at the value's end.";
  return { options: ["--container-label", "skein.dotenv=true"], note: skipped[0] ? note : "" };
}
