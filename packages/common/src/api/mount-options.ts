/** The options after the last colon of a mount, in `docker run` and in a Compose file. */
import type { Mount } from "../model/mount.ts";
import { fail, ok, type Result } from "../result.ts";

/** Only `ro` and `nocopy` change a mount. The others are defaults, or for SELinux or macOS. */
export const MOUNT_OPTIONS: readonly string[] = [
  ...["ro", "rw", "z", "Z", "nocopy", "copy"],
  ...["cached", "delegated", "consistent"],
];

export const PROPAGATION_OPTION = /^r?(?:private|slave|shared)$/;

/** A tmpfs is mounted with these by default. */
export const TMPFS_DEFAULTS: readonly string[] = ["rw", "noexec", "nosuid", "nodev"];

/** The options that the Engine API carries in `TmpfsOptions.Options`. */
export const TMPFS_LISTED_OPTIONS: readonly string[] = ["exec", "noexec", "uid", "gid"];

/** An entry of `TmpfsOptions.Options`: `["exec"]` or `["uid", "1000"]`. */
type TmpfsOption = readonly string[];
type TmpfsSettings = Pick<Mount, "exec" | "uid" | "gid">;

/** The kernel takes 2^32 - 1 for "no id". */
const OWNER_ID_MAX = 2 ** 32 - 2;

/** The last of two options wins, as with `mount`. */
export function readTmpfsSettings(options: readonly TmpfsOption[]): Result<TmpfsSettings, string> {
  let isExecutable = false;
  const owner: { uid?: number; gid?: number } = {};
  for (const option of options) {
    const [name, value = ""] = option;
    if ((name === "exec" || name === "noexec") && option.length === 1) {
      isExecutable = name === "exec";
    } else if (name !== "uid" && name !== "gid") {
      return fail(`invalid option ${option.join("=")}: must be exec, noexec, uid=ID or gid=ID`);
    } else if (option.length === 2 && /^\d+$/.test(value) && Number(value) <= OWNER_ID_MAX) {
      owner[name] = Number(value);
    } else return fail(`invalid option ${option.join("=")}: ${name} must be a numeric id`);
  }
  return ok(isExecutable ? { exec: true, ...owner } : owner);
}

export function formatTmpfsSettings({ exec, uid, gid }: TmpfsSettings): readonly TmpfsOption[] {
  return [
    ...(exec === true ? [["exec"]] : []),
    ...(uid === undefined ? [] : [["uid", String(uid)]]),
    ...(gid === undefined ? [] : [["gid", String(gid)]]),
  ];
}
