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
import type { Command } from "../store/command.ts";
import {
  COMMAND_VERSION,
  listWrittenSpecs,
  requiredCommandVersion,
  stripNewerFields,
} from "../store/command-version.ts";
import { encodeCheckedEnvelope } from "../store/envelope.ts";
import { changeTooLarge, invalidCommand, unsupportedCommandVersion } from "../store/errors.ts";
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
  // The first managers of a cluster run one build, so it has every feature from its first entry.
  const version = view.cluster?.clusterVersion ?? COMMAND_VERSION;
  const needed = versionToPropose(command);
  if (needed > version) return fail(unsupportedCommandVersion(needed, version).error);
  const known = stripNewerFields(command, version);
  const encoded = encodeCheckedEnvelope(
    request === undefined
      ? { version, time, wall, command: known }
      : { version, time, wall, command: known, request },
  );
  if (!encoded.ok) return fail(invalidCommand(command.kind, encoded.error.reason).error);
  const data = encoded.value;
  if (data.length <= RAFT_ENTRY_BYTES_MAX) return ok(data);
  return fail(changeTooLarge(data.length, RAFT_ENTRY_BYTES_MAX).error);
}

/**
 * The cluster version that a leader needs to propose a command. `apply` must not use this function:
 * an earlier release stores a singleton's label like any other label, and all replicas must behave
 * the same.
 */
export function versionToPropose(command: Command): number {
  const needed = listWrittenSpecs(command).flatMap(({ name, labels }) => [
    name.includes(".") ? FEATURES.dottedNames : 0,
    ...listLabelFeatures(labels, "service").map(({ feature }) => FEATURES[feature]),
  ]);
  return Math.max(requiredCommandVersion(command), ...needed);
}
