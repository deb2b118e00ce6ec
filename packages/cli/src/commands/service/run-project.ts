/** `skein run DIRECTORY` prints the full command that it stands for, and then runs that command. */
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { validateStackName } from "@skein/common/model/stack";
import type { Command } from "commander";
import { tryCallRoute } from "../../api/typed-call.ts";
import { findSnapshotDirectory, nameProjectSnapshot } from "../../local/project-snapshots.ts";
import { shellQuote } from "../../output/text.ts";
import { readTextFile } from "../../read-text.ts";
import { DEFAULT_COMPOSE_FILES } from "../../stack/load.ts";
import { derivePathName } from "../../stack/project-paths/decide.ts";
import { deriveNameFromDirectory } from "../image/push-bundle.ts";
import { noteName } from "../shared/record-attempt.ts";
import { connectApi } from "../shared/requests.ts";
import {
  CommandError,
  findLocalCluster,
  orFail,
  printNotice,
  tryConnectApi,
} from "../shared/target.ts";
import type { ServiceCommandFlags } from "./finish.ts";
import type { TentativePort } from "./port-search.ts";
import { buildProject, type ProjectBuild, suggestBuiltCommand } from "./project-build.ts";
import {
  type LaunchFlags,
  type ProjectLaunch,
  planProjectLaunch,
  type TargetCluster,
} from "./project-launch.ts";
import { planPort } from "./project-port.ts";
import { type ProjectSource, readServiceSource } from "./project-source.ts";
import { type Project, readProject, STATIC_SERVER_PATH } from "./read-project.ts";
import { formatRunOptions, parseRunLine, type RunLine } from "./run-line.ts";
import { formatSelfCommand } from "./self-command.ts";
import { readWatchStamp, type WatchedDirectory } from "./watch.ts";
import { isProgramHere } from "./workdir.ts";

export interface RunFlags extends ServiceCommandFlags, LaunchFlags {
  readonly build?: string;
  readonly buildArg?: readonly string[];
  readonly update?: boolean;
  readonly accept?: readonly string[];
  readonly watchIgnore?: readonly string[];
  readonly replicas?: number;
  readonly entrypoint?: unknown;
  readonly mode?: string;
  /** No flag: it is set if `bundle` or `workdir` is a snapshot that this command has made. */
  readonly project?: BuiltProject;
}

/** What the printed command cannot say in options. */
export type DerivedFlags = Pick<RunFlags, "project" | "tentativePort">;

export interface BuiltProject {
  readonly directory: string;
  readonly watched: WatchedDirectory;
  /** Makes a new snapshot, and returns the flag that names it. */
  readonly rebuild: () => Promise<SnapshotFlag>;
}

type SnapshotFlag = { readonly bundle: string } | { readonly workdir: string };

export interface ProjectPlan {
  /** What must happen before the command. */
  readonly build: ProjectBuild | undefined;
  /** `place` is the result of the build. `words` are those after `skein`. */
  readonly describe: (place?: SnapshotFlag) => { words: readonly string[]; notice: string };
  readonly tentativePort: TentativePort | undefined;
  /** Ends an error. */
  readonly fallback: string;
}

/** A name without a slash may be a program, also one that only a remote cluster's nodes have. */
export function namesProject({ command: [word = ""], isSeparated }: RunLine, flags: RunFlags) {
  if (flags.build ?? flags.bundle ?? flags.entrypoint) return false;
  if (word === "" || !existsSync(`${word}/`) || isProgramHere(word, flags.workdir ?? "."))
    return false;
  return /^\.\.?$|\//.test(word) || (!isSeparated && findLocalCluster(flags) !== undefined);
}

/** `rerun` takes the words after `skein`. */
export async function runProject(
  parser: Command,
  { options, command: [directory = "", ...rest], isLogged }: RunLine,
  rerun: (words: readonly string[], derived?: DerivedFlags) => Promise<void>,
): Promise<void> {
  const { operands, unknown } = parser.parseOptions(rest);
  const flags = parser.optsWithGlobals<RunFlags>();
  const given = [...options, ...rest];
  // Without the directory, the parser reports an unknown option, or takes the user's own source.
  if (unknown.length > 0 || (flags.build ?? flags.bundle)) return rerun(given);
  const line = parseRunLine(given, operands, isLogged);

  noteName(chooseName(directory, flags));
  const local = findLocalCluster(flags);
  const snapshots = local && findSnapshotDirectory(local.stateDir, local.file);
  const plan = planProjectRun(directory, line, flags, {
    isLocal: local !== undefined,
    hasSnapshots: snapshots !== undefined,
    existing: local && (await fetchServiceSource(directory, flags)),
  });

  const place = local && snapshots && { snapshots, stateDir: realpathSync(local.stateDir) };
  const project =
    plan.build && place ? prepareBuilds(directory, plan.build, flags, place) : undefined;
  const { words, notice } = plan.describe(await project?.rebuild());
  printNotice(notice);

  const read = (word: string) => (word === STATIC_SERVER_PATH ? readFileSync(word, "utf8") : word);
  const derived = { ...(project && { project }), tentativePort: plan.tentativePort };
  return rerun(words.map(read), derived).catch((error: unknown) => {
    throw error instanceof CommandError ? new CommandError(error.message + plan.fallback) : error;
  });
}

/** Directories without a Latin letter in their names must not share one service. */
function chooseName(directory: string, { name }: RunFlags): string {
  const fallback = derivePathName("", basename(resolve(directory)));
  return name ?? deriveNameFromDirectory(directory, fallback);
}

/** A cluster that does not answer is reported later, after any fault of the project. */
async function fetchServiceSource(
  directory: string,
  flags: RunFlags,
): Promise<ProjectSource | undefined> {
  const name = chooseName(directory, flags);
  const api = await tryConnectApi(flags);
  const found = api.ok ? await tryCallRoute(api.value, "GET /services/{id}", { id: name }) : api;
  return found.ok && found.value.Spec.Name === name
    ? readServiceSource(found.value.Spec, realpathSync(directory))
    : undefined;
}

function prepareBuilds(
  directory: string,
  build: ProjectBuild,
  flags: RunFlags,
  { snapshots, stateDir }: { readonly snapshots: string; readonly stateDir: string },
): BuiltProject {
  const what = `run ${directory}`;
  const rebuild = async (): Promise<SnapshotFlag> => {
    // A build may take minutes, so a cluster that is down is reported first.
    await connectApi(flags, what);
    const snapshot = nameProjectSnapshot(snapshots, build.root);
    const quiet = flags.quiet === true;
    const root = await buildProject(build, { snapshot, stateDir, what, quiet });
    return build.isBundle ? { bundle: root } : { workdir: join(root, build.member) };
  };

  // An edit during the first build must cause a second one.
  const watched = { directory: build.root, ignored: flags.watchIgnore ?? [] };
  const stamp = flags.watch ? readWatchStamp(watched) : undefined;
  return { directory, watched: { ...watched, stamp }, rebuild };
}

/** Throws the command to try if the directory is not one service. */
export function planProjectRun(
  directory: string,
  line: RunLine,
  flags: RunFlags,
  cluster: TargetCluster,
): ProjectPlan {
  const project = orFail(readProject(directory, line.command), `run ${directory}`);
  const { kind, port } = project;
  const { isLocal } = cluster;
  const reach = planPort(line, flags, { port, kind, isLocal });
  const named = flags.name === undefined ? ["--name", chooseName(directory, flags)] : [];
  const added = [...named, ...reach.options];

  const launch = planProjectLaunch(directory, project, flags, cluster);
  const attempt = { directory, line, flags, cluster, project, launch, added };
  const obstacle = findObstacle(attempt);
  if (obstacle !== undefined) throw new CommandError(`Cannot run ${directory}: ${obstacle}`);

  const notes = reach.note + listSourceNotes(attempt);
  const describe: ProjectPlan["describe"] = (place) => {
    if (place !== undefined && "workdir" in place) checkBuiltCommand(attempt, place.workdir);
    const words = listWords(attempt, launch, place);
    const notice = `Running: ${formatCommand(line, words)}${notes}`;
    return { words: [...line.options, ...words], notice };
  };

  const bundled = formatCommand(line, listWords(attempt, { ...launch, source: "bundle" }));
  const withoutImage = `\nWithout an image, install and build here, then run: ${bundled}`;
  return {
    build: launch.build && {
      ...launch.build,
      remedy: `Fix the build, or run: ${formatUnbuiltCommand(attempt)}`,
    },
    describe,
    tentativePort: reach.tentative,
    fallback: launch.source === "image" && kind === "node" ? withoutImage : "",
  };
}

interface Attempt {
  readonly directory: string;
  readonly line: RunLine;
  readonly flags: RunFlags;
  readonly cluster: TargetCluster;
  readonly project: Project;
  readonly launch: ProjectLaunch;
  /** The options for the service's name and port. */
  readonly added: readonly string[];
}

function checkBuiltCommand({ directory, line, launch }: Attempt, built: string): void {
  const command = existsSync(built) ? suggestBuiltCommand(built, launch.command) : undefined;
  if (command === undefined) return;
  throw new CommandError(
    `Cannot run ${directory}: ${launch.command[1]} exists only in a subdirectory\n` +
      `To start it there, run: ${formatCommand(line, [directory, "--", ...command])}`,
  );
}

/** The words that follow the user's options. */
function listWords(
  { directory, added, project: { args } }: Attempt,
  { source, options, command }: ProjectLaunch,
  place: SnapshotFlag = { bundle: directory },
): readonly string[] {
  if (source === "image")
    return [...added, "--build", directory, ...(args.length > 0 ? ["--", ...args] : [])];

  const files = "bundle" in place ? ["--bundle", place.bundle] : ["--workdir", place.workdir];
  return [...added, ...options, ...files, "--", ...command];
}

/** The command that runs the project without a build on this machine. */
function formatUnbuiltCommand(attempt: Attempt): string {
  const { directory, line, flags, cluster, project } = attempt;
  const launch = planProjectLaunch(directory, project, flags, { ...cluster, hasSnapshots: false });
  return formatCommand(line, listWords(attempt, launch));
}

/** No snapshot exists yet, so a command that needs one names the project. */
function suggestCommand(attempt: Attempt): string {
  const { directory, line, project, launch, added } = attempt;
  if (launch.build === undefined) return formatCommand(line, listWords(attempt, launch));
  if (project.kind === "vite") return formatUnbuiltCommand(attempt);
  return formatCommand(line, [...added, directory, "--", ...launch.command]);
}

function listSourceNotes({ directory, project: { kind }, launch }: Attempt): string {
  const reason = launch.reason === undefined ? "" : `\n${launch.reason}`;
  if (launch.source !== "image") return reason + launch.note;

  const lacksEnv = kind === "node" && existsSync(join(directory, ".env"));
  const note = "\nThe image leaves out .env. Pass its values with --env-file or --secret.";
  return lacksEnv ? reason + note : reason;
}

/** Returns why the project cannot run, with the remedy. */
function findObstacle(attempt: Attempt): string | undefined {
  const { directory, line, flags, project, launch, added } = attempt;
  const { isLocal } = attempt.cluster;
  const { kind, isStack, serverSource } = project;
  const cd = directory === "." ? "" : `cd ${shellQuote(directory)} && `;
  const suggested = suggestCommand(attempt);

  const has = (name: string): boolean => existsSync(join(directory, name));
  const compose = line.command.length === 0 && DEFAULT_COMPOSE_FILES.find(has);
  if (compose || isStack) {
    const convert = compose ? "" : "skein import Procfile -o compose.yml && ";
    const isNamed = compose && hasStackName(join(directory, compose));
    const isInvalid = !isNamed && validateStackName(basename(resolve(directory)));
    const stack = isInvalid ? ` ${chooseName(directory, {}).toLowerCase()}` : "";
    return (
      `its ${compose || "Procfile"} describes a stack, not one service\n` +
      `Run: ${cd}${convert}${formatSelfCommand(flags)} deploy${stack}` +
      (kind === "guess" ? "" : `\nTo run only the app: ${suggested}`)
    );
  }

  if (serverSource !== undefined) {
    return (
      `${serverSource} is a server's source, so the directory is not a static site\n` +
      `Add a Dockerfile or a Procfile, or name the program: ${suggested}\n` +
      "To serve the other files as they are, list that source in .skeinignore."
    );
  }

  if (kind === "guess") {
    return (
      "it has no Dockerfile, Procfile, or package.json with a start script\n" +
      `Add one, or name the program: ${suggested}`
    );
  }

  if (project.isPreview && launch.source === "image") {
    return (
      "it has no start script, and its preview script runs only on a local cluster\n" +
      "Add a start script or a Dockerfile. On a local cluster, install its packages."
    );
  }

  if (kind !== "vite" || (isLocal && launch.isViteInstalled)) return launch.mountObstacle;
  const cause = isLocal ? "Vite is not installed in it" : "Vite runs only on a local cluster";
  const site = formatCommand(line, [...added, "./dist"]);
  return `${cause}\nRun: ${cd}npm install && npx vite build && ${site}`;
}

function formatCommand(line: RunLine, words: readonly string[]): string {
  return `skein ${formatRunOptions(line)} ${words.map(quoteWord).join(" ")}`;
}

function hasStackName(composeFile: string): boolean {
  return /^name:/m.test(orFail(readTextFile(composeFile), "run the project"));
}

function quoteWord(word: string): string {
  return word === STATIC_SERVER_PATH ? `"$(cat ${shellQuote(word)})"` : shellQuote(word);
}
