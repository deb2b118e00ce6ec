/** What to tell a user whose deployment failed: what became of the stack, and what to do next. */
import type { ApiService } from "@skein/common/api/objects";
import type { DeploymentFailure } from "@skein/common/model/stack";
import { compareNames } from "../../output/order.ts";
import { getServiceName } from "../shared/requests.ts";

export function describeReturn(
  stack: string,
  target: number | undefined,
  { undo = [] }: DeploymentFailure,
): readonly string[] {
  const texts = {
    returned: `is back at revision ${target}`,
    removed: "was new, and is removed",
    ran: "has run, and its changes to data are not undone",
    stayed: "did not go back",
  };
  const lines = undo.map(
    ({ service, action, reason }) => `  ${service} ${texts[action]}${reason ? `: ${reason}` : ""}`,
  );
  if (undo.every(({ action }) => action !== "stayed")) {
    return [`Stack ${stack} has returned to revision ${target}:`, ...lines];
  }
  return [
    `Stack ${stack} could not fully return to revision ${target}:`,
    ...lines,
    `If it is safe for the rest to go back, run: skein stack rollback ${stack}`,
  ];
}

/** For a release that is still in place. `target` is the revision that a rollback would go to. */
export function describeStoppedRelease(
  stack: string,
  target: number | undefined,
  failed: string,
  services: readonly ApiService[],
): readonly string[] {
  const held = services.filter(({ HeldChange }) => HeldChange !== undefined);
  const names = held.map(getServiceName).sort(compareNames).join(", ");
  const undo = held.length > 0 ? "cancel the release" : `return to revision ${target}`;
  return [
    held.length === 0 && services.length > 1 && "The rollouts of the stack's other services go on.",
    held.length > 0 && `The release is held, and the previous version of ${names} keeps running.`,
    `To see all its output, run: skein logs ${failed}`,
    target !== undefined && `To ${undo}, run: skein stack rollback ${stack}`,
  ].filter((line) => line !== false);
}
