/**
 * Bundles the programs whose start users wait for, each into one script. With V8's code cache, a
 * script starts much sooner than modules in chunks. `packages/cli/bin/script.cjs` runs them.
 *
 * The scripts are CommonJS, so their sources cannot use top-level `await`. Only the owner of an
 * installation writes the caches, to `dist/code-cache`, which can be deleted at any time.
 */
import { createHash } from "node:crypto";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { type BuildOptions, build, type Metafile, type Plugin } from "esbuild";

const COMMAND = "cli/dist/skein";
const LIST_COMMANDS = "cli/dist/skein-list";
/** The library for certificates is large, so all programs share it, and load it when needed. */
const X509 = "worker/dist/x509";

/** The source of each script, by its path below `packages`. */
const SCRIPTS = {
  [COMMAND]: "packages/cli/src/main.ts",
  [LIST_COMMANDS]: "packages/cli/src/list-main.ts",
  [X509]: "packages/common/src/system/tls/x509.ts",
  "manager/dist/skein-manager": "packages/manager/src/main.ts",
  "worker/dist/skein-worker": "packages/worker/src/main.ts",
  "worker/dist/dataplane-thread": "packages/worker/src/planes/data-plane-thread-main.ts",
};

const SHARE_X509: Plugin = {
  name: "share-x509",
  setup: (bundler) =>
    bundler.onResolve({ filter: /\/x509(\.ts)?$/ }, ({ kind }) =>
      kind === "dynamic-import" ? { path: `../../${X509}.cjs`, external: true } : undefined,
    ),
};

export async function buildScripts(
  root: string,
  shared: BuildOptions,
): Promise<{ readonly metafile: Metafile }> {
  const built = await build({
    ...shared,
    entryPoints: SCRIPTS,
    outdir: "packages",
    outExtension: { ".js": ".cjs" },
    format: "cjs",
    define: { "import.meta.url": "importMetaUrl" },
    // A script from a code cache cannot use `import()`.
    supported: { "dynamic-import": false },
    // V8 keeps a script's text and an index of its lines in the memory of each process.
    minifyWhitespace: true,
    lineLimit: 200,
    plugins: [SHARE_X509],
    metafile: true,
    write: false,
  });
  for (const { path, text } of built.outputFiles) replaceFile(path, wrapScript(text));
  for (const name of Object.keys(SCRIPTS)) {
    if (name === X509 || name === LIST_COMMANDS) continue;
    replaceFile(join(root, "packages", `${name}.mjs`), formatEntryModule(name));
  }
  return built;
}

function wrapScript(code: string): string {
  // esbuild leaves comments and regular expressions unescaped.
  const ascii = code.replaceAll(
    /[\u0080-\uffff]/g,
    (letter) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  const script = `(function (require, module, importMetaUrl) {"use strict";\n${ascii}})\n`;
  return `// ${createHash("sha256").update(script).digest("hex")}\n${script}`;
}

/** The file by which launchers, service units and earlier releases start a program. */
function formatEntryModule(name: string): string {
  const script = `require.resolve("./${basename(name)}.cjs")`;
  const run =
    name === COMMAND
      ? 'require("../bin/command.cjs").runCommand();'
      : `require("../../cli/bin/script.cjs").runScript(${script});`;
  return `import { createRequire } from "node:module";

const require = createRequire(import.meta.url);
${run}
`;
}

/** A program that starts during a build must not read half a file. */
function replaceFile(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  const temporary = `${path}.${process.pid}`;
  writeFileSync(temporary, text);
  renameSync(temporary, path);
}
