/** What to tell a user whose deployment failed while other services wait for it. */
import type { ApiService } from "@skein/common/api/objects";
import { compareNames } from "../../output/order.ts";
import { getServiceName } from "../shared/requests.ts";

/** Returns undefined if nothing waits. The advice for a single service then applies. */
export function adviseOnStoppedRelease(
  stack: string,
  failed: string,
  services: readonly ApiService[],
): string | undefined {
  const held = services.filter(({ HeldChange }) => HeldChange !== undefined);
  const isNeeded = services.some(({ Spec }) =>
    Spec.Labels?.["skein.depends_on"]
      ?.split(",")
      .includes(`${failed}=service_completed_successfully`),
  );
  if (held.length === 0 && !isNeeded) return undefined;
  const fix = "Fix the cause and deploy again.";
  const logs = `To see all its output, run: skein logs ${failed}`;
  if (held.length === 0) return `${fix}\n${logs}`;
  const names = held.map(getServiceName).sort(compareNames).join(", ");
  return [
    `The release is held, and the previous version of ${names} keeps running.`,
    `The release continues if ${failed} succeeds later. ${fix}`,
    logs,
    `To cancel the release, run: skein stack rollback ${stack}`,
  ].join("\n");
}
