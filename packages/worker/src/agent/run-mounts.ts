/** Turns the mounts of a task's spec into those that the engine makes. */
import { parseBundleReference } from "@skein/common/bundle/reference";
import type { Mount } from "@skein/common/model/mount";
import { deriveVolumeGid, type UidRange } from "@skein/common/model/service-user";
import { MOUNTED_BUNDLES, type TaskMount } from "../engine/engine.ts";

interface MountDefaults {
  readonly users?: UidRange | undefined;
  /** The directory that holds the bundles. */
  readonly bundles?: string | undefined;
}

export function toRunMount(mount: Mount, { users, bundles = "" }: MountDefaults): TaskMount {
  const { kind, source, target, readOnly, labels = {}, options, subpath } = mount;
  const base = { target, ...(readOnly === true ? { readOnly } : {}) };
  if (kind === "volume") {
    const group = users === undefined ? {} : { group: deriveVolumeGid(source, users) };
    const settings = { ...(options && { options }), ...(subpath && { subpath }), ...group };
    return { kind, ...base, name: source, labels, ...settings };
  }
  if (kind === "tmpfs") return { kind, ...base, ...pickTmpfsSettings(mount) };
  if (kind === "image") {
    const { name = source, digest = "" } = parseBundleReference(source) ?? {};
    // No link leads out of a bundle, so the subpath needs no further check.
    const path = [
      bundles,
      MOUNTED_BUNDLES,
      digest.replace("sha256:", ""),
      ...(subpath ? [subpath] : []),
    ].join("/");
    return { kind: "bind", target, readOnly: true, source: path, bundle: { name, digest } };
  }
  return {
    kind,
    ...base,
    source,
    ...(mount.alone === true ? { alone: true } : {}),
    ...(mount.private === true ? { private: true } : {}),
    ...(mount.slave === true ? { slave: true } : {}),
  };
}

function pickTmpfsSettings({ sizeBytes, mode, exec, uid, gid }: Mount) {
  return {
    ...(sizeBytes !== undefined && { sizeBytes }),
    ...(mode !== undefined && { mode }),
    ...(exec !== undefined && { exec }),
    ...(uid !== undefined && { uid }),
    ...(gid !== undefined && { gid }),
  };
}
