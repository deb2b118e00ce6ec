/** `POST /skein/v1/volumes/{name}/claim`: a client has put a volume's files on a node. */
import type { Node } from "@skein/common/model/node";
import { volumeCopyKey } from "@skein/common/model/volume";
import { RESTORED_VOLUME_SLOT } from "@skein/common/model/volume-claims";
import { validateVolumeName } from "@skein/common/model/volume-name";
import { empty, errorReply, orThrow, type Reply } from "@skein/common/system/http/reply";
import { planClaim } from "../../../leader/volumes/claim-volumes.ts";
import { resolveNode } from "../../resolve.ts";
import type { ApiBackend } from "../../shell/backend.ts";
import { requestFailureReply } from "../../shell/reply.ts";
import { type ApiRequest, getParameter } from "../../shell/request.ts";
import { skeinHandler } from "../../shell/routes/skein.ts";

/** A claim is planned again if the node's report of the volume came in between. */
const CLAIM_ATTEMPTS_MAX = 8;

export const claimHandler = skeinHandler("claim the volume", ["node"], (backend, request) => {
  const { subject: name } = request;
  const reject = (reason: string): Reply =>
    errorReply(400, "bad-request", `Cannot claim volume ${name}: ${reason}`);
  const invalid = validateVolumeName(name);
  if (invalid !== undefined) return reject(invalid);

  const reference = getParameter(request, "node");
  if (!reference) return reject("the parameter node is required");
  return claimRestoredCopy(backend, request, orThrow(resolveNode(backend.view, reference)), name);
});

/** Makes tasks wait for the copy, even if it has no files. Repeating it changes nothing. */
async function claimRestoredCopy(
  backend: ApiBackend,
  request: ApiRequest,
  node: Node,
  name: string,
): Promise<Reply> {
  for (let attempt = 1; ; attempt += 1) {
    const { slots = [] } = backend.view.volumes.get(volumeCopyKey(name, node.id)) ?? {};
    if (slots.length > 0) return empty();

    const claim = { node, name, slots: [RESTORED_VOLUME_SLOT] };
    const outcome = await backend.propose(
      planClaim(backend.view, backend.wall(), claim),
      undefined,
    );
    if (outcome.ok) return empty();
    if (outcome.error.code === "volume-set-changed" && attempt < CLAIM_ATTEMPTS_MAX) continue;
    return requestFailureReply(outcome.error, request, `claim of volume ${name}`);
  }
}
