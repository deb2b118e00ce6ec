/**
 * Commands that hold a service's change until its dependencies are met, and then apply it. The
 * current spec stays in force meanwhile, so a task that is lost is replaced by the old version.
 */

import { checkBundleExists } from "../bundle-uses.ts";
import { isSpecVersionCurrent } from "../compare.ts";
import type { CommandHandler } from "../draft.ts";
import { objectNotFound, versionConflict } from "../errors.ts";
import { checkImageExists } from "../image-uses.ts";
import { SERVICE_HISTORY_MAX } from "../limits.ts";
import { changeServiceSpec } from "../service-writes.ts";
import { applyRemoveService } from "./services.ts";
import { recordRelease } from "./stacks.ts";

/** Sets or replaces the held change. A command without one discards it. */
export const applyHoldService: CommandHandler<"hold-service"> = (draft, command) => {
  const { view, ctx } = draft;
  const { serviceId, change } = command;
  const service = view.services.get(serviceId);
  if (service === undefined || service.removed === true)
    return objectNotFound("service", serviceId);
  if (!isSpecVersionCurrent(command.version, service)) return versionConflict();
  if (change?.spec !== undefined) {
    const bundle = checkBundleExists(view, change.spec);
    if (!bundle.ok) return bundle;
    const image = checkImageExists(view, change.spec);
    if (!image.ok) return image;
  }
  const { held: _replaced, ...rest } = service;
  draft.services.put(change ? { ...rest, held: { ...change, index: ctx.index } } : rest);
  return draft.accept(serviceId);
};

/** A change that cannot be applied any more, as when its port was taken, keeps the reason. */
export const applyReleaseService: CommandHandler<"release-service"> = (draft, command) => {
  const { serviceId } = command;
  const service = draft.view.services.get(serviceId);
  if (service?.held?.index !== command.index || service.removed === true) {
    draft.skip(serviceId, "change is no longer held");
    return draft.accept(serviceId);
  }
  const { held, ...rest } = service;
  const { spec, trialMs } = held;
  if (spec === undefined) return applyRemoveService(draft, { kind: "remove-service", serviceId });
  const written = changeServiceSpec(draft, rest, {
    spec,
    trialMs,
    historyMax: SERVICE_HISTORY_MAX,
  });
  if (written.ok) recordRelease(draft, service);
  else draft.services.put({ ...service, held: { ...held, rejection: written.error.message } });
  return draft.accept(serviceId);
};
