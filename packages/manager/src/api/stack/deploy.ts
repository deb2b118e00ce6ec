/**
 * Compares a Compose file with the cluster. Returns the one command that makes the cluster match
 * the file, and a list of the changes that it will make.
 *
 * Invariants:
 *   K1. Deploying is idempotent: a file deployed twice restarts nothing but what has failed.
 *   K2. Only objects with the stack's label are changed or removed.
 *   K3. A revision never holds the value of a secret, because revisions are shown to users.
 *   K5. A protection that was added outside the file stays, unless the request replaces labels.
 */

import { apiError, badRequest, type Checked } from "@skein/common/api/api-error";
import type { ServiceRisk } from "@skein/common/api/skein-responses";
import { stackId } from "@skein/common/ids";
import {
  findLastFailure,
  formatRollbackNote,
  type Stack,
  validateStackName,
} from "@skein/common/model/stack";
import { omitUndefined } from "@skein/common/omit-undefined";
import { ok } from "@skein/common/result";
import { isSameRevisionTree } from "@skein/compose/source-record";
import { type ComposeStack, readComposeStack } from "@skein/compose/stack";
import { type ComposeDiagnostic, isMap, type YamlTree } from "@skein/compose/tree";
import { findRestorable } from "../../leader/deployments/history.ts";
import type { CommandOf } from "../../store/command.ts";
import { pinComposeImages } from "../find-image.ts";
import { getStackFileStore } from "./file-store.ts";
import { resolveFileLabels } from "./plan-file-labels.ts";
import { planStackFiles } from "./plan-files.ts";
import { withKeptImage } from "./plan-images.ts";
import { planStackNetworks, planUnusedNetworks } from "./plan-networks.ts";
import { listRollbackTriggers, planBaseline, planDeploymentChanges } from "./plan-outcome.ts";
import { planStackPaths, type VolumeFill } from "./plan-paths.ts";
import { planStackServices } from "./plan-services.ts";
import { checkNotOvertaken, checkStackVersion } from "./precedence.ts";
import { describeJoin, findStackRollback } from "./repeats.ts";
import type { StackChange, StackContext, StackRequest, StackStep } from "./types.ts";
import { belongsToStack, findStack } from "./types.ts";

export interface StackDeployment {
  /** Undefined if the cluster already matches the file. */
  readonly command: CommandOf<"write-stack"> | undefined;
  readonly changes: readonly StackChange[];
  readonly ignored: readonly ComposeDiagnostic[];
  readonly warnings: readonly string[];
  readonly risks: readonly ServiceRisk[];
  /** Published ports that must be free. */
  readonly newPorts: readonly number[];
  /** The command may be proposed only if there is none. */
  readonly fills: readonly VolumeFill[];
}

export function planStackDeployment(
  request: StackRequest,
  context: StackContext,
): Checked<StackDeployment> {
  const current = checkStackVersion(request, context.view);
  if (!current.ok) return current;
  const read = readStack(request);
  if (!read.ok) return read;
  const stack = read.value;
  const networks = planStackNetworks(stack.networks, request, context);
  if (!networks.ok) return networks;
  const files = planStackFiles(stack.files, request, context);
  if (!files.ok) return files;
  const names = { network: networks.value.names, file: files.value.names };
  const wanted = resolveFileLabels(context.view, request.name, stack, names.file);
  const pinned = wanted.services.map((service) => withKeptImage(context.view, request, service));
  const services = planStackServices(pinned, { request, context, names });
  if (!services.ok) return services;
  const paths = planStackPaths(request, context.view, services.value);
  if (!paths.ok) return paths;
  const unused = planUnusedNetworks(request, context, networks.value, services.value.unchanged);
  const parts = [networks.value.before, files.value.before, services.value, unused];
  const steps = parts.flatMap((part) => part.steps);
  const changes = parts.flatMap((part) => part.changes);
  const { newPorts, risks } = services.value;
  const warnings = [...wanted.warnings, ...services.value.warnings, ...paths.value.warnings];
  warnings.push(...warnOfFailedRevision(request));
  if (request.only ?? request.kept) warnings.push(...describeEarlierRollback(request, steps));
  const revision = {
    note: request.note,
    compose: JSON.stringify(
      pinComposeImages(context.view, withoutSecrets(request.compose), pinned),
    ),
    files: files.value.rows,
    ...omitUndefined({ started: request.started, rolledBackTo: request.revision?.number }),
  };
  const found = { ignored: stack.ignored, warnings, risks, newPorts, fills: paths.value.fills };
  // A revision would claim that the kept services had gone back.
  if (request.isRepeated || (request.kept?.length && steps.length === 0))
    return ok({ ...found, command: undefined, changes });

  const triggers = listRollbackTriggers(context.view, request, stack.services);
  const changed = planDeploymentChanges(context.view, request, services.value, triggers);
  const baseline = planBaseline(context.view, request, stack.services, changed.changes);
  const input = { request, context, steps, revision, supervision: { ...changed, ...baseline } };
  // Unused configs and secrets are removed only along with a real change. Otherwise the removal
  // would add a revision, which pushes an older revision out of the history.
  if (buildCommand(input) === undefined) {
    const all = [...warnings, ...describeRunningDeployment(request, context)];
    return ok({ ...found, warnings: all, command: undefined, changes });
  }

  const order = checkNotOvertaken(request, context);
  if (!order.ok) return order;
  const pruned = files.value.after;
  const command = buildCommand({ ...input, steps: [...steps, ...pruned.steps] });
  return ok({ ...found, command, changes: [...changes, ...pruned.changes] });
}

function readStack({ name, compose }: StackRequest): Checked<ComposeStack> {
  const what = `Cannot deploy stack ${name}`;
  const invalid = validateStackName(name);
  if (invalid !== undefined) return badRequest(`${what}: ${invalid}`);

  const read = readComposeStack(compose);
  if (read.ok) return read;
  const lines = read.error.map(({ path, reason }) => `\n  ${path}: ${reason}`);
  return badRequest(`${what}: the file has invalid or unsupported settings:${lines.join("")}`);
}

function warnOfFailedRevision({ revision }: StackRequest): readonly string[] {
  if (revision?.outcome !== "failed") return [];
  return [`warning: revision ${revision.number} failed when it was deployed`];
}

function describeRunningDeployment(request: StackRequest, { view }: StackContext): string[] {
  const { number, outcome } = findStack(view, request.name)?.revisions.at(-1) ?? {};
  const isJoined = outcome === "deploying";
  return isJoined ? [`revision ${number} is still being deployed, and this command joins it`] : [];
}

function describeEarlierRollback(
  { name, revision, kept = [], isRepeated }: StackRequest,
  steps: readonly StackStep[],
): readonly string[] {
  if (isRepeated) return [describeJoin(`stack ${name}`)];
  if (kept.length > 0) {
    return [
      `the new version of ${kept.join(", ")} stays, because the old one may no longer work. ` +
        `To go back anyway, run: skein stack rollback --to ${revision?.number} ${name}`,
    ];
  }
  const back = `the stack is already back at revision ${revision?.number}; --to goes back further`;
  return steps.length === 0 ? [back] : [];
}

/**
 * Without `to`, a rollback leaves what an automatic one has kept. Right after that one, it takes
 * only the blocked services, and during a manual one it changes nothing.
 */
export function buildRollbackRequest(stack: Stack, to?: string): Checked<StackRequest> {
  const { name, revisions } = stack;
  const isRepeated = to === undefined && findStackRollback(stack) === "running";
  const restorable = to === undefined && !isRepeated ? findRestorable(stack) : undefined;
  const named = revisions.find(({ number }) => number === Number(to));
  const revision = isRepeated ? revisions.at(-1) : (restorable ?? named);
  if (revision === undefined) {
    const available = revisions.map(({ number }) => number).join(", ");
    const none = `there is no previous revision${revisions.length > 1 ? " that worked" : ""}`;
    const reason = to === undefined ? none : `no revision ${to}`;
    return badRequest(
      `Cannot roll back stack ${name}: ${reason} (available revisions: ${available})`,
    );
  }

  const undo = to === undefined ? findLastFailure(revisions)?.undo : undefined;
  const blocked = undo?.filter(({ action, isKept }) => action === "stayed" && !isKept);
  const { kept = [] } = restorable ?? {};
  return ok({
    name,
    // The cast is safe: the stored text came from `JSON.stringify` of a tree.
    compose: JSON.parse(revision.compose) as YamlTree,
    contents: undefined,
    revision,
    note: formatRollbackNote(`rolled back to ${revision.number}`, kept),
    ...(blocked && { only: blocked.map(({ service }) => service) }),
    ...(kept.length > 0 && { kept }),
    ...(isRepeated && { isRepeated, only: [] }),
  });
}

/** Redacts the secret values that are written inline in the file (K3). */
function withoutSecrets(compose: YamlTree): YamlTree {
  const secrets = isMap(compose) ? compose["secrets"] : undefined;
  if (!isMap(compose) || !isMap(secrets)) return compose;
  const shown = Object.entries(secrets).map(([key, secret]) => {
    const has = isMap(secret) && secret["content"] !== undefined;
    return [key, has ? { ...secret, content: "(kept secret)" } : secret] as const;
  });
  return { ...compose, secrets: Object.fromEntries(shown) };
}

interface CommandInput {
  readonly request: StackRequest;
  readonly context: StackContext;
  readonly steps: readonly StackStep[];
  readonly revision: NonNullable<CommandOf<"write-stack">["revision"]>;
  readonly supervision: Pick<CommandOf<"write-stack">, "changes" | "baseline">;
}

function buildCommand({
  request,
  context,
  steps,
  revision,
  supervision,
}: CommandInput): CommandOf<"write-stack"> | undefined {
  const found = findStack(context.view, request.name);
  const last = found?.revisions.at(-1);
  const hasFailed = findLastFailure(found?.revisions ?? []) !== undefined;
  const isSameFile = (): boolean =>
    last !== undefined &&
    isSameRevisionTree(JSON.parse(last.compose), JSON.parse(revision.compose));
  if (steps.length === 0 && !hasFailed && isSameFile()) return undefined;
  return {
    kind: "write-stack",
    stackId: found?.id ?? stackId(context.newId()),
    name: request.name,
    version: found?.version ?? 0,
    revision,
    steps,
    ...supervision,
  };
}

/**
 * Removes every object with the stack's label, in one log entry. A stack that was deployed object
 * by object, as Docker's CLI does, has no row in the store: only labels on its objects.
 */
export function planStackRemoval(
  name: string,
  context: StackContext,
): Checked<{
  readonly command: CommandOf<"write-stack">;
  readonly changes: readonly StackChange[];
}> {
  const { view } = context;
  const found = findStack(view, name);
  const services = view.services.list().filter((service) => {
    return service.removed !== true && belongsToStack(name, service.spec.labels);
  });
  const networks = view.networks.list().filter((network) => {
    return network.removedAt === undefined && belongsToStack(name, network.spec.labels);
  });
  const files = (["configs", "secrets"] as const).flatMap((kind) => {
    const store = getStackFileStore(kind, context);
    const own = store.list().filter(({ labels }) => belongsToStack(name, labels));
    return own.map((file) => ({ ...file, shelf: store }));
  });
  if (found === undefined && services.length + networks.length + files.length === 0) {
    return apiError(404, "stack-not-found", `stack ${name} not found`);
  }
  const removed = (kind: StackChange["kind"], object: string) =>
    ({ kind, name: object, action: "remove" }) as const;
  return ok({
    command: {
      kind: "write-stack",
      stackId: found?.id ?? stackId(context.newId()),
      name,
      version: found?.version ?? 0,
      ...(found === undefined ? { isLabelOnly: true } : {}),
      steps: [
        ...services.map(({ id }): StackStep => ({ kind: "remove-service", serviceId: id })),
        ...networks.map(({ id }): StackStep => ({ kind: "remove-network", networkId: id })),
        ...files.map(({ id, shelf: store }) => store.remove(id)),
      ],
    },
    changes: [
      ...services.map(({ spec }) => removed("service", spec.name)),
      ...networks.map(({ spec }) => removed("network", spec.name)),
      ...files.map((file) => removed(file.shelf.noun, file.name)),
    ],
  });
}
