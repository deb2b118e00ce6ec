/** Waits for a stack's deployment and any automatic rollback, and reports how they ended. */
import type { ApiService } from "@skein/common/api/objects";
import type { DeployedStack, StackResponse } from "@skein/common/api/skein-responses";
import type { SiteResult } from "@skein/common/model/site";
import { type DeploymentFailure, STACK_LABEL } from "@skein/common/model/stack";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { adviseOnReadOnlyPaths, type PathPlan } from "../../stack/project-paths/plan.ts";
import { suggestFix } from "../service/advice.ts";
import { waitForLastOutput } from "../service/last-output.ts";
import { ConvergeError, SupersededError } from "../service/wait.ts";
import { getServiceName, toCommandError } from "../shared/requests.ts";
import { CommandError, printNotice } from "../shared/target.ts";
import { type StackWaitOptions, waitForServices } from "./converge-all.ts";
import {
  describeFailure,
  describeRequests,
  describeSuccess,
  type FailedDeployment,
} from "./deployment-advice.ts";
import { fetchHasHealthCheck } from "./health-check.ts";
import { findRevision, isReplaced, type RolloutsEnd } from "./outcome-watch.ts";
import { type PolledStack, waitForOutcome } from "./wait-outcome.ts";

const GOES_ON = "The cluster goes on without this command. Run: skein status";

export interface DeploymentWait extends Omit<StackWaitOptions, "digests"> {
  readonly api: ApiClient;
  readonly stack: string;
  readonly response: DeployedStack;
  readonly isRollback: boolean;
  readonly file: string;
  readonly paths: PathPlan["paths"];
}

export async function waitForDeployment(wait: DeploymentWait): Promise<void> {
  const { api, stack, response, timeoutMs, startedAt } = wait;
  const { Changes, Revision: revision, SpecDigests: digests } = response;
  // A removal can be held too.
  const names = Changes.filter(({ Kind }) => Kind === "service").map(({ Name }) => Name);
  const deadline = timeoutMs ? startedAt + timeoutMs : Number.POSITIVE_INFINITY;
  const first = await waitForServices(api, names, { ...wait, digests }).catch(toFailure);
  const end = toRolloutsEnd(stack, first ?? undefined);
  const read = await waitForOutcome({ ...wait, revision, deadline }, end);

  // The cluster judges a deployment together with the updates by hand that have joined it.
  const isJoined = end.kind === "changed" && read.ok && followsJoin(read.value, revision);
  const error = isJoined ? undefined : (first ?? undefined);
  const polled = read.ok ? read.value : undefined;
  if (polled && !wait.quiet && hasChanges(wait))
    describeSuperseded(polled.state, revision).forEach(printNotice);

  // A rollback is never rolled back. This one wrote no revision, so the failure is not its own.
  const recorded = polled && findRevision(polled.state, revision)?.Failure;
  if (wait.isRollback && recorded?.undo) return throwIfFailed(wait, error, undefined);

  await throwIfFailed(wait, error, polled);
  if (!read.ok) {
    const { message } = toCommandError(read.error, `watch stack ${stack}`);
    throw new CommandError(`${message}\nThe change was accepted. ${GOES_ON}`);
  }
  if (read.value.patience === "full") {
    const reason = `timed out after ${(timeoutMs ?? 0) / 1000} s, while the site was being checked`;
    throw new CommandError(`Cannot wait for stack ${stack}: ${reason}\n${GOES_ON}`);
  }

  if (isJoined) {
    const kept = names.filter((name) => digests[name] !== null);
    await waitForServices(api, kept, { ...wait, digests: undefined });
  }
  await reportSuccess(wait, read.value);
}

function followsJoin({ state, patience }: PolledStack, number: number): boolean {
  const own = findRevision(state, number);
  if (!own?.Started || isReplaced(state, number)) return false;
  return own.Outcome !== "deploying" || patience === "full";
}

/**
 * `error` is what this command saw while it waited, and `polled` is what the cluster recorded. The
 * first case that fits decides which is reported.
 */
async function throwIfFailed(
  wait: DeploymentWait,
  error: CommandError | undefined,
  polled: PolledStack | undefined,
): Promise<void> {
  const recorded = polled && findRevision(polled.state, wait.response.Revision)?.Failure;
  const seen = error instanceof ConvergeError ? error : undefined;
  if (recorded?.undo) throw await reportFailure(wait, recorded, polled, seen);
  if (seen) throw await reportFailure(wait, toSeenFailure(seen, recorded), polled, seen);
  if (error) throw error;
  if (recorded) throw await reportFailure(wait, recorded, polled, undefined);
}

/** The deployment before this one can fail while this one waits for a migration. */
function describeSuperseded(state: StackResponse, number: number): readonly string[] {
  const { Outcome, Failure } = findRevision(state, number - 1) ?? {};
  if (Outcome !== "superseded" || Failure === undefined) return [];
  return [`Revision ${number - 1} failed meanwhile. ${Failure.service}: ${Failure.reason}`];
}

function toFailure(error: unknown): CommandError {
  if (error instanceof CommandError) return error;
  throw error;
}

function toRolloutsEnd(stack: string, error: CommandError | undefined): RolloutsEnd {
  if (error instanceof ConvergeError) {
    return { kind: "failed", key: error.failed.name.slice(stack.length + 1) };
  }
  if (error instanceof SupersededError) return { kind: "changed", service: error.service };
  return { kind: error === undefined ? "complete" : "stopped" };
}

/** Without an automatic rollback, the cluster may record the failure later, or another one. */
function toSeenFailure({ failed }: ConvergeError, recorded?: DeploymentFailure): DeploymentFailure {
  const taskId = failed.cause?.task?.ID;
  const cause = recorded?.service === failed.name && recorded.cause === "trial" && recorded.cause;
  return {
    service: failed.name,
    reason: failed.failure,
    ...(taskId && { taskId }),
    ...(cause && { cause }),
  };
}

async function reportSuccess(wait: DeploymentWait, { state, wasOpen }: PolledStack): Promise<void> {
  // If this command changed nothing, the result is that of an earlier one.
  if (!(wasOpen || hasChanges(wait))) return;

  const { Site: site, Requests: requests } = findRevision(state, wait.response.Revision) ?? {};
  if (site !== undefined) await reportSite(wait, site);
  const total = describeRequests(requests);
  if (total !== undefined && (requests?.failures || !wait.quiet)) printNotice(total);
}

async function reportSite(wait: DeploymentWait, site: SiteResult): Promise<void> {
  if (site.state === "answers" && wait.quiet) return;

  const changed = site.state === "unseen" ? await fetchChanged(wait) : [];
  const judged = changed
    .filter(({ JobStatus }) => JobStatus === undefined)
    .map(async (service) => ({
      name: getServiceName(service),
      hasHealthCheck: await fetchHasHealthCheck(wait.api, service),
    }));
  printNotice(describeSuccess(site, await Promise.all(judged)));
}

async function reportFailure(
  wait: DeploymentWait,
  failure: DeploymentFailure,
  polled: PolledStack | undefined,
  seen: ConvergeError | undefined,
): Promise<CommandError> {
  const { api, stack, file, paths } = wait;
  const { service: name, taskId, cause, undo } = failure;
  if (cause === "user") {
    return new CommandError(
      `Cannot deploy service ${name}: ${failure.reason}\n` +
        "The other services have their new version. To deploy this one too, deploy again.\n" +
        `To take them back, run: skein stack rollback ${stack}`,
    );
  }

  const own = seen?.failed.name === name ? seen.failed : undefined;
  const known = undo === undefined ? own?.output : undefined;
  const output = known ?? (taskId ? await waitForLastOutput(api, name, taskId) : []);
  const outcome = await readOutcome(wait, failure, polled);

  for (const line of output) printNotice(`  ${line}`);
  const reason =
    cause === "site"
      ? `Cannot deploy stack ${stack}: ${failure.reason}; the likeliest cause is ${name}`
      : `Cannot run service ${name}: ${failure.reason}`;
  const headline = output.length === 0 ? reason : `${reason}; its last output is above`;

  const key = name.slice(stack.length + 1);
  // A deployment can also fail before it has a task, for example on a full disk.
  const subject = taskId || cause ? `${key} or its settings` : "the cause, on the node or";
  const lines = [
    ...describeFailure({ stack, failure, headline, ...outcome }),
    own && suggestFix(own).inFile,
    `Fix ${subject} in ${file}, and run skein stack deploy again.`,
  ].filter(Boolean);
  return new CommandError(`${lines.join("\n")}${adviseOnReadOnlyPaths(paths, key, output)}`);
}

type Outcome = Omit<FailedDeployment, "stack" | "failure" | "headline">;

async function readOutcome(
  wait: DeploymentWait,
  { undo }: DeploymentFailure,
  polled: PolledStack | undefined,
): Promise<Outcome> {
  const { Revision: number } = wait.response;
  const state: StackResponse = polled?.state ?? { Revisions: [] };
  if (isReplaced(state, number)) return { end: "replaced" };

  const { Site: site, Requests: requests } = findRevision(state, number) ?? {};
  const target = state.Revisions.findLast(
    (row) => row.Number < number && !row.Abandoned && !row.Failure,
  )?.Number;
  const end = state.Supervised ? "supervised" : undefined;
  if (undo === undefined) {
    // If this command changed nothing, a rollback would undo an earlier one.
    const undone = hasChanges(wait) ? target : undefined;
    return { site, requests, end, target: undone, changed: await fetchChanged(wait) };
  }
  if (end !== undefined) return { site, requests, end, target };

  // The supervision also ends if the previous version fails.
  const names = undo.filter(({ action }) => action === "returned").map(({ service }) => service);
  const options = { ...wait, digests: undefined };
  const stuck = await waitForServices(wait.api, names, options).catch(toFailure);
  return { site, requests, target, stuck: stuck?.message.split("\n")[0] };
}

function hasChanges({ response }: DeploymentWait): boolean {
  return response.Changes.some(({ Action }) => Action !== "keep");
}

/** Includes the services whose change an earlier deployment left held. */
async function fetchChanged(wait: DeploymentWait): Promise<readonly ApiService[]> {
  const { api, stack, response } = wait;
  const filters = JSON.stringify({ label: [`${STACK_LABEL}=${stack}`] });
  const services = await tryCallRoute(api, "GET /services", { query: { filters, status: "1" } });

  const rows = response.Changes.filter(
    ({ Kind, Action }) => Kind === "service" && Action !== "keep",
  );
  const names = new Set(rows.map(({ Name }) => Name));
  return (services.ok ? services.value : []).filter(
    (service) => service.HeldChange !== undefined || names.has(getServiceName(service)),
  );
}
