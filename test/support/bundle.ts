/**
 * Bundles tests into plain JavaScript. tsx takes seconds to load a test's imports in every process,
 * and names every closure at run time, which takes half of a simulation's time.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";

export interface BundleOptions {
  /** The checkout that holds the sources. */
  readonly root: string;
  /** Entry points, relative to `root`. */
  readonly sources: readonly string[];
  /** The output directory. It must be inside the checkout, so that dependencies resolve. */
  readonly directory: string;
  /** True by default. */
  readonly hasSourceMaps?: boolean;
  /** The bundles share their modules in chunks, so that one process can load several. */
  readonly sharesModules?: boolean;
}

/** Lets bundled code find the files and dependencies that its source would find. */
const KEEP_LOCATIONS: Plugin = {
  name: "keep-locations",
  setup(bundler) {
    bundler.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const source = readFileSync(path, "utf8");
      if (!source.includes("import.meta.url")) return { contents: source, loader: "ts" };
      const define = { "import.meta.url": JSON.stringify(pathToFileURL(path).href) };
      const options = { define, loader: "ts", sourcefile: path, sourcemap: "inline" } as const;
      return { contents: (await bundler.esbuild.transform(source, options)).code };
    });
    // npm installs a dependency inside a package if the root has another version of it.
    bundler.onResolve({ filter: /^[\w-]+$/ }, ({ path, importer }) => {
      const owner = /^.*\/packages\/[^/]+/.exec(importer)?.[0];
      if (owner === undefined || !existsSync(join(owner, "node_modules", path))) return undefined;
      return { path: pathToFileURL(createRequire(importer).resolve(path)).href, external: true };
    });
  },
};

/** Returns one bundle path per source, in order. Workspace packages are inlined. */
export async function bundle(options: BundleOptions): Promise<readonly string[]> {
  const { root, sources, directory, hasSourceMaps = true, sharesModules = false } = options;
  const packages = readdirSync(join(root, "packages"));
  await build({
    absWorkingDir: root,
    entryPoints: [...sources],
    outdir: directory,
    outbase: root,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node20",
    packages: "external",
    alias: Object.fromEntries(packages.map((name) => [`@skein/${name}`, `./packages/${name}/src`])),
    splitting: sharesModules,
    plugins: [KEEP_LOCATIONS],
    sourcemap: hasSourceMaps && "inline",
    sourcesContent: false,
    logLevel: "silent",
  });
  return sources.map((source) => resolve(root, directory, source.replace(/\.ts$/, ".mjs")));
}
