/** Lets the tasks of a local cluster find the programs that the user's shell finds. */
import { resolve } from "node:path";
import { ensureObjectAt, getContainerSpec, type SpecJson } from "./spec.ts";

/** Makes the entries absolute, because a node skips relative ones. The user's own label wins. */
export function addShellPath(spec: SpecJson, path: string = process.env["PATH"] ?? ""): void {
  const folders = path.split(":").flatMap((folder) => (folder === "" ? [] : [resolve(folder)]));
  const labels = ensureObjectAt(getContainerSpec(spec), "Labels");
  labels["skein.local-path"] ??= [...new Set(folders)].join(":");
}
