/**
 * What became of the paths beside a Compose file. The command line writes this record into the
 * tree, so it is stored with each revision. Keys are relative to the project: `./data`, `~/photos`.
 */

import { type Decoded, decodeWith } from "@skein/common/schema";
import * as v from "valibot";
import { mapAt, type YamlTree } from "./tree.ts";

export const PATH_RECORD_KEY = "x-skein-paths";

export const PATH_KINDS = ["bind", "config", "secret", "bundle", "volume"] as const;
export type PathKind = (typeof PATH_KINDS)[number];

const storedPathSchema = v.object({
  kind: v.picklist(PATH_KINDS),
  /** A volume's or bundle's name, a config's or secret's key, or a bind mount's source. */
  name: v.string(),
  /** The path's place in its volume. */
  subpath: v.exactOptional(v.string()),
  /** Of what was sent. It never depends on the contents of a key file. */
  digest: v.exactOptional(v.string()),
  /** How many files a bundle has. Absent if an earlier release sent it. */
  files: v.exactOptional(v.number()),
  /** Of a volume's tracked files when it was filled, or "". Absent if deployed before 0.14.6. */
  tracked: v.exactOptional(v.string()),
});
export type StoredPath = Decoded<typeof storedPathSchema>;
export type PathRecord = ReadonlyMap<string, StoredPath>;

/** Skips invalid entries, because any client may have written the tree. */
export function readPathRecord(tree: YamlTree): PathRecord {
  return new Map(
    Object.entries(mapAt(tree, PATH_RECORD_KEY)).flatMap(([key, entry]) => {
      const decoded = decodeWith(storedPathSchema, entry);
      return decoded.ok ? [[key, decoded.value] as const] : [];
    }),
  );
}
