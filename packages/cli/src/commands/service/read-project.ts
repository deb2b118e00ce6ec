/** Finds out what kind of project a directory holds, and how it starts. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { ok, type Result } from "@skein/common/result";
import { findDockerfile, peekDockerfile } from "../../build/context.ts";
import { findStartCommand, type NodeManifest, readNodeManifest } from "../../build/node-app.ts";
import { ImportReport } from "../../import/imported.ts";
import { parseProcfile } from "../../import/procfile.ts";
import { readTextFile } from "../../read-text.ts";
import { listPaths } from "../../stack/project-paths/scan.ts";

/** `program` is any command that is not Node.js, and `guess` only a command to try. */
export type ProjectKind = "dockerfile" | "vite" | "node" | "program" | "static" | "guess";

export interface Project {
  readonly kind: ProjectKind;
  /** What a task without an image runs. For Vite, it is one line for a shell. */
  readonly command: readonly string[];
  /** What replaces an image's own command. */
  readonly args: readonly string[];
  /** The port that its text suggests. */
  readonly port: string | undefined;
  /** Its Procfile describes more than one service. */
  readonly isStack: boolean;
  /** The command comes from its Procfile. */
  readonly usesProcfile: boolean;
  /** Its package.json, if the command is one of Node.js or of a package manager. */
  readonly manifest: NodeManifest | undefined;
  /** The command is its `preview` script, which is meant for the developer's machine. */
  readonly isPreview?: true;
  /** The file that keeps a directory with an index.html from being a static site. */
  readonly serverSource?: string;
}

/** In a command, this path stands for the file's text. It is relative to the built command. */
export const STATIC_SERVER_PATH = fileURLToPath(
  new URL("../bin/static-server.cjs", import.meta.url),
);

const DOCKERFILE_PORT = /^\s*(?:EXPOSE|(?:ENV|ARG)\s+PORT)[\s=]+(\d+)\b(?!\/udp)/im;
const PORT_IN_CODE = /(?:\.listen\(|\bPORT|\bport ?=|--port|http\.server)\W*(\d{2,5})\b/;
const PORT_DEFAULT = "3000";
const VITE_DEV_SCRIPT = /^vite( dev| serve)?( -|$)/;
/** Vite's development server names modules differently in each task, so replicas would disagree. */
const VITE_PREVIEW = `vite preview --strictPort --host $HOST --port \${PORT:-3000}`;
/** Pages that a server must run, at any depth, and a program's source or manifest at the top. */
const SERVER_SOURCES = [
  /\.(php|jsp|aspx|cgi)$/,
  /^[^/]+\.(go|py|rb|ru|rs|java|cs|csproj|exs)$/,
  /^(go\.mod|Gemfile|Cargo\.toml|pyproject\.toml|pom\.xml|build\.gradle(\.kts)?|composer\.json)$/,
];

/** What the cases below decide by. */
interface Evidence {
  readonly directory: string;
  readonly manifest: NodeManifest;
  /** What the project is if no case fits. */
  readonly guess: Project;
  readonly isNode: boolean;
  /** Nothing names a program or shows a server. A site's main.js or app.js is for the browser. */
  readonly mayBeSite: boolean;
  /** It may be a site, and has an index.html that needs no build. */
  readonly looksStatic: boolean;
  readonly hasPythonScript: boolean;
}

/** The first case that fits decides. A Dockerfile comes before all of them. */
const CASES: readonly ((evidence: Evidence) => Project | undefined)[] = [
  asViteSite,
  asNodeApp,
  asNamedProgram,
  asServerSource,
  asStaticSite,
  asPreviewedBuild,
  asDevelopmentServer,
];

/** `given` replaces the project's own command. */
export function readProject(directory: string, given: readonly string[]): Result<Project, string> {
  if (findDockerfile(directory)) return ok(readDockerfileProject(directory, given));

  const evidence = collectEvidence(directory, given);
  if (!evidence.ok) return evidence;

  for (const read of CASES) {
    const project = read(evidence.value);
    if (project !== undefined) return ok(project);
  }
  return ok(evidence.value.guess);
}

function readDockerfileProject(directory: string, given: readonly string[]): Project {
  const stages = peekDockerfile({ directory }).split(/^\s*FROM\s/im);
  const port = stages.map((stage) => DOCKERFILE_PORT.exec(stage)?.[1]).findLast(Boolean);
  const unread = { isStack: false, usesProcfile: false, manifest: undefined };
  return { kind: "dockerfile", command: given, args: given, port, ...unread };
}

function asViteSite({ guess, manifest, mayBeSite }: Evidence): Project | undefined {
  const { start, dev = "" } = manifest.scripts;
  if (!mayBeSite || !VITE_DEV_SCRIPT.test(start ?? dev)) return undefined;
  return { ...guess, kind: "vite", command: [VITE_PREVIEW], port: PORT_DEFAULT, manifest };
}

function asNodeApp({ guess, isNode }: Evidence): Project | undefined {
  return isNode ? { ...guess, kind: "node" } : undefined;
}

function asNamedProgram({ guess }: Evidence): Project | undefined {
  return guess.args.length > 0 ? { ...guess, kind: "program" } : undefined;
}

/** A file server would show the source, and any password in it, instead of running it. */
function asServerSource({ directory, guess, looksStatic }: Evidence): Project | undefined {
  if (!looksStatic) return undefined;
  const { paths } = listPaths(directory, { isBundle: true }, ["node_modules"]);
  const serverSource = paths.find((path) => SERVER_SOURCES.some((rule) => rule.test(path)));
  return serverSource === undefined ? undefined : { ...guess, serverSource };
}

function asStaticSite({ guess, looksStatic }: Evidence): Project | undefined {
  if (!looksStatic) return undefined;
  const command = ["node", "-e", STATIC_SERVER_PATH];
  return { ...guess, kind: "static", command, port: PORT_DEFAULT };
}

function asPreviewedBuild({ guess, manifest, hasPythonScript }: Evidence): Project | undefined {
  const { build, preview } = manifest.scripts;
  if (build === undefined || preview === undefined || hasPythonScript) return undefined;
  return { ...guess, kind: "node", command: ["npm", "run", "preview"], manifest, isPreview: true };
}

function asDevelopmentServer({ guess, manifest, hasPythonScript }: Evidence): Project | undefined {
  if (!("dev" in manifest.scripts) || hasPythonScript) return undefined;
  return { ...guess, command: ["npm", "run", "dev"], manifest };
}

function collectEvidence(directory: string, given: readonly string[]): Result<Evidence, string> {
  const has = (name: string): boolean => existsSync(join(directory, name));
  const procfile = readProcfile(has("Procfile") && given.length === 0 ? directory : undefined);
  if (!procfile.ok) return procfile;
  const read = readNodeManifest(directory);
  if (!read.ok) return read;
  const [{ script, isWeb, isStack }, manifest] = [procfile.value, read.value];

  const args = script ? ["sh", "-c", script] : given;
  const python = ["app.py", "main.py", "server.py"].find(has);
  const start = findStartCommand(manifest, has) ?? (python ? ["python3", python] : ["PROGRAM"]);
  const command = args.length > 0 ? args : start;

  // A Ruby or Python app may have a package.json for its assets.
  const runs = (programs: RegExp): boolean => has("package.json") && programs.test(command.join());
  const isNode = runs(/\b(?:node|npm|npx)\b/);
  const startScript = isNode ? (manifest.scripts["start"] ?? "") : "";
  const port = guessPort(directory, [...command, startScript].join(" "), isWeb);

  const guess: Project = {
    kind: "guess",
    command,
    args,
    port,
    isStack,
    usesProcfile: script !== undefined,
    manifest: isNode || runs(/\b(?:pnpm|yarn)\b/) ? manifest : undefined,
  };
  const hasPythonScript = python !== undefined;
  const mayBeSite = args.length === 0 && port === undefined && !hasPythonScript;
  const looksStatic = mayBeSite && has("index.html") && !("build" in manifest.scripts);
  return ok({ directory, manifest, guess, isNode, mayBeSite, looksStatic, hasPythonScript });
}

interface Procfile {
  /** The command of `web`, or else of the first process. */
  readonly script: string | undefined;
  readonly isWeb: boolean;
  readonly isStack: boolean;
}

/** Without a directory, it has no process. */
function readProcfile(directory: string | undefined): Result<Procfile, string> {
  const text = directory === undefined ? ok("") : readTextFile(join(directory, "Procfile"));
  if (!text.ok) return text;

  const report = new ImportReport();
  const processes = parseProcfile(text.value, report);
  const [first] = processes.values();
  const isStack = processes.size + report.findings.length > 1 || processes.has("release");
  return ok({ script: processes.get("web") ?? first, isWeb: processes.has("web"), isStack });
}

/** The port shows in the command, or in a file that it names. Undefined if that is no server. */
function guessPort(directory: string, command: string, isWeb: boolean): string | undefined {
  const files = command.split(" ").map((word) => readTextFile(join(directory, word)));
  const code = [command, ...files.map((file) => (file.ok ? file.value : ""))].join(" ");
  const isServer = isWeb || /\.listen\(|\bPORT\b/.test(code);
  return isServer ? (PORT_IN_CODE.exec(code)?.[1] ?? PORT_DEFAULT) : undefined;
}
