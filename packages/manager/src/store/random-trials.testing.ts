/** For tests only: random commands that start a trial, and act while it is open. */
import { nodeId, taskId } from "@skein/common/ids";
import { hasFeature } from "@skein/common/model/features";
import { isTrialOpen } from "@skein/common/model/trial";
import type { Command } from "./command.ts";
import type { Draw } from "./random-draw.testing.ts";
import type { ClusterView } from "./view.ts";

/** Undefined if the cluster has no trials yet, or no service. */
export function drawTrialCommand(view: ClusterView, { a, b, flag }: Draw): Command | undefined {
  const services = view.services.list().filter(({ removed }) => !removed);
  const service = services.find(({ id }) => view.slotsOfService(id).length > 0) ?? services[0];
  if (service === undefined || !hasFeature(view.cluster, "trials")) return undefined;
  const { id: serviceId, version, specIndex, taskIndex, trial, held } = service;
  const write = { kind: "update-service", serviceId, version, rollback: false } as const;

  if (held && !held.rejection) return { kind: "release-service", serviceId, index: held.index };
  if (!isTrialOpen(trial)) {
    const spec = { ...service.spec, task: { ...service.spec.task, forceUpdate: view.index } };
    const change = { spec, trialMs: 1000 + b, dependsOn: "", isStarted: true };
    return flag
      ? { ...write, spec, trialMs: 1000 + b }
      : { kind: "hold-service", serviceId, version, change };
  }

  const { slot = 1, generation = 0 } = view.slotsOfService(serviceId)[0] ?? {};
  const item = { slot, generation, taskIndex, taskId: taskId(`k${view.index}`), failures: 0 };
  const status = { state: "paused", startedAt: 0, message: "", cause: "requests" } as const;
  const refusals = hasFeature(view.cluster, "refusals") && { denied: a, missing: b };
  const tally = { requests: a + b, failures: b, ...refusals };
  const evidence = { new: tally, old: tally, alone: tally };
  const items = [{ nodeId: nodeId(`n${b % 2}`), ...(flag && { error: "no room" }) }];
  const completed = { ...status, state: "completed", completedAt: 0 } as const;
  const commands: readonly Command[] = [
    { ...write, spec: service.spec },
    { kind: "set-update-status", serviceId, specIndex, status, rollback: false },
    { kind: "fill-slots", serviceId, items: [{ ...item, desired: "running", keepsVersion: true }] },
    { kind: "report-trial", serviceId, trial: { since: trial.since + Number(flag), evidence } },
    { kind: "report-trial", serviceId, trial: { since: trial.since, ended: true } },
    { kind: "report-prefetch", serviceId, specIndex, items },
    { kind: "report-prefetch", serviceId, specIndex: specIndex - Number(flag), items },
    { kind: "set-update-status", serviceId, specIndex, status: completed, rollback: false },
  ];
  return commands[a % commands.length];
}
