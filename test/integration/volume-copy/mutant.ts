/** Builds the copy program with one change in its source. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import type { VolumeCopier } from "@skein/worker/volume-jobs/copy/interfaces";
import { expect } from "chai";
import { build, type Plugin } from "esbuild";
import { createCopier } from "./fixture.ts";

const SOURCE = join(findPackageRoot(), "packages/worker/src/volume-jobs/copy");

export async function bundle(entry: string, outfile: string, plugins: Plugin[] = []) {
  const format = { bundle: true, platform: "node", format: "esm", target: "node20" } as const;
  await build({ ...format, entryPoints: [entry], outfile, plugins });
}

export async function buildMutant(
  directory: string,
  file: string,
  text: string,
  replacement: string,
): Promise<VolumeCopier> {
  const parts = readFileSync(join(SOURCE, file), "utf8").split(text);
  expect(parts, `${file} has this once: ${text}`).to.have.length(2);
  const changed = { contents: parts.join(replacement), loader: "ts" } as const;
  const filter = new RegExp(`/copy/${file}$`);
  const plugin: Plugin = { name: "mutate", setup: (it) => it.onLoad({ filter }, () => changed) };
  const program = join(directory, "mutant.mjs");
  await bundle(join(SOURCE, "copy-main.ts"), program, [plugin]);
  return createCopier(program);
}
