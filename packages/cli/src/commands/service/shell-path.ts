/** Lets the tasks of a local cluster find the programs that the user's shell finds. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import type { ApiServiceSpec } from "@skein/common/api/objects";
import { ensureObjectAt, getContainerSpec, type SpecJson } from "./spec.ts";

/** Makes the entries absolute, because a node skips relative ones. The user's own label wins. */
export function addShellPath(spec: SpecJson, path: string = process.env["PATH"] ?? ""): void {
  // As `activate` would, a task's virtual environment puts its programs first.
  const { Env = [] } = (spec as ApiServiceSpec).TaskTemplate?.ContainerSpec ?? {};
  const first = Env.flatMap((line) => /^VIRTUAL_ENV=(\/.*)/.exec(line)?.[1]?.concat("/bin") ?? []);

  const all = [...first, ...path.split(":")];
  const folders = all.flatMap((folder) => (folder === "" ? [] : [resolve(folder)]));
  const labels = ensureObjectAt(getContainerSpec(spec), "Labels");
  labels["skein.local-path"] ??= [...new Set(folders)].join(":");
}

/** Python's packages in an active environment are on this machine only, and in no bundle. */
export function keepEnvironmentLocal(spec: SpecJson, program: string): void {
  const environment = process.env["VIRTUAL_ENV"] ?? process.env["CONDA_PREFIX"];
  // A Procfile's command runs in a shell.
  if (environment && (program === "sh" || existsSync(join(environment, "bin", program))))
    ensureObjectAt(spec, "Labels")["skein.stay-local"] ??= "true";
}
