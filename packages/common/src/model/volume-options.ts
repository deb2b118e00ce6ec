/**
 * The options of a `local` volume, as Docker's driver has them. `type`, `device` and `o` are the
 * arguments of mount(2). `o` may hold a password, so no message quotes a value from it.
 */
import * as v from "valibot";

export type VolumeOptions = Readonly<Record<string, string>>;

/** Where the files of a volume with options are. `bind` and `disk` are on the node. */
export const volumeStorageSchema = v.picklist(["bind", "disk", "memory", "network"]);
export type VolumeStorage = v.InferOutput<typeof volumeStorageSchema>;

const KEYS = ["type", "device", "o"];
const MEMORY_TYPES = ["tmpfs", "ramfs"];
const NETWORK_TYPES = "nfs nfs4 cifs smb3 ceph lustre beegfs gfs2 ocfs2".split(" ");
/** The flags of a mount that a task's own mount of the volume must repeat. */
const RESTRICTIONS = ["ro", "noexec", "nosuid"];
/** These would undo `nodev` or `nosuid`, or make mount(8) do something other than one mount. */
const REFUSED = /^(dev|suid|remount|move|r?shared|loop|helper|uhelper|[xX]-mount\..*|verity\..*)$/;
/** The kernel reads one page of options, and Skein adds some. */
const OPTIONS_LENGTH_MAX = 4000;
const TMPFS_OPTION = new RegExp(
  "^(size=\\d+[kmgtpe%]?|nr_(blocks|inodes)=\\d+[kmgtpe]?|mode=[0-7]+|[ug]id=\\d+|(huge|mpol)=.+|" +
    "inode(32|64)|noswap|defaults|r[ow]|(no)?(exec|atime|diratime|relatime|strictatime)|" +
    "nodev|nosuid|a?sync)$",
  "i",
);

function splitFlags({ o = "" }: VolumeOptions): readonly string[] {
  return o.split(",").filter((flag) => flag !== "");
}

/** Returns the reason for an error, in Docker's words where Docker has the same error. */
export function validateVolumeOptions(options: VolumeOptions): string | undefined {
  const keys = Object.keys(options);
  if (keys.length === 0) return undefined;
  if (keys.includes("size")) return "quota size requested but no quota support";
  const unknown = keys.find((key) => !KEYS.includes(key));
  if (unknown !== undefined) {
    return `invalid option: ${JSON.stringify(unknown)}; the options are type, device and o`;
  }
  const { type, device = "", o = "" } = options;
  if (device === "") return 'missing required option: "device"';
  if (type === undefined) return 'missing required option: "type"';
  if (/[\n\0]/.test(device + o)) return "options must not contain line breaks or NUL characters";
  if (o.length > OPTIONS_LENGTH_MAX) return `o is longer than ${OPTIONS_LENGTH_MAX} characters`;
  const names = splitFlags(options).map((flag) => flag.replace(/=.*/s, ""));
  const refused = names.find((name) => REFUSED.test(name));
  if (refused !== undefined) return `the mount option ${refused} is not allowed; remove it from o`;
  return validateSource(options);
}

function validateSource(options: VolumeOptions): string | undefined {
  const { type = "", device = "" } = options;
  if (getVolumeStorage(options) === "bind") {
    return device.startsWith("/") ? undefined : `the device ${device} must be an absolute path`;
  }
  if (type === "none" || type === "" || type === "bind") {
    return "a volume that is a directory of the node needs bind in o";
  }
  if (!/^\w[\w.]*$/.test(type)) return `type ${JSON.stringify(type)} is not a file system`;
  if (type.startsWith("nfs") && !device.includes(":")) {
    return `the device ${device} must look like :/export, with addr=SERVER in o`;
  }
  const bad = type === "tmpfs" ? splitFlags(options).find((f) => !TMPFS_OPTION.test(f)) : undefined;
  if (bad === undefined) return undefined;
  return `invalid tmpfs option ${bad.replace(/=.*/s, "")}; o must look like size=100m,uid=1000`;
}

export function getVolumeStorage(options: VolumeOptions): VolumeStorage {
  const { type = "" } = options;
  if (splitFlags(options).some((flag) => flag === "bind" || flag === "rbind")) return "bind";
  if (MEMORY_TYPES.includes(type)) return "memory";
  return NETWORK_TYPES.includes(type) ? "network" : "disk";
}

/** Which of `ro`, `noexec` and `nosuid` are in effect. A later flag overrides an earlier one. */
export function listVolumeRestrictions(options: VolumeOptions): readonly string[] {
  const flags = splitFlags(options);
  return RESTRICTIONS.filter(
    (flag) => flags.lastIndexOf(flag) > flags.lastIndexOf(flag === "ro" ? "rw" : flag.slice(2)),
  );
}

export function isRecursiveBind(options: VolumeOptions): boolean {
  return splitFlags(options).includes("rbind");
}

/** The file server of an NFS or CIFS volume. The kernel needs its IP address as `addr`. */
export function findVolumeServer(options: VolumeOptions): string | undefined {
  const { type = "", device = "" } = options;
  if (!/^(nfs4?|cifs|smb3)$/.test(type)) return undefined;
  const given = splitFlags(options).find((flag) => flag.startsWith("addr="));
  const inDevice = /^\/\/([^/]+)|^\[(.+)\]:|^([^:/]+):/.exec(device)?.slice(1).join("");
  return given?.slice("addr=".length) ?? inDevice;
}

/** True if both name the same files, whatever their other mount options are. */
export function isSameVolumeSource(a: VolumeOptions, b: VolumeOptions): boolean {
  return (
    a["device"] === b["device"] &&
    getVolumeStorage(a) === getVolumeStorage(b) &&
    findVolumeServer(a) === findVolumeServer(b)
  );
}

/** The line of fstab(5) that mounts the volume. `address` is that of its server, if it has one. */
export function buildVolumeFstab(options: VolumeOptions, target: string, address?: string): string {
  const { type = "", device = "", o = "" } = options;
  // Empty items stay: CIFS writes a comma in a password as two.
  const given = o
    .split(",")
    .filter((flag) => address === undefined || !flag.startsWith("addr="))
    // mount(8) would take CIFS's `user` for its own option, and not pass it on.
    .map((flag) => flag.replace(/^user=/, "username="));
  const server = address === undefined ? [] : [`addr=${address}`];
  const flags = [...(o === "" ? [] : given), ...server, "nosuid", "nodev"].join(",");
  const escape = (field: string): string =>
    field.replaceAll(/[ \t\r\v\f\\#]/g, (c) => `\\${c.charCodeAt(0).toString(8).padStart(3, "0")}`);
  return `${[device, target, type, flags].map(escape).join(" ")} 0 0\n`;
}

/** Hides the passwords and keys in a text that contains mount options. */
export function maskMountPasswords(text: string): string {
  return text.replaceAll(/\b(pass|password2?|secret)=(?:[^,\n]|,,)*/gi, "$1=********");
}
