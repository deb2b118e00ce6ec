/** `configs` and `secrets` of a service: the source, target, owner and mode of each file. */
import type { ComposeField } from "./findings.ts";
import { isMap } from "./tree.ts";

export interface ServiceFileReference {
  /** The key in the stack's `configs` or `secrets`. */
  readonly source: string;
  readonly target: string;
  readonly uid: string;
  readonly gid: string;
  /** Permission bits, such as 0o444. */
  readonly mode: number;
}

const KEYS = ["source", "target", "uid", "gid", "mode"];
const READABLE = 0o444;

/** By default a config is placed in the root directory, and a secret in the secrets directory. */
export function readFileReferences(
  field: ComposeField,
  kind: "configs" | "secrets",
): readonly ServiceFileReference[] {
  return field.list().flatMap((item): readonly ServiceFileReference[] => {
    if (!isMap(item.tree)) {
      const source = item.text();
      return source === undefined ? [] : [defaultReference(source, kind)];
    }
    item.onlyKeys(KEYS, `an item of ${kind}`);
    const source = item.at("source").text();
    if (source === undefined) {
      item.reject("must have a source");
      return [];
    }
    const defaults = defaultReference(source, kind);
    return [
      {
        source,
        target: item.at("target").text() ?? defaults.target,
        uid: item.at("uid").text() ?? defaults.uid,
        gid: item.at("gid").text() ?? defaults.gid,
        mode: item.at("mode").mode() ?? defaults.mode,
      },
    ];
  });
}

function defaultReference(source: string, kind: "configs" | "secrets"): ServiceFileReference {
  const target = kind === "configs" ? `/${source}` : source;
  return { source, target, uid: "0", gid: "0", mode: READABLE };
}
