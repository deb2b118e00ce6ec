/** For tests only: random commands that start a stack's deployment, report on it, and end it. */
import { serviceId } from "@skein/common/ids";
import { hasFeature } from "@skein/common/model/features";
import { getStepIndex, isSupervised, STACK_LABEL, type Stack } from "@skein/common/model/stack";
import type { Command, CommandOf } from "./command.ts";
import type { Draw } from "./random-draw.testing.ts";
import type { ClusterView } from "./view.ts";

type Write = CommandOf<"write-stack">;
type End = CommandOf<"end-release">;

export function drawDeploymentCommand(view: ClusterView, draw: Draw, write: Write): Command {
  if (!hasFeature(view.cluster, "deploymentOutcomes")) return write;
  const stack = view.stacks.list().find(isSupervised);
  if (stack === undefined) return start(view, draw, write);

  const end = drawEnd(view, draw, stack);
  if (!hasFeature(view.cluster, "siteEvidence")) return end;
  const supervised = supervise(view, draw, stack, end);
  return drawOverlap(view, draw, stack, end) ?? keepService(view, draw, supervised);
}

/** Makes a rollback partial. */
function keepService(view: ClusterView, { a, b }: Draw, command: Command): Command {
  if (!hasFeature(view.cluster, "partialRollbacks") || command.kind !== "end-release")
    return command;
  const { failure } = command;
  if (failure?.undo === undefined) return command;

  // `isPartial` must be false too.
  const isTyped = hasFeature(view.cluster, "typedResults");
  if (isTyped && b % 2 === 0) return command;

  const removed = isTyped && { isRemoved: true as const };
  const kept = { service: `kept${a}`, action: "stayed", isKept: true, ...removed } as const;
  const restored = { compose: `{"kept":${b}}`, files: [] };
  return { ...command, failure: { ...failure, undo: [...failure.undo, kept] }, restored };
}

/** An update that joins the deployment, a service that is created held, or a superseded version. */
function drawOverlap(view: ClusterView, draw: Draw, stack: Stack, end: End): Command | undefined {
  const { a, b, flag } = draw;
  const [change] = stack.release?.changes ?? [];
  const service = change && view.serviceByName(change.name);
  if (service === undefined || change === undefined || a % 3 !== 1) return undefined;

  const { id, version } = service;
  const spec = { ...service.spec, labels: { [STACK_LABEL]: stack.name } };
  if (b % 3 === 0) {
    const joins = { index: change.index, before: service.spec, ...(flag && { isUntried: flag }) };
    return { kind: "update-service", serviceId: id, version, spec, rollback: false, joins };
  }
  if (b % 3 === 1) return { ...end, superseded: { finishing: [change.name] } };

  const created = { serviceId: serviceId(`held${b}`), spec: { ...spec, name: `held${b}` } };
  return { kind: "create-service", ...created, dependsOn: "" };
}

function start(view: ClusterView, { a, b, flag }: Draw, write: Write): Write {
  const isWatched = hasFeature(view.cluster, "siteEvidence");
  const changes = view.services
    .list()
    .slice(0, 2)
    .map(({ spec }) => ({
      name: spec.name,
      returns: flag,
      ...(b % 4 === 0 && { index: a, before: spec }),
      ...(isWatched && flag && ({ wasFailing: true } as const)),
    }));

  const before = { requests: a + b, failures: b };
  const entry = { port: 80, before, wasUp: flag, isProbed: true, hasLongPolls: false };
  const refusing = {
    ...entry,
    before: { ...before, denied: a, missing: b },
    isPageProbed: true,
  } as const;
  const entries = [hasFeature(view.cluster, "refusals") ? refusing : entry];
  const baseline = isWatched && { baseline: { trialMs: a, entries } };
  const order = { started: { index: a, time: b }, ...(flag && { rolledBackTo: b }) };
  const revision = isWatched && write.revision && { revision: { ...write.revision, ...order } };
  return { ...write, ...revision, changes, ...baseline, steps: write.steps.slice(0, b % 2) };
}

/** Another service's ports make a step fail. */
function drawEnd(view: ClusterView, { a, b }: Draw, stack: Stack): End {
  const end = { kind: "end-release", stackId: stack.id, version: stack.version } as const;
  if (b % 3 === 0 || stack.revisions.length === 1) return { ...end, steps: [] };

  const services = view.services.list().slice(0, 2);
  const undo = services.map(({ spec }) => ({ service: spec.name, action: "returned" }) as const);
  const steps = services.map(({ id, version, spec: own }): End["steps"][number] => {
    const spec = { ...own, ports: services[a % 2]?.spec.ports ?? [] };
    return { kind: "update-service", serviceId: id, version, spec, rollback: false, undoes: {} };
  });
  return { ...end, failure: { service: "web", reason: "exit 1", undo }, steps };
}

function supervise(view: ClusterView, { a, b, flag }: Draw, { release }: Stack, end: End): Command {
  if (release !== undefined && a % 3 === 0) {
    const tried = { requests: a + b, failures: b };
    const total = hasFeature(view.cluster, "requestTotals") && { total: tried };
    const entries = [{ recent: tried, isEnough: flag }];
    const site = { stamp: a, since: b, entries, tried, ...total };
    const pending = { failure: { service: "web", reason: "exit 1" }, at: b };
    const index = getStepIndex(release) - Number(b % 5 === 0);
    const observed = flag ? { site } : { pending, volumes: [] };
    return { kind: "report-deployment", stackId: end.stackId, index, observed };
  }

  const version = release?.reportedAfter ?? end.version;
  if (end.failure === undefined) return { ...end, version, site: { state: "answers", seen: "" } };

  const forward = release?.rollback && flag && ({ wentForward: true } as const);
  const rollback = { finishing: ["web"], hasSiteFailed: flag };
  return { ...end, version, failure: { ...end.failure, cause: "site", ...forward }, rollback };
}
