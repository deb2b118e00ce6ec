/** The user that a task runs as, and its privileges. */

import type { TaskPrivileges } from "@skein/common/model/privileges";
import { deriveServiceUid, deriveVolumeGid } from "@skein/common/model/service-user";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { RunSpec } from "../engine/engine.ts";
import type { TaskDefaults } from "./task-defaults.ts";

const LOW_PORT = "CAP_NET_BIND_SERVICE";
/** The lowest port that an unprivileged user may listen on. */
const FREE_PORT = 1024;

export type TaskUserSettings = Pick<RunSpec, "user" | "ownUser" | "home" | "rights">;

export function resolveTaskIdentity(
  assignment: Assignment,
  defaults: TaskDefaults,
): TaskUserSettings {
  const { user, rights, mounts = [] } = assignment.spec.process;
  const { users, homes } = defaults;
  if (user !== undefined || users === undefined) {
    return { ...(user === undefined ? {} : { user }), ...(rights === undefined ? {} : { rights }) };
  }
  const uid = deriveServiceUid(assignment, users);
  const volumes = mounts.filter(({ kind, source }) => kind === "volume" && source !== "");
  const groups = volumes.map(({ source }) => String(deriveVolumeGid(source, users)));
  const isLow = assignment.ports.some(({ targetPort }) => targetPort < FREE_PORT);
  // A port below 1024 needs a capability, unless the task has its own network namespace.
  const more = isLow && !hasOwnNetwork(defaults) && !isDropped(rights) ? [LOW_PORT] : [];
  const extra = { ...listed("groups", rights, groups), ...listed("add", rights, more) };
  const isSet = rights !== undefined || Object.keys(extra).length > 0;
  const privileges = isSet ? { rights: { ...rights, ...extra } } : {};
  const home = homes === undefined ? {} : { home: `${homes}/${assignment.taskId}` };
  return { user: `${uid}:${uid}`, ownUser: true, ...home, ...privileges };
}

function listed(
  key: "groups" | "add",
  rights: TaskPrivileges | undefined,
  more: readonly string[],
) {
  return more.length === 0 ? {} : { [key]: [...(rights?.[key] ?? []), ...more] };
}

/** True if the task has its own network namespace. */
export function hasOwnNetwork({ plane = "loopback" }: TaskDefaults): boolean {
  return plane !== "loopback";
}

function isDropped({ add = [], drop = [] }: TaskPrivileges = {}): boolean {
  return add.includes("ALL") || drop.includes("ALL") || drop.includes(LOW_PORT);
}
