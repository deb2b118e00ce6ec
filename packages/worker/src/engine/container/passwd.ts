/** Resolves "name", "uid", "name:group" or "uid:gid" against an image's passwd and group files. */
import { fail, ok, type Result } from "@skein/common/result";

/** Bytes of a container's /etc/passwd or /etc/group that are read to find a user. */
export const PASSWD_FILE_BYTES_MAX = 1024 * 1024;

export interface ContainerUser {
  readonly uid: number;
  readonly gid: number;
  /** Supplementary groups. */
  readonly groups: readonly number[];
  readonly home: string;
}

export interface PasswdFiles {
  /** The contents of /etc/passwd and /etc/group. Empty if the file is missing. */
  readonly passwd: string;
  readonly group: string;
}

/** `added` names the groups of `--group-add`. */
export function findContainerUser(
  wanted: string,
  files: PasswdFiles,
  added: readonly string[] = [],
): Result<ContainerUser, string> {
  const user = findAccount(wanted, files);
  if (!user.ok) return user;
  const groups = new Set(user.value.groups);
  for (const name of added) {
    const found = findAccount(`0:${name}`, files);
    if (!found.ok) return found;
    groups.add(found.value.gid);
  }
  return ok({ ...user.value, groups: [...groups] });
}

function findAccount(wanted: string, files: PasswdFiles): Result<ContainerUser, string> {
  const [named = "", group = ""] = wanted.split(":");
  const name = named === "" ? "0" : named;
  const rows = parseRows(files.passwd);
  const row = rows.find(([known, , uid]) => known === name || uid === name);
  const uid = parseId(row?.[2] ?? name);
  if (uid === undefined) {
    return fail(`unable to find user ${name}: no matching entries in passwd file`);
  }
  const groups = parseRows(files.group);
  const groupRow = groups.find(([known, , id]) => known === group || id === group);
  const gid = parseId(group === "" ? (row?.[3] ?? "0") : (groupRow?.[2] ?? group));
  if (gid === undefined) {
    return fail(`unable to find group ${group}: no matching entries in group file`);
  }
  // As in Docker, naming a group drops the supplementary groups.
  const others = group === "" && row !== undefined ? listGroups(row[0] ?? "", groups) : [];
  return ok({ uid, gid, groups: others, home: row?.[5] || "/" });
}

function listGroups(user: string, groups: readonly (readonly string[])[]): readonly number[] {
  const joined = groups.filter(([, , , members = ""]) => members.split(",").includes(user));
  return joined.flatMap(([, , id = ""]) => parseId(id) ?? []);
}

function parseRows(text: string): readonly (readonly string[])[] {
  return text.split("\n").map((line) => line.trim().split(":"));
}

function parseId(text: string): number | undefined {
  return /^\d{1,9}$/.test(text) ? Number(text) : undefined;
}
