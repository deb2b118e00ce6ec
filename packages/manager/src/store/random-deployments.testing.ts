/** For tests only: random commands that start a stack's deployment, report on it, and end it. */
import { hasFeature } from "@skein/common/model/features";
import { getStepIndex, isSupervised, type Stack } from "@skein/common/model/stack";
import type { Command, CommandOf } from "./command.ts";
import type { Draw } from "./random-draw.testing.ts";
import type { ClusterView } from "./view.ts";

type Write = CommandOf<"write-stack">;
type End = CommandOf<"end-release">;

export function drawDeploymentCommand(view: ClusterView, draw: Draw, write: Write): Command {
  if (!hasFeature(view.cluster, "releaseOutcomes")) return write;
  const stack = view.stacks.list().find(isSupervised);
  if (stack === undefined) return start(view, draw, write);

  const end = drawEnd(view, draw, stack);
  return hasFeature(view.cluster, "siteEvidence") ? supervise(draw, stack, end) : end;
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
  const entries = [{ port: 80, before, wasUp: flag, isProbed: true, hasLongPolls: false }];
  const baseline = isWatched && { baseline: { trialMs: a, entries } };
  return { ...write, changes, ...baseline, steps: write.steps.slice(0, b % 2) };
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

function supervise({ a, b, flag }: Draw, { release }: Stack, end: End): Command {
  if (release !== undefined && a % 3 === 0) {
    const tried = { requests: a + b, failures: b };
    const site = { stamp: a, since: b, entries: [{ recent: tried, isEnough: flag }], tried };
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
