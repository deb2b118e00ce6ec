/**
 * The keys in which a node gossips its tasks that have a network of their own. `net/<id>` holds the
 * task's run and addresses, from before its start until its end. `nets` counts those keys and is
 * written after them, so a reader can tell an ended task from a key that has not arrived yet.
 */
import { type TaskId, taskId } from "@skein/common/ids";
import { parseAddress } from "@skein/common/ipv4";
import { formatIpv6, parseIpv6 } from "@skein/common/ipv6";
import { decodeJson, shortText, strings } from "@skein/common/schema";
import * as v from "valibot";
import type { TaskRun } from "../dataplane/protocol.ts";
import type { EndpointWrite } from "./endpoints.ts";

const PREFIX = "net/";
const COUNT_KEY = "nets";
const schema = v.tuple([shortText, strings]);

export class NamespacePublisher {
  #values: ReadonlyMap<string, string> | undefined;

  /** Takes all such tasks of this node. */
  publish(runs: readonly TaskRun[]): readonly EndpointWrite[] {
    const before = this.#values;
    const values = new Map(
      runs.map((each) => [`${PREFIX}${each.taskId}`, JSON.stringify([each.run, each.addresses])]),
    );
    this.#values = values;
    const writes = [
      ...[...(before?.keys() ?? [])].filter((key) => !values.has(key)).map((key) => ({ key })),
      ...[...values].flatMap(([key, value]) => (before?.get(key) === value ? [] : { key, value })),
    ];
    if (before !== undefined && writes.length === 0) return [];
    return [...writes, { key: COUNT_KEY, value: String(values.size) }];
  }
}

/** Undefined if the list is incomplete or invalid, or if the node's release gossips none. */
export function decodeTaskRuns(
  values: readonly (readonly [string, string])[],
): ReadonlyMap<TaskId, TaskRun> | undefined {
  const runs = new Map<TaskId, TaskRun>();
  for (const [key, value] of values) {
    if (!key.startsWith(PREFIX)) continue;
    const [run, addresses] = decodeJson(schema, value) ?? [];
    if (run === undefined || addresses?.every(isAddress) !== true) return undefined;
    const id = taskId(key.slice(PREFIX.length));
    runs.set(id, { taskId: id, run, addresses });
  }
  const count = values.find(([key]) => key === COUNT_KEY)?.[1];
  return count === String(runs.size) ? runs : undefined;
}

/** The addresses become part of nftables commands. */
function isAddress(text: string): boolean {
  const ipv6 = parseIpv6(text);
  return ipv6 === undefined ? parseAddress(text) !== undefined : formatIpv6(ipv6) === text;
}
