/** Ends an update's wait for a majority. The spec stays, so the next update waits again. */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import type { Service } from "@skein/common/model/service";
import { ok } from "@skein/common/result";
import { getSlotsRollout } from "../leader/orchestrator/rollout-spec.ts";
import type { Command } from "../store/command.ts";
import type { ClusterView } from "../store/view.ts";

export function buildMajorityWaiver(view: ClusterView, service: Service): Checked<Command> {
  const { id: serviceId, spec, specIndex, updateStatus } = service;
  const applies = updateStatus?.ignoresMajority ?? getSlotsRollout(view, service).wait;
  if (!updateStatus || !applies)
    return badRequest(`No update of ${spec.name} waits for a majority`);

  const message = "in progress without a majority";
  const status = { ...updateStatus, message, ignoresMajority: true } as const;
  return ok({ kind: "set-update-status", serviceId, specIndex, status, rollback: false });
}
