/** Finds out what kind of project a directory holds, and how it starts. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { findDockerfile, peekDockerfile } from "../../build/context.ts";
import { findStartCommand, readNodeManifest } from "../../build/node-app.ts";
import { ImportReport } from "../../import/imported.ts";
import { parseProcfile } from "../../import/procfile.ts";
import { readTextFile } from "../../stack/read-text.ts";
import { orFail } from "../shared/target.ts";

const DOCKERFILE_PORT = /^\s*(?:EXPOSE|(?:ENV|ARG)\s+PORT)[\s=]+(\d+)\b(?!\/udp)/im;
const PORT_IN_CODE = /(?:\.listen\(|\bPORT|\bport ?=|--port|http\.server)\W*(\d{2,5})\b/;
const VITE_DEV_SCRIPT = /^vite( dev| serve)?( -|$)/;
/** Vite's development server names modules differently in each task, so replicas would disagree. */
const VITE_COMMAND =
  "PATH=node_modules/.bin:$PATH; vite build && " +
  `exec vite preview --strictPort --host $HOST --port \${PORT:-3000}`;

/** In a command, this path stands for the file's text. It is relative to the built command. */
export const STATIC_SERVER_PATH = fileURLToPath(
  new URL("../bin/static-server.cjs", import.meta.url),
);

/**
 * The kind `node` is an image without a Dockerfile, and `guess` only a command to try. A bundle
 * runs `command`, and an image gets `args`. `given` replaces the project's own command.
 */
export function readProject(
  directory: string,
  has: (name: string) => boolean,
  given: readonly string[],
  isLocal: boolean,
) {
  if (findDockerfile(directory)) {
    const stages = peekDockerfile({ directory }).split(/^\s*FROM\s/im);
    const port = stages.map((stage) => DOCKERFILE_PORT.exec(stage)?.[1]).findLast(Boolean);
    return { kind: "dockerfile", command: given, args: given, port, isStack: false };
  }
  const read = (name: string) => readTextFile(join(directory, name));
  const what = `run ${directory}`;
  const procfile = has("Procfile") && given.length === 0 ? orFail(read("Procfile"), what) : "";
  const report = new ImportReport();
  const processes = parseProcfile(procfile, report);
  const [script] = processes.has("web") ? [processes.get("web")] : processes.values();
  const args = script ? ["sh", "-c", script] : given;
  const manifest = orFail(readNodeManifest(directory), what);
  const python = ["app.py", "main.py", "server.py"].find(has);
  const { scripts } = manifest;
  const start = findStartCommand(manifest, has) ?? (python ? ["python3", python] : ["PROGRAM"]);
  const command = args.length > 0 ? args : start;
  // A Ruby or Python app may have a package.json for its assets.
  const isNode = has("package.json") && /\b(?:node|npm|npx)\b/.test(command.join());
  // The port shows in the command, or in a file that it names.
  const words = [...command, isNode && scripts["start"]].join(" ").split(" ");
  const code = [words, words.map(read).map((file) => file.ok && file.value)].flat().join(" ");
  const isServer = processes.has("web") || /\.listen\(|\bPORT\b/.test(code);
  const port = isServer ? (PORT_IN_CODE.exec(code)?.[1] ?? "3000") : undefined;
  // Packages that are installed here may be compiled for another machine than a remote node.
  const isReady =
    !("build" in scripts) &&
    Object.keys(manifest.dependencies).every((name) => isLocal && has(`node_modules/${name}`));
  const isStack = processes.size + report.findings.length > 1 || processes.has("release");
  const found = { command, args, port, isStack };

  // A site's main.js or app.js is for the browser.
  const mayBeSite = args.length === 0 && !isServer && !python;
  if (mayBeSite && VITE_DEV_SCRIPT.test(scripts["start"] ?? scripts["dev"] ?? ""))
    return { ...found, kind: "vite", command: ["sh", "-c", VITE_COMMAND], port: "3000" };
  if (isNode) return { ...found, kind: isReady ? "bundle" : "node" };
  if (args.length > 0) return { ...found, kind: "bundle" };
  if (mayBeSite && has("index.html") && !("build" in scripts))
    return { ...found, kind: "static", command: ["node", "-e", STATIC_SERVER_PATH], port: "3000" };
  const isDevOnly = "dev" in scripts && !python;
  return { ...found, kind: "guess", command: isDevOnly ? ["npm", "run", "dev"] : command };
}
