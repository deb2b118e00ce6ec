/** Mounts in memory: the key `tmpfs`, and the options of a mount of that type. */
import { TMPFS_DEFAULTS, TMPFS_LISTED_OPTIONS } from "@skein/common/api/mount-options";
import { ComposeField, type SpecFields } from "./findings.ts";

/** `/run` or `/run:size=64m,mode=755,exec,uid=1000`. */
export function readTmpfs(field: ComposeField): SpecFields {
  const [target = "", options = ""] = (field.text() ?? "").split(":");
  const values: Record<string, string> = {};
  const listed: string[][] = [];
  let isReadOnly = false;
  for (const option of options.split(",")) {
    const [name = "", value = ""] = option.split("=");
    if (name === "size" || name === "mode") values[name] = value;
    else if (name === "ro" || name === "rw") isReadOnly = name === "ro";
    else if (TMPFS_LISTED_OPTIONS.includes(name)) listed.push(option.split("="));
    else if (option !== "" && !TMPFS_DEFAULTS.includes(option)) {
      const known = "size, mode, ro, exec, uid and gid";
      field.findings.ignore(field.path, `option ${option}: only ${known} can be set`);
    }
  }
  // The default is left out, so that it does not change the spec of an existing service.
  const changes = listed.some(([name]) => name !== "noexec") ? listed : [];
  return {
    Type: "tmpfs",
    Target: target,
    ...(isReadOnly ? { ReadOnly: true } : {}),
    ...readTmpfsOptions(new ComposeField(field.findings, field.path, values), changes),
  };
}

export function readTmpfsOptions(
  field: ComposeField,
  listed: readonly string[][] = [],
): SpecFields {
  field.onlyKeys(["size", "mode"], "tmpfs");
  const bytes = field.at("size").size();
  const mode = field.at("mode").mode();
  const options = {
    ...(bytes === undefined ? {} : { SizeBytes: bytes }),
    ...(mode === undefined ? {} : { Mode: mode }),
    ...(listed.length === 0 ? {} : { Options: listed }),
  };
  return Object.keys(options).length === 0 ? {} : { TmpfsOptions: options };
}
