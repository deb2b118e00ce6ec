/** Has a worker check that it could vote, before it is promoted. */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import { machineInfoSchema } from "@skein/common/api/machine-info";
import type { Node } from "@skein/common/model/node";
import { ok } from "@skein/common/result";
import { decodeWith } from "@skein/common/schema";
import { nodeName } from "../../../store/node-name.ts";
import type { ApiBackend } from "../backend.ts";
import { requestNode } from "./request.ts";

/** Clients wait 30 s for the whole request. */
const PROMOTION_CHECK_MS = 25_000;

/** Resolves to the warnings. */
export async function checkPromotion(
  backend: ApiBackend,
  node: Node,
): Promise<Checked<readonly string[]>> {
  const { address, managerPort } = backend.config;
  const what = `Cannot promote node ${nodeName(node)}`;
  const response = await requestNode(backend, node.id, {
    path: `/skein/v1/machines/${node.id}?check=promotion&leader=${address}:${managerPort}`,
    timeoutMs: PROMOTION_CHECK_MS,
    signal: AbortSignal.timeout(PROMOTION_CHECK_MS),
    bytesMax: 1024 * 1024,
  });
  const info = response.ok ? decodeWith(machineInfoSchema, response.value) : undefined;
  const check = info?.ok ? info.value.promotion : undefined;
  if (check === undefined) {
    const reason = response.ok ? "its response has no result of the check" : response.error;
    return badRequest(`${what}: ${reason}\nCheck that it runs, and try again.`);
  }
  return check.error === undefined
    ? ok(check.warnings ?? [])
    : badRequest(`${what}: ${check.error}`);
}
