/**
 * What a Compose tree was loaded from. The command line writes this record into the tree, so it is
 * stored with each revision. The next deployment compares itself with it.
 */

import { type Decoded, decodeWith } from "@skein/common/schema";
import * as v from "valibot";
import { isMap, mapAt, type YamlTree } from "./tree.ts";

export const SOURCE_RECORD_KEY = "x-skein-source";

const originSchema = v.object({
  /** Of the first Compose file, on the machine that deployed it. */
  directory: v.string(),
  /** Absent unless Git tracks that file. */
  repository: v.exactOptional(
    v.object({
      /** The file's path in the repository. */
      file: v.string(),
      /** The last part of the URL of the remote `origin`. */
      name: v.exactOptional(v.string()),
      /** The first commit, which a shallow clone lacks. */
      root: v.exactOptional(v.string()),
    }),
  ),
});
export type ProjectOrigin = Decoded<typeof originSchema>;

const sourceRecordSchema = v.object({
  /** The Compose files, relative to the project, each with the services that it adds. */
  files: v.array(v.object({ path: v.string(), services: v.array(v.string()) })),
  /** The names of the variables and env files that had values, and that have no default. */
  inputs: v.array(v.string()),
  origin: originSchema,
});
export type SourceRecord = Decoded<typeof sourceRecordSchema>;

/** Returns undefined if there is no valid record. Any client may have written the tree. */
export function readSourceRecord(tree: YamlTree | undefined): SourceRecord | undefined {
  const decoded = decodeWith(sourceRecordSchema, mapAt(tree, SOURCE_RECORD_KEY));
  return decoded.ok ? decoded.value : undefined;
}

export function withoutSourceRecord(tree: YamlTree): YamlTree {
  if (!isMap(tree)) return tree;
  const { [SOURCE_RECORD_KEY]: _record, ...rest } = tree;
  return rest;
}

/** Another checkout of the same files makes no new revision. Neither does a first record. */
export function isSameRevisionTree(a: YamlTree, b: YamlTree): boolean {
  const hasRecords = [a, b].every((tree) => readSourceRecord(tree) !== undefined);
  const describe = (tree: YamlTree): string => {
    const record = hasRecords ? readSourceRecord(tree) : undefined;
    return JSON.stringify([withoutSourceRecord(tree), record?.files, record?.inputs]);
  };
  return describe(a) === describe(b);
}
