/**
 * Plans each change of a service, a stack or a node. The texts come from the command's own code,
 * and from the leader's dry run of the request that the command sends.
 */
import type { ApiService } from "@skein/common/api/objects";
import type { DashboardCalls } from "@skein/dashboard/calls";
import type { ChangeReport } from "@skein/dashboard/details";
import type { ApiClient } from "../api/client.ts";
import { tryCallRoute } from "../api/typed-call.ts";
import { formatMoves } from "../commands/diagnose/explain.ts";
import {
  applyUpdateFlags,
  buildRollbackQuery,
  fetchScaleRisks,
} from "../commands/service/service.ts";
import { askAboutLosses } from "../commands/shared/accept-losses.ts";
import type { Question } from "../commands/shared/confirm.ts";
import { callRoute } from "../commands/shared/requests.ts";
import { sendRollback } from "../commands/shared/undo-rollback.ts";
import { printChanges } from "../commands/stack/report.ts";
import { describeManagerCount, listDrainWarnings } from "../commands/swarm/node.ts";
import { findLosses } from "../losses/find-losses.ts";
import { fetchRollbackChanges } from "./service-details.ts";

export interface PlannedChange extends Omit<ChangeReport, "digest"> {
  /** Completes "Cannot …". */
  readonly what: string;
  /** The state that the plan is about. */
  readonly basis: unknown;
  /** Returns the warnings. Fails with a version conflict if the basis has changed. */
  apply(): Promise<readonly string[]>;
}

type Params<Name extends keyof DashboardCalls> = DashboardCalls[Name]["params"];

interface ServiceUpdate {
  readonly service: string;
  readonly what: string;
  readonly edit: (found: ApiService) => unknown;
  readonly query?: Readonly<Record<string, string>>;
}

async function planServiceUpdate(api: ApiClient, { service, what, edit, query }: ServiceUpdate) {
  const found = await callRoute(api, "GET /services/{id}", what, { id: service, isExact: true });
  const version = String(found.Version.Index);
  const request = { id: found.ID, query: { version, ...query }, body: edit(found) };
  const route = "POST /skein/v1/services/{id}/update/dry-run";
  const { Warnings, Changed = true } = await callRoute(api, route, what, request);
  const apply = async () =>
    (await callRoute(api, "POST /services/{id}/update", what, request)).Warnings ?? [];
  const basis = [found.ID, found.Spec];
  return { what, basis, lines: [], warnings: Warnings ?? [], apply, found, isChange: Changed };
}

export async function planScale(
  api: ApiClient,
  { service, replicas }: Params<"scale">,
): Promise<PlannedChange> {
  const edit = (found: ApiService) => applyUpdateFlags(found, Object({ replicas }));
  const plan = await planServiceUpdate(api, { service, what: `scale service ${service}`, edit });
  const losses = findLosses({ risks: await fetchScaleRisks(api, service, replicas) });
  const before = String(plan.found.Spec.Mode?.Replicated?.Replicas);
  const changes = [{ path: "Mode.Replicated.Replicas", before, after: String(replicas) }];
  return { ...plan, changes, question: losses.length > 0 ? askAboutLosses(losses) : undefined };
}

export function planRestart(
  api: ApiClient,
  { service, blueGreen }: Params<"renew">,
): Promise<PlannedChange> {
  const edit = (found: ApiService) =>
    applyUpdateFlags(found, { force: true, ...(blueGreen && { updateOrder: "blue-green" }) });
  return planServiceUpdate(api, { service, what: `update service ${service}`, edit });
}

export async function planRollback(
  api: ApiClient,
  { service, version }: Params<"rollback">,
): Promise<PlannedChange> {
  const what = `roll back service ${service}`;
  const send = (more: Readonly<Record<string, string>>) => {
    const query = { ...buildRollbackQuery(version?.toString()), ...more };
    return planServiceUpdate(api, { service, what, edit: ({ Spec }) => Spec, query });
  };
  let question: Question | undefined;
  const plan = await sendRollback(what, send, (asked) => (question = asked));
  const target = plan.isChange && (await fetchRollbackChanges(api, service, version));
  return { ...plan, ...target, question };
}

export async function planStackRollback(
  api: ApiClient,
  { stack: id, revision }: Params<"rollbackStack">,
): Promise<PlannedChange> {
  const what = `roll back stack ${id}`;
  const { Revisions } = await callRoute(api, "GET /skein/v1/stacks/{id}", what, { id });
  const to = String(revision);
  const dryRun = await callRoute(api, STACK_DRY_RUN, what, { id, query: { to } });
  const { Changes, Warnings: warnings, Version: version } = dryRun;
  const lines: string[] = [];
  printChanges({ Changes }, (line) => lines.push(line), String);

  const request = { id, query: { to, ...(version && { version }) } };
  const apply = async () =>
    (await callRoute(api, "POST /skein/v1/stacks/{id}/rollback", what, request)).Warnings;
  return { what, basis: version ?? Revisions.at(-1)?.Number, lines, warnings, apply };
}

const STACK_DRY_RUN = "POST /skein/v1/stacks/{id}/rollback/dry-run";

/** Undefined if the leader cannot compare them with the revision. */
export async function fetchDriftedServices(
  api: ApiClient,
  { stack: id, revision }: Params<"drift">,
): Promise<readonly string[] | undefined> {
  const response = await tryCallRoute(api, STACK_DRY_RUN, { id, query: { to: String(revision) } });
  return response.ok ? response.value.Drifted : undefined;
}

export async function planRebalance(
  api: ApiClient,
  { service }: Params<"spread">,
): Promise<PlannedChange> {
  const what = "rebalance";
  const send = (more = {}) =>
    callRoute(api, "POST /skein/v1/rebalance", what, {
      query: { ...(service && { service }), ...more },
    });
  const planned = await send();
  const apply = () => send({ apply: "true" }).then(() => []);
  return { what, basis: planned.moves, lines: formatMoves(planned), warnings: [], apply };
}

export async function planNodeUpdate(
  api: ApiClient,
  id: string,
  fields: { readonly Availability?: string; readonly Role?: string },
): Promise<PlannedChange> {
  const found = await callRoute(api, "GET /nodes/{id}", `inspect node ${id}`, { id });
  const what = `update node ${found.Description.Hostname}`;
  const version = String(found.Version.Index);
  const request = { id, query: { version }, body: { ...found.Spec, ...fields } };
  const route = "POST /skein/v1/nodes/{id}/update/dry-run";
  const { Warnings } = (await callRoute(api, route, what, request)) ?? {};

  const describeEffects = async (): Promise<readonly string[]> => {
    if (fields.Role !== undefined) return describeManagerCount(api, id, fields.Role);
    return fields.Availability === "drain" ? listDrainWarnings(api, id) : [];
  };
  const apply = async () => {
    const written = await callRoute(api, "POST /nodes/{id}/update", what, request);
    return [...(written?.Warnings ?? []), ...(await describeEffects())];
  };
  const warnings = [...(Warnings ?? []), ...(await describeEffects())];
  return { what, basis: found.Spec, lines: [], warnings, apply };
}
