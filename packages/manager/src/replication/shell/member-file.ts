/**
 * Stores a manager's Raft identity in two files. `member.json` holds the Raft id. It lies next to
 * `manager/`, so that a lost log is detected. `incarnation` identifies the log. It lies in the
 * log's directory, so that it is lost together with the log.
 *
 * A member that lost its log has forgotten its votes and acknowledgements, so it never returns
 * under its old id. The remains of the log are moved aside, and a new id joins as a learner.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { type RaftId, raftId } from "@skein/common/ids";
import type { Random } from "@skein/common/io/random";
import type { NodeConfig } from "@skein/common/model/node-config";
import { decodeWith, id } from "@skein/common/schema";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import type { RaftConfiguration } from "@skein/raft/protocol";
import * as v from "valibot";

const memberSchema = v.object({ schema: v.literal(1), raftId: id<RaftId>(), begun: v.boolean() });

export interface RaftMemberFile {
  readonly raftId: RaftId;
  /** The initial configuration of an empty log. If absent, starting without a log is rejected. */
  readonly bootstrap?: RaftConfiguration;
  /** Managers to announce to. Empty if the cluster never had another manager. */
  readonly others: readonly string[];
  /** True if an existing log was lost and a new Raft id replaced the old id. */
  readonly replaced: boolean;
}

const EMPTY_CONFIGURATION: RaftConfiguration = { voters: [], learners: [], addresses: {} };

export function loadRaftMember(
  stateDir: string,
  config: NodeConfig,
  random: Random,
): RaftMemberFile {
  const known = readMember(stateDir);
  const own = `${config.address}:${config.managerPort}`;
  const others = config.managers.filter((address) => address !== own);
  const logExists = hasLog(stateDir);
  if (known?.begun === true && !logExists && others.length > 0) {
    return replaceRaftMember(stateDir, config, random);
  }
  const isFirst = known === undefined || !known.begun;
  const id = known?.raftId ?? config.raftId ?? raftId(random.id());
  writeMember(stateDir, { raftId: id, begun: !isFirst });
  const base = { raftId: id, others, replaced: false };
  if (logExists || !isFirst) return base;
  return { ...base, bootstrap: buildBootstrapConfiguration(config, id) };
}

/** Records that the log was opened. From now on, a missing log counts as lost. */
export function markMemberStarted(stateDir: string, id: RaftId): void {
  writeMember(stateDir, { raftId: id, begun: true });
}

/** Replaces an unusable Raft id with a new id, and moves the remains of the log aside. */
export function replaceRaftMember(
  stateDir: string,
  config: NodeConfig,
  random: Random,
): RaftMemberFile {
  const log = raftLogDirectory(stateDir);
  if (existsSync(log)) renameSync(log, freeName(`${log}.lost`));
  const id = raftId(random.id());
  writeMember(stateDir, { raftId: id, begun: false });
  const own = `${config.address}:${config.managerPort}`;
  const others = config.managers.filter((address) => address !== own);
  return { raftId: id, bootstrap: EMPTY_CONFIGURATION, others, replaced: true };
}

/** Reads the log's incarnation, or creates it when the log is first opened. */
export function loadLogIncarnation(stateDir: string, random: Random): string {
  const path = join(raftLogDirectory(stateDir), "incarnation");
  try {
    const found = readFileSync(path, "utf8").trim();
    if (/^[\w.:-]{1,64}$/.test(found)) return found;
  } catch {
    // The log is new, or was written by a version without incarnations.
  }
  const created = random.id();
  writeFile(path, created);
  return created;
}

export function raftLogDirectory(stateDir: string): string {
  return join(stateDir, "manager", "raft");
}

function buildBootstrapConfiguration(config: NodeConfig, self: RaftId): RaftConfiguration {
  const members = config.bootstrap ?? [];
  if (!members.some((member) => member.raftId === self)) return EMPTY_CONFIGURATION;
  const addresses = Object.fromEntries(
    members.map((member) => [member.raftId, { nodeId: member.nodeId, address: member.address }]),
  );
  return { voters: members.map((member) => member.raftId).sort(), learners: [], addresses };
}

function hasLog(stateDir: string): boolean {
  const log = raftLogDirectory(stateDir);
  return existsSync(log) && readdirSync(log).some((name) => name.endsWith(".wal"));
}

function readMember(stateDir: string) {
  let content: unknown;
  try {
    content = JSON.parse(readFileSync(memberPath(stateDir), "utf8"));
  } catch {
    return undefined;
  }
  const member = decodeWith(memberSchema, content);
  return member.ok ? member.value : undefined;
}

function writeMember(stateDir: string, member: { raftId: RaftId; begun: boolean }): void {
  // A start on a full disk must not need a write.
  const known = readMember(stateDir);
  if (known?.raftId === member.raftId && known.begun === member.begun) return;
  writeFile(memberPath(stateDir), `${JSON.stringify({ schema: 1, ...member })}\n`);
}

function memberPath(stateDir: string): string {
  return join(stateDir, "member.json");
}

function freeName(path: string): string {
  for (let number = 1; ; number += 1) {
    if (!existsSync(`${path}-${number}`)) return `${path}-${number}`;
  }
}

function writeFile(path: string, content: string): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  replaceFile(path, content);
}
