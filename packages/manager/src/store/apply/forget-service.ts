/** The reaper's last step in removing a service. It deletes the row. */
import type { CommandOf } from "../command.ts";
import type { CommandOutcome, Facts } from "../draft.ts";
import { Draft } from "../draft.ts";
import type { StoreView } from "../tables.ts";
import { passAddressOn } from "../task-writes.ts";

export function applyForgetService(
  view: StoreView,
  facts: Facts,
  command: CommandOf<"forget-service">,
): CommandOutcome {
  const draft = new Draft(view, facts);
  const { serviceId } = command;
  const service = view.services.get(serviceId);
  if (service === undefined) draft.skip(serviceId, "service is gone");
  else if (service.removed !== true) draft.skip(serviceId, "service is not removed");
  else if (view.tasksOfService(serviceId).length > 0) draft.skip(serviceId, "tasks are left");
  else {
    draft.services.remove(serviceId);
    if (service.ingressAddress !== undefined) passAddressOn(draft, service.ingressAddress);
  }
  return draft.accept(serviceId);
}
