/** `POST /skein/v1/paths/check`: which of some paths exist on each node. */
import * as v from "valibot";
import type { Decoded } from "../schema.ts";
import { badRequest, type Checked } from "./api-error.ts";

export const PATH_CHECK_ROUTE = "/skein/v1/paths/check";
/** Paths in one request. A node checks them one by one. */
export const PATH_CHECK_PATHS_MAX = 256;
/** Characters of a path: the kernel's limit. */
const PATH_LENGTH_MAX = 4096;
/** A request or a node's response with the longest paths. */
export const PATH_CHECK_BYTES_MAX = 2 * PATH_CHECK_PATHS_MAX * PATH_LENGTH_MAX;
/** How long a node may take. A path on a file server that is down never answers. */
export const PATH_CHECK_TIMEOUT_MS = 3000;

const requestSchema = v.strictObject({
  Paths: v.pipe(
    v.array(v.pipe(v.string(), v.maxLength(PATH_LENGTH_MAX), v.regex(/^\/[^\0]*$/))),
    v.maxLength(PATH_CHECK_PATHS_MAX),
  ),
});

export function readPathCheck(body: unknown): Checked<readonly string[]> {
  const parsed = v.safeParse(requestSchema, body);
  if (parsed.success) return { ok: true, value: [...new Set(parsed.output.Paths)] };
  return badRequest(
    "Cannot check the paths: the body must have one field, Paths, " +
      `with at most ${PATH_CHECK_PATHS_MAX} absolute paths`,
  );
}

const nodePathsSchema = v.object({
  ID: v.string(),
  Hostname: v.string(),
  /** The paths that exist, as they were sent. Empty with `Error`. */
  Found: v.array(v.string()),
  /** The node is one of a local cluster's own, so it has the files of that machine. */
  Local: v.exactOptional(v.boolean()),
  /** Why the node gave no answer. */
  Error: v.exactOptional(v.string()),
});
export type NodePaths = Decoded<typeof nodePathsSchema>;

export const pathCheckSchema = v.object({ Nodes: v.array(nodePathsSchema) });
