/**
 * Generic resources (Swarm's `--generic-resource`): counted or named resources of a node, such as
 * GPUs. The node label `skein.generic.<kind>` declares them, as a count or as comma-separated
 * names. Only managers set labels, so a worker cannot claim resources it lacks. Labels also change
 * without a restart.
 */
import type { Node } from "@skein/common/model/node";

export const GENERIC_RESOURCE_LABEL = "skein.generic.";

/** The units in use, by kind. A named unit is its name, and an unnamed unit is "". */
export type GenericResourceUnits = ReadonlyMap<string, readonly string[]>;

/** Every unit a node has of a kind. */
export function listNodeGenericResources(node: Node, kind: string): readonly string[] {
  const text = node.spec.labels[GENERIC_RESOURCE_LABEL + kind] ?? "";
  return parseGenericUnits(text);
}

/** Parses a label value: "2" is two unnamed units, and "a,b" is two named units. */
export function parseGenericUnits(text: string): readonly string[] {
  if (/^\d{1,6}$/.test(text)) return Array.from({ length: Number(text) }, () => "");
  return text.split(",").flatMap((name) => (name.trim() === "" ? [] : [name.trim()]));
}
