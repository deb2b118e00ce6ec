/** The reasons why a service must not go back to its earlier spec without a user's decision. */
import { configId, secretId } from "@skein/common/ids";
import { findLabelRow } from "@skein/common/model/labels/read";
import { splitLabelList } from "@skein/common/model/labels/values";
import { isLastingAndWritable } from "@skein/common/model/mount";
import { isSuccessorPort } from "@skein/common/model/port-address";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import type { Stack } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import type { ClusterView } from "../../store/view.ts";
import { findSpecBefore, isReplacedBy, runsOnce } from "./changes.ts";
import type { DeploymentState, ServiceProgress } from "./observe.ts";
import { listEndedProtections } from "./protections.ts";

export interface Obstacle {
  readonly reason: string;
  readonly hasWritten?: true;
  /** Its version is someone else's, so its update is not paused either. */
  readonly isLeft?: true;
}

/** A service that the deployment added is compared with the one that it replaced, if any. */
export function findObstacle(state: DeploymentState, row: ServiceProgress): Obstacle | undefined {
  const { view, stack, deployment } = state;
  const { service, change } = row;
  if (row.staysBecause !== undefined) return { reason: row.staysBecause, isLeft: true };
  if (row.isHeld && !change.isInherited) return undefined;
  if (!change.returns && service.updateStatus?.state === "paused") {
    return { reason: "its failure_action is pause" };
  }

  const check = deployment.observed?.volumes?.find((other) => other.service === change.name);
  const written = check?.isUntouched ? undefined : explainWrittenData(view, service, change.index);
  if (written !== undefined) return { reason: written, hasWritten: true };

  const before =
    findSpecBefore(service, change) ??
    deployment.changes.find((other) => isReplacedBy(other, change))?.before;
  const reason = before && explainUnsafeSpec(view, stack, service.spec, before);
  return reason === undefined ? undefined : { reason };
}

/** The services whose volumes would keep them from going back, and that no node has checked. */
export function listUncheckedServices(state: DeploymentState): readonly ServiceProgress[] {
  const { volumes = [] } = state.deployment.observed ?? {};
  return state.services.filter(
    (row) =>
      row.isAdvancing &&
      !runsOnce(row.service.spec) &&
      !volumes.some(({ service }) => service === row.change.name) &&
      findObstacle(state, row)?.hasWritten,
  );
}

/** A version from after `index` may have converted its files to a format of its own. */
function explainWrittenData(
  view: ClusterView,
  { id, taskIndex, spec }: Service,
  index: number,
): string | undefined {
  if (taskIndex < index || spec.update?.failureAction === "rollback") return undefined;
  const tasks = view.tasksOfService(id).filter((task) => task.taskIndex >= index);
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
  view: ClusterView,
  { revisions, release }: Stack,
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
  const others = (release?.changes ?? []).flatMap(({ spec }) => spec?.ports ?? []);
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
