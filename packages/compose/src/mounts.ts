/** `volumes`, `tmpfs` and `shm_size` of a service, as the Engine API's mounts. */
import { validateMountSettings } from "@skein/common/api/container-mounts";
import { MOUNT_OPTIONS, PROPAGATION_OPTION } from "@skein/common/api/mount-options";
import type { ComposeField, SpecFields } from "./findings.ts";
import { readKeyValueMap } from "./pairs.ts";
import { readTmpfs, readTmpfsOptions } from "./tmpfs.ts";
import { describeYamlValue, isMap, scalarText } from "./tree.ts";

const LONG_KEYS = [
  ...["type", "source", "target", "read_only", "consistency"],
  ...["bind", "volume", "tmpfs", "image"],
];

const OPTION_READERS = {
  bind: bindOptions,
  image: imageOptions,
  tmpfs: (field: ComposeField) => readTmpfsOptions(field),
  volume: volumeOptions,
};

/** `hasImage`: only an image has files that could be copied into a volume. */
export function readComposeMounts(service: ComposeField, hasImage: boolean): readonly SpecFields[] {
  const mounts = new Map<string, SpecFields>();
  const add = (field: ComposeField, mount: SpecFields): void => {
    // A volume gets its full name only in the cluster, so the name is not checked here.
    const error = validateMountSettings({ Mounts: [withoutName(mount)] });
    const target = String(mount["Target"]).replace(/\/$/, "");
    if (error !== undefined) field.reject(error);
    else if (mounts.has(target)) field.reject(`${target} is mounted twice; remove one mount`);
    else mounts.set(target, mount);
  };
  for (const item of service.at("volumes").list()) {
    const read = isMap(item.tree) ? longForm : shortForm;
    for (const mount of read(item, hasImage)) add(item, mount);
  }
  for (const item of service.at("tmpfs").items()) add(item, readTmpfs(item));
  const shared = service.at("shm_size").size();
  const memory = { Type: "tmpfs", Target: "/dev/shm", TmpfsOptions: { SizeBytes: shared } };
  if (shared !== undefined) add(service.at("shm_size"), memory);
  return [...mounts.values()];
}

function shortForm(field: ComposeField, hasImage: boolean): readonly SpecFields[] {
  const written = scalarText(field.tree);
  if (written === undefined) {
    field.reject(`must be SOURCE:TARGET or a map, not ${describeYamlValue(field.tree)}`);
    return [];
  }
  const [source = "", target, mode = "rw", ...more] = written.split(":");
  // A target alone means an anonymous volume, which no other task gets.
  if (target === undefined && source.startsWith("/")) return [{ Type: "volume", Target: source }];
  if (target === undefined || more.length > 0) {
    field.reject(`must look like /data:/data or /data:/data:ro, not ${written}`);
    return [];
  }
  const options = mode.split(",");
  const unknown = options.find(
    (option) => !MOUNT_OPTIONS.includes(option) && !PROPAGATION_OPTION.test(option),
  );
  if (unknown !== undefined) {
    field.reject(`unknown mount option ${unknown}; use ro or rw`);
    return [];
  }
  const propagation = options.find((option) => PROPAGATION_OPTION.test(option));
  const isUncopied = hasImage && !isPath(source) && options.includes("nocopy");
  return [
    {
      Type: isPath(source) ? "bind" : "volume",
      Source: source,
      Target: target,
      ...(options.includes("ro") ? { ReadOnly: true } : {}),
      ...(propagation === undefined ? {} : { BindOptions: { Propagation: propagation } }),
      ...(isUncopied ? { VolumeOptions: { NoCopy: true } } : {}),
    },
  ];
}

function longForm(field: ComposeField, hasImage: boolean): readonly SpecFields[] {
  field.onlyKeys(LONG_KEYS, "a mount");
  const type = field.at("type").oneOf(["bind", "image", "tmpfs", "volume"]);
  const target = field.at("target").text();
  if (type === undefined || target === undefined) {
    field.reject("must have a type and a target");
    return [];
  }
  const source = field.at("source").text();
  if (type === "bind" && (source === undefined || !isPath(source))) {
    field.reject("a bind mount must have a source that is a path");
    return [];
  }
  const options = OPTION_READERS[type];
  for (const other of ["bind", "volume", "tmpfs", "image"]) {
    if (other === type || Object.keys(field.at(other).map()).length === 0) continue;
    field.findings.ignore(field.at(other).path, `the mount is of type ${type}`);
  }
  return [
    {
      Type: type,
      ...(source === undefined ? {} : { Source: source }),
      Target: target,
      ...(field.at("read_only").flag() === true ? { ReadOnly: true } : {}),
      ...options(field.at(type), hasImage),
    },
  ];
}

function bindOptions(field: ComposeField): SpecFields {
  field.onlyKeys(["propagation", "create_host_path", "recursive", "selinux"], "bind");
  if (field.at("create_host_path").flag() === true) {
    field.findings.ignore(
      field.at("create_host_path").path,
      "the source must already exist on the nodes",
    );
  }
  const propagation = field.at("propagation").text();
  const isAlone = field.at("recursive").oneOf(["enabled", "disabled"]) === "disabled";
  const options = {
    ...(propagation === undefined ? {} : { Propagation: propagation }),
    ...(isAlone ? { NonRecursive: true } : {}),
  };
  return Object.keys(options).length === 0 ? {} : { BindOptions: options };
}

function volumeOptions(field: ComposeField, hasImage: boolean): SpecFields {
  field.onlyKeys(["labels", "nocopy", "subpath"], "volume");
  const subpath = field.at("subpath").text();
  const labels = readKeyValueMap(field.at("labels"));
  const options = {
    ...(field.at("nocopy").flag() === true && hasImage ? { NoCopy: true } : {}),
    ...(subpath === undefined ? {} : { Subpath: subpath }),
    ...(Object.keys(labels).length === 0 ? {} : { Labels: labels }),
  };
  return Object.keys(options).length === 0 ? {} : { VolumeOptions: options };
}

function imageOptions(field: ComposeField): SpecFields {
  field.onlyKeys(["subpath"], "image");
  const subpath = field.at("subpath").text();
  return subpath === undefined ? {} : { ImageOptions: { Subpath: subpath } };
}

function withoutName(mount: SpecFields): SpecFields {
  return mount["Type"] === "volume" && mount["Source"] ? { ...mount, Source: "name" } : mount;
}

function isPath(source: string): boolean {
  return /^(\/|\.|~)/.test(source);
}
