/** The reasons why only a user may roll a service back. */
import { configId, secretId } from "@skein/common/ids";
import { findLabelRow } from "@skein/common/model/labels/read";
import { splitLabelList } from "@skein/common/model/labels/values";
import { isLastingAndWritable } from "@skein/common/model/mount";
import { isSuccessorPort } from "@skein/common/model/port-address";
import type { ServiceSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { listEndedProtections } from "../protections.ts";
import { findPredecessor, runsOnce } from "./changes.ts";
import { type DeploymentState, isOnlyHeld, type ServiceProgress } from "./observe.ts";
import { startsRollback } from "./stored.ts";
import { listNewTasks } from "./versions.ts";

/** Each kind has the rule of the same name in rules.ts. */
export interface Obstacle {
  readonly kind: "needed-by-next" | "pauses-on-failure" | "written" | "unsafe";
  readonly reason: string;
}

/** A service that the deployment added is compared with the one that it replaced, if any. */
export function findObstacle(state: DeploymentState, row: ServiceProgress): Obstacle | undefined {
  const { service, change } = row;
  if (isOnlyHeld(row) || runsOnce(service.spec)) return undefined;
  if (row.isNeededByNext) return { kind: "needed-by-next", reason: "the next deployment needs it" };
  if (!startsRollback(change) && service.updateStatus?.state === "paused")
    return { kind: "pauses-on-failure", reason: "its failure_action is pause" };

  const written = findCheck(state, row)?.isUntouched ? undefined : explainWrittenData(state, row);
  if (written) return { kind: "written", reason: written };

  const before = row.before ?? findPredecessor(state.deployment, change)?.before;
  const reason = before && explainUnsafeSpec(state, service.spec, before);
  return reason ? { kind: "unsafe", reason } : undefined;
}

/** The services whose volumes would block their rollback, and that no node has checked. */
export function listUncheckedServices(state: DeploymentState): readonly ServiceProgress[] {
  return state.services.filter(
    (row) =>
      row.isAdvancing && !findCheck(state, row) && findObstacle(state, row)?.kind === "written",
  );
}

function findCheck({ deployment }: DeploymentState, { change }: ServiceProgress) {
  return deployment.observed?.volumes?.find(({ service }) => service === change.name);
}

/** The new version may have converted its files to a format of its own. */
function explainWrittenData({ view }: DeploymentState, row: ServiceProgress): string | undefined {
  const { id, taskIndex, spec } = row.service;
  if (taskIndex < row.change.index || spec.update?.failureAction === "rollback") return undefined;
  const tasks = listNewTasks(row);
  // The history limit may have deleted the task that ran.
  const hasCrashed =
    view.slotsOfService(id).some(({ failures }) => failures > 0) &&
    !tasks.some(({ status }) => status.state === "rejected");

  const mount = tasks
    .filter((task) => hasCrashed || mayHaveStarted(task))
    .flatMap(({ spec }) => spec.process.mounts ?? [])
    .find(isLastingAndWritable);
  return mount && `its new version may have written to ${mount.source}`;
}

function mayHaveStarted({ nodeId, desired, status }: Task): boolean {
  return nodeId !== undefined && desired !== "ready" && status.state !== "rejected";
}

/** `current` is absent for a service that was removed without a successor. */
export function explainUnsafeSpec(
  { view, stack: { revisions }, deployment }: DeploymentState,
  current: ServiceSpec | undefined,
  before: ServiceSpec,
): string | undefined {
  // A secret that the deployment only dropped was not replaced, and may be what it lacks.
  const [old, used] = [listSecrets(before), listSecrets(current)];
  const hasNewSecret = used.some((name) => !old.includes(name));
  const hasNewContents = (name: string): boolean => {
    const row = revisions.flatMap(({ files }) => files).findLast((file) => file.name === name);
    const { files = [] } = revisions.at(-1) ?? {};
    return files.some(
      ({ kind, key, id }) => kind === row?.kind && key === row.key && id !== row.id,
    );
  };
  const secret = old.find((name) => !used.includes(name) && (hasNewSecret || hasNewContents(name)));
  if (secret !== undefined) return `going back would revive the replaced secret ${secret}`;

  // A port that has only moved, to another number or service, was not closed.
  const others = deployment.changes.flatMap(({ spec }) => spec?.ports ?? []);
  const opened = before.ports.find((port) => {
    const moved = others.filter(({ publishedPort }) => publishedPort === port.publishedPort);
    const open = [...(current?.ports ?? []), ...moved].filter(({ hostAddress }) => !hostAddress);
    return !port.hostAddress && !open.some((other) => isSuccessorPort(port, other));
  });
  if (opened) return `going back would open port ${opened.publishedPort || opened.targetPort}`;

  const [ended] = listEndedProtections(current, before);
  if (ended !== undefined) return `if it goes back, ${ended}`;

  const lost = before.task.process.files?.find(
    ({ id }) => !view.secrets.get(secretId(id)) && !view.configs.get(configId(id)),
  );
  return lost && `${lost.kind} ${lost.name} no longer exists`;
}

function listSecrets(spec: ServiceSpec | undefined): readonly string[] {
  const { files = [] } = spec?.task.process ?? {};
  const named = Object.entries(spec?.labels ?? {}).flatMap(([label, text]) =>
    findLabelRow(label)?.secrets ? splitLabelList(text) : [],
  );
  return [...files.filter(({ kind }) => kind === "secret").map(({ name }) => name), ...named];
}
