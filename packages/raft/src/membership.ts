/**
 * The configurations in a log (thesis 4.1). A configuration takes effect as soon as its entry is
 * appended, committed or not. So the effective configuration depends only on the log, and rolls
 * back when the log is truncated.
 *
 *   M1. The effective configuration is the last in the log. The committed configuration is the last
 *       at or below the commit index.
 *   M2. The history begins with the configuration at the snapshot's index.
 */
import { must } from "@skein/common/assert";
import type { LogIndex } from "@skein/common/ids";
import type { Result } from "@skein/common/result";
import type { DecodeError } from "@skein/common/schema";
import { decode } from "@skein/common/wire/codec";
import type { RaftConfiguration, RaftEntry, SnapshotMeta } from "./protocol.ts";
import { raftConfigurationSchema } from "./protocol.ts";

export interface ConfigurationAt {
  readonly index: LogIndex;
  readonly configuration: RaftConfiguration;
}

/** The log's configurations in ascending index order. Never empty. */
export type ConfigurationHistory = readonly ConfigurationAt[];

export function createConfigurationHistory(snapshot: SnapshotMeta): ConfigurationHistory {
  return [{ index: snapshot.index, configuration: snapshot.configuration }];
}

export function decodeConfiguration(entry: RaftEntry): Result<RaftConfiguration, DecodeError> {
  return decode(raftConfigurationSchema, entry.data);
}

/** The history after appending `entries`. Their configurations must already be validated. */
export function extendConfigurationHistory(
  history: ConfigurationHistory,
  entries: readonly RaftEntry[],
): ConfigurationHistory {
  const added: ConfigurationAt[] = [];
  for (const entry of entries) {
    if (entry.kind !== "config") continue;
    const decoded = decodeConfiguration(entry);
    const configuration = must(decoded.ok ? decoded.value : undefined, `config ${entry.index}`);
    added.push({ index: entry.index, configuration });
  }
  return added.length === 0 ? history : [...history, ...added];
}

/** The history after the log was truncated at `from` (M1: the rollback). */
export function rollBackConfigurationHistory(
  history: ConfigurationHistory,
  from: LogIndex,
): ConfigurationHistory {
  return history.filter((at) => at.index < from);
}

/** The history after the log was compacted up to `snapshot` (M2). */
export function compactConfigurationHistory(
  history: ConfigurationHistory,
  snapshot: SnapshotMeta,
): ConfigurationHistory {
  return [
    ...createConfigurationHistory(snapshot),
    ...history.filter((at) => at.index > snapshot.index),
  ];
}

/** The log index of the effective configuration, or the snapshot's index if it came from there. */
export function getLatestConfigurationIndex(history: ConfigurationHistory): LogIndex {
  return must(history.at(-1), "configuration").index;
}

export function getLatestConfiguration(history: ConfigurationHistory): RaftConfiguration {
  return must(history.at(-1), "configuration").configuration;
}

/** The configuration in effect at `index`. A snapshot at that index must include it. */
export function configurationAt(history: ConfigurationHistory, index: LogIndex): RaftConfiguration {
  const found = history.findLast((at) => at.index <= index);
  return must(found, "the configuration at an index").configuration;
}
