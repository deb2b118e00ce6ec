/**
 * Bundles the daemons and the command line: a bundled daemon starts in half the time and takes less
 * memory. The worker's smaller programs share their code in chunks. Names are not minified, so
 * stack traces stay readable.
 */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { type BuildOptions, build } from "esbuild";
import { buildDashboard } from "./build-page.ts";
import { buildScripts } from "./build-scripts.ts";

const ROOT = resolve(fileURLToPath(new URL("..", import.meta.url)));

/** The source of each bundle, by its path below `packages`. */
const PROGRAMS = {
  "worker/dist/dataplane-process": "packages/worker/src/planes/data-plane-process-main.ts",
  "worker/dist/skein-plane": "packages/worker/src/planes/main.ts",
  "worker/dist/spawner": "packages/worker/src/engine/process/spawner-main.ts",
  "worker/dist/guard": "packages/worker/src/engine/guard/guard-main.ts",
  "worker/dist/door": "packages/worker/src/planes/rootless/socket-broker-main.ts",
  "worker/dist/keeper": "packages/worker/src/planes/links/keeper-main.ts",
  "worker/dist/password-thread":
    "packages/worker/src/dataplane/shell/passwords/password-thread-main.ts",
  "worker/dist/file-thread": "packages/worker/src/bundles/file-thread-main.ts",
  "worker/dist/stop-tasks": "packages/worker/src/engine/stop-tasks-main.ts",
  "worker/dist/upgrade": "packages/worker/src/upgrade/upgrade-main.ts",
  "worker/dist/node-probe": "packages/worker/src/node-probe/probe-main.ts",
  "worker/dist/builder": "packages/worker/src/builder/builder-main.ts",
};

const LIBRARY = { "cli/dist/library": "packages/cli/src/library.ts" };

/** Shared worker code finds the worker's other programs beside its own file. */
const CHUNKS = "worker/dist";

/** CommonJS dependencies inside an ES module call `require` for the built-ins. */
const REQUIRE = [
  'import { createRequire as skeinCreateRequire } from "node:module";',
  "const require = skeinCreateRequire(import.meta.url);",
].join("\n");

const SHARED: BuildOptions = {
  absWorkingDir: ROOT,
  bundle: true,
  platform: "node",
  target: "node20",
  // Optional native helpers of ws: looked for at run time, not needed.
  external: ["bufferutil", "utf-8-validate"],
  legalComments: "none",
  logLevel: "warning",
};

const results = await Promise.allSettled([
  bundlePrograms(),
  buildScripts(ROOT, SHARED),
  // The library is a single file, since other people's tools may bundle it again.
  bundle({ entryPoints: LIBRARY }),
  bundleCommonJsLibrary(),
  // This one is copied into the directory of a task.
  bundle({
    entryPoints: { "worker/dist/api-proxy": "packages/worker/src/engine/mounts/api-proxy-main.ts" },
  }),
  // This one is the only file of Skein in its sandbox.
  bundle({
    entryPoints: { "worker/dist/volume-copy": "packages/worker/src/volume-jobs/copy/copy-main.ts" },
  }),
  buildDashboard(),
]);
const files = results.flatMap((result) =>
  result.status === "fulfilled" ? Object.keys(result.value.metafile.inputs) : [],
);
writeFileSync(join(ROOT, "packages/cli/dist/LICENSES.txt"), collectLicenses(files));
for (const name of ["library.d.mts", "library.d.cts"])
  writeFileSync(join(ROOT, "packages/cli/dist", name), libraryDeclarations());
for (const result of results) {
  if (result.status === "fulfilled") continue;
  // esbuild has already printed its errors with their source locations.
  if (!("errors" in Object(result.reason))) console.error(result.reason);
  process.exitCode = 1;
}

/** Both files hold types only, and the second imports nothing but the first. */
function libraryDeclarations(): string {
  const types = ["common/src/api/objects.ts", "cli/src/library/declarations.ts"]
    .map((path) => readFileSync(join(ROOT, "packages", path), "utf8"))
    .join("\n")
    .replace(/^import type [^;]+;\n/m, "");
  // `await using` then needs no `lib` in the user's tsconfig.json.
  return `/// <reference lib="esnext.disposable" />\n${types}`;
}

/** Collects the licenses of all bundled packages, as those licenses require. */
function collectLicenses(files: readonly string[]): string {
  const packages = files.flatMap((file) => file.match(/.*node_modules\/(?:@[^/]+\/)?[^/]+/) ?? []);
  const texts = [...new Set(packages)].sort().map((directory) => {
    const path = join(ROOT, directory);
    const names = readdirSync(path).filter((name) => /^licen[cs]e/i.test(name));
    const { name, version, license } = JSON.parse(readFileSync(join(path, "package.json"), "utf8"));
    const text = names.map((file) => readFileSync(join(path, file), "utf8").trim()).join("\n\n");
    return `${name} ${version} (${license})\n\n${text}\n`;
  });
  return texts.join(`\n${"-".repeat(80)}\n\n`);
}

async function bundlePrograms() {
  const built = await bundle({
    entryPoints: PROGRAMS,
    splitting: true,
    chunkNames: `${CHUNKS}/chunk-[hash]`,
  });
  // Chunks of earlier builds would end up in the package.
  for (const name of readdirSync(join(ROOT, "packages", CHUNKS))) {
    const path = join("packages", CHUNKS, name);
    if (name.startsWith("chunk-") && !(path in built.metafile.outputs)) rmSync(join(ROOT, path));
  }
  return built;
}

/** Jest has a `require` of its own, which loads no ES module by default. */
function bundleCommonJsLibrary() {
  const url = 'require("node:url").pathToFileURL(__filename).href';
  return build({
    ...SHARED,
    entryPoints: LIBRARY,
    outdir: "packages",
    outExtension: { ".js": ".cjs" },
    metafile: true,
    format: "cjs",
    define: { "import.meta.url": "importMetaUrl" },
    supported: { "dynamic-import": false },
    banner: { js: `"use strict";\nconst importMetaUrl = ${url};` },
  });
}

function bundle(options: Pick<BuildOptions, "entryPoints" | "splitting" | "chunkNames">) {
  return build({
    ...SHARED,
    ...options,
    outdir: "packages",
    outExtension: { ".js": ".mjs" },
    metafile: true,
    format: "esm",
    sourcemap: true,
    banner: { js: REQUIRE },
  });
}
