/** Bundles the page that `skein dashboard` serves. It lies beside the command line's own bundle. */
import { copyFileSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "esbuild";

const ROOT = resolve(fileURLToPath(new URL("..", import.meta.url)));
const SOURCE = join(ROOT, "packages/dashboard/src/page");
export const DASHBOARD_OUTPUT = join(ROOT, "packages/cli/dist/page");

/**
 * xterm.js writes `<style>` elements and `style` attributes, which the content security policy
 * forbids, and has no option for a nonce. These use the CSS object model (page/xterm.ts).
 */
const XTERM_REPLACEMENTS = [
  ['.createElement("style")', '.createElement("adopted-style")'],
  ['.setAttribute("style",', ".style.cssText=("],
] as const;

const withoutInlineStyles: Plugin = {
  name: "xterm-without-inline-styles",
  setup: ({ onLoad }) =>
    onLoad({ filter: /@xterm\/xterm\/lib\// }, ({ path }) => {
      let contents = readFileSync(path, "utf8");
      for (const [from, to] of XTERM_REPLACEMENTS) {
        if (!contents.includes(from)) throw new Error(`${path} no longer contains ${from}`);
        contents = contents.replaceAll(from, to);
      }
      return { contents };
    }),
};

export async function buildDashboard() {
  rmSync(DASHBOARD_OUTPUT, { recursive: true, force: true });
  mkdirSync(DASHBOARD_OUTPUT, { recursive: true });
  const built = await build({
    absWorkingDir: ROOT,
    entryPoints: [
      { in: join(SOURCE, "main.tsx"), out: "app" },
      { in: join(SOURCE, "style/index.css"), out: "app" },
      { in: join(SOURCE, "xterm.ts"), out: "xterm" },
    ],
    plugins: [withoutInlineStyles],
    outdir: DASHBOARD_OUTPUT,
    bundle: true,
    metafile: true,
    minify: true,
    format: "esm",
    platform: "browser",
    target: ["chrome125", "firefox128", "safari18"],
    jsx: "automatic",
    jsxImportSource: "preact",
    external: ["/geist.woff2", "/icon.svg", "/xterm.js"],
    legalComments: "none",
    logLevel: "warning",
  });
  const font = dirname(fileURLToPath(import.meta.resolve("@fontsource-variable/geist")));
  copyFileSync(
    join(font, "files/geist-latin-wght-normal.woff2"),
    join(DASHBOARD_OUTPUT, "geist.woff2"),
  );
  copyFileSync(join(font, "LICENSE"), join(DASHBOARD_OUTPUT, "geist-license.txt"));
  for (const name of ["index.html", "icon.svg"])
    copyFileSync(join(SOURCE, name), join(DASHBOARD_OUTPUT, name));
  return built;
}
