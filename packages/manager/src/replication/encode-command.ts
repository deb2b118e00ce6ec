/**
 * Encodes a command as a log entry. The entry carries the cluster's agreed command version, not
 * this binary's, so that every manager applies it in the same way. Every proposal passes through
 * here, so no entry that managers cannot decode reaches the log.
 */
import type { RequestId } from "@skein/common/ids";
import { FEATURES } from "@skein/common/model/features";
import { listLabelFeatures } from "@skein/common/model/labels/read";
import { fail, ok, type Result } from "@skein/common/result";
import { RAFT_ENTRY_BYTES_MAX } from "@skein/raft/limits";
import type { Command, CommandError } from "../store/command.ts";
import {
  COMMAND_VERSION,
  listWrittenSpecs,
  requiredCommandVersion,
} from "../store/command-version.ts";
import { encodeCheckedEnvelope } from "../store/envelope.ts";
import { changeTooLarge, invalidCommand, managerTooOld } from "../store/errors.ts";
import type { ClusterView } from "../store/view.ts";
import type { ReplicationError } from "./errors.ts";

export interface CommandMetadata {
  readonly time: number;
  readonly wall: number;
  readonly request: RequestId | undefined;
}

export function encodeCommand(
  view: ClusterView,
  command: Command,
  { time, wall, request }: CommandMetadata,
): Result<Uint8Array, ReplicationError> {
  const tooNew = findVersionError(view, command);
  if (tooNew !== undefined) return fail(tooNew);

  const version = getClusterVersion(view);
  const encoded = encodeCheckedEnvelope(
    request === undefined
      ? { version, time, wall, command }
      : { version, time, wall, command, request },
  );
  if (!encoded.ok) return fail(invalidCommand(command.kind, encoded.error.reason).error);
  const data = encoded.value;
  if (data.length <= RAFT_ENTRY_BYTES_MAX) return ok(data);
  return fail(changeTooLarge(data.length, RAFT_ENTRY_BYTES_MAX).error);
}

/** The first managers of a cluster run one build, so it has every feature from its first entry. */
function getClusterVersion({ cluster }: ClusterView): number {
  return cluster?.clusterVersion ?? COMMAND_VERSION;
}

/**
 * The one gate for features that a manager of the previous release lacks. Labels count only here:
 * `apply` stores a label that it does not know like any other.
 */
export function findVersionError(view: ClusterView, command: Command): CommandError | undefined {
  const labels = listWrittenSpecs(command).flatMap(({ labels, task }) => [
    ...listLabelFeatures(labels, "service"),
    ...listLabelFeatures(task.process.labels, "container"),
  ]);
  if (command.kind === "set-trust") labels.push(...listLabelFeatures(command.labels, "cluster"));

  const version = getClusterVersion(view);
  const label = labels.find(({ feature }) => FEATURES[feature] > version);
  if (label !== undefined) return managerTooOld(`set the label ${label.name}`).error;
  if (requiredCommandVersion(command) > version) return managerTooOld("make this change").error;
  return undefined;
}
