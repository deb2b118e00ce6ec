/** Recognizes a request for a file that the task's version lacks, and that another may have. */
import type { RequestHead, ResponseHead } from "./http-head.ts";

const EXTENSION = /^[^?]*\.([a-z][a-z\d]{0,10})(?:\?|$)/i;
const CODE_EXTENSIONS: ReadonlySet<string> = new Set(["js", "mjs", "css", "wasm"]);

export function isMissingAsset(
  { method, target, framing }: RequestHead,
  { status, fields }: ResponseHead,
): boolean {
  if ((method !== "GET" && method !== "HEAD") || framing.kind !== "none") return false;
  const [, extension] = EXTENSION.exec(target) ?? [];
  if (extension === undefined) return false;
  if (status !== 200) return status === 404;

  // The server of a single-page app answers every unknown path with its page.
  const type = fields.list.find(({ lower }) => lower === "content-type")?.value ?? "";
  return CODE_EXTENSIONS.has(extension) && type.startsWith("text/html");
}
