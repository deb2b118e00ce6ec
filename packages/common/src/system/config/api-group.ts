/** `--api-group GROUP` lets the members of a group use the API's socket. */
import { spawnSync } from "node:child_process";
import { fail, ok, type Result } from "../../result.ts";

export const API_GROUP_OPTION = "--api-group";
/** A lookup may ask a directory server. */
const LOOKUP_MS = 5000;

let found: Result<number | undefined, string> | undefined;

/** The group's id, or undefined if this process lacks the option. */
export function findApiGroup(): Result<number | undefined, string> {
  const at = process.argv.indexOf(API_GROUP_OPTION);
  found ??= at < 0 ? ok(undefined) : resolveGroup(process.argv[at + 1] ?? "");
  return found;
}

/** Undefined also for an unusable group, so that the socket stays private. */
export function getApiGroupId(): number | undefined {
  const group = findApiGroup();
  return group.ok ? group.value : undefined;
}

function resolveGroup(name: string): Result<number, string> {
  const id = /^\d{1,9}$/.test(name) ? name : lookUpGroup(name);
  if (id === undefined) {
    return fail(`${API_GROUP_OPTION} ${name}: group not found\nRun: groupadd --system ${name}`);
  }
  if (process.getuid?.() === 0 || process.getgroups?.().includes(Number(id))) return ok(Number(id));
  return fail(`${API_GROUP_OPTION} ${name}: the node's user is not in this group`);
}

function lookUpGroup(name: string): string | undefined {
  const options = { encoding: "utf8", timeout: LOOKUP_MS } as const;
  const { status, stdout } = spawnSync("getent", ["group", name], options);
  return status === 0 ? /^[^:]*:[^:]*:(\d+):/.exec(stdout)?.[1] : undefined;
}
