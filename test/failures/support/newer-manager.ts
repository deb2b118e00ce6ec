/**
 * Builds a manager of a pretend next version of Skein. It adds one command of the next version,
 * which labels the configs that it creates. The rest of the code is unchanged.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { COMMAND_VERSION } from "@skein/manager/store/command-version";
import { build, type Plugin } from "esbuild";
import { REPOSITORY } from "../../support/local-cluster.ts";

/** The label on a config that the new command created. */
export const NEWER_LABEL = "made-by-next-version";
const NEXT = COMMAND_VERSION + 1;

interface Edit {
  readonly from: string;
  readonly to: string;
}

const SOURCES = join(REPOSITORY, "packages/manager/src");

const EDITS: Readonly<Record<string, readonly Edit[]>> = {
  "store/command-version.ts": [
    { from: `const COMMAND_VERSION = ${COMMAND_VERSION};`, to: `const COMMAND_VERSION = ${NEXT};` },
    {
      from: 'const LATER_KINDS: Partial<Record<Command["kind"], Feature>> = {',
      to: `FEATURES.newer = ${NEXT}; const LATER_KINDS = { "make-config": "newer",`,
    },
  ],
  "store/command.ts": [
    {
      from: '  v.object({ kind: v.literal("remove-config"), configId: id<ConfigId>() }),',
      to: `  v.object({ kind: v.literal("remove-config"), configId: id<ConfigId>() }),
        v.object({ kind: v.literal("make-config"), configId: id(), spec: configSpecSchema }),`,
    },
  ],
  "store/apply/handlers.ts": [
    {
      from: '  "create-config": applyCreateConfig,',
      to: `  "create-config": applyCreateConfig,
        "make-config": (draft, { configId, spec }) => {
          const labels = { ...spec.labels, "${NEWER_LABEL}": "yes" };
          return applyCreateConfig(draft, { configId, spec: { ...spec, labels } });
        },`,
    },
  ],
  "store/response-cache.ts": [
    { from: '    case "create-config":', to: '    case "create-config":\n    case "make-config":' },
  ],
  "api/shell/routes/objects.ts": [
    {
      from: "  const operation = `creation of config ${command.spec.name}`;",
      to: `  const operation = "creation of a config";
        if (backend.view.cluster.clusterVersion >= ${NEXT}) command.kind = "make-config";`,
    },
  ],
};

/** Bundled CommonJS code needs `require` for Node's built-in modules, as in scripts/build.ts. */
const REQUIRE = `import { createRequire as requireOf } from "node:module";
const require = requireOf(import.meta.url);`;

/** Writes the program to the path `bundle`. */
export async function buildNewerManager(bundle: string): Promise<void> {
  await build({
    absWorkingDir: REPOSITORY,
    entryPoints: [join(SOURCES, "main.ts")],
    outfile: bundle,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node20",
    banner: { js: REQUIRE },
    external: ["bufferutil", "utf-8-validate"],
    logLevel: "warning",
    plugins: [newer],
  });
}

const newer: Plugin = {
  name: "newer",
  setup({ onLoad }) {
    for (const [file, edits] of Object.entries(EDITS)) {
      const path = join(SOURCES, file);
      onLoad({ filter: new RegExp(`${file.replaceAll(/[./]/g, "\\$&")}$`) }, (loaded) => {
        if (loaded.path !== path) return undefined;
        return { contents: edits.reduce(edited, readFileSync(path, "utf8")), loader: "ts" };
      });
    }
  },
};

/** Throws if an edit no longer fits the sources. */
export function checkNewerEdits(): void {
  for (const [file, edits] of Object.entries(EDITS)) {
    edits.reduce(edited, readFileSync(join(SOURCES, file), "utf8"));
  }
}

function edited(text: string, { from, to }: Edit): string {
  if (text.split(from).length !== 2) throw new Error(`not there once: ${from}`);
  return text.replace(from, () => to);
}
