/** The top-level `volumes` of a file, which the mounts of its services refer to. */
import { type VolumeOptions, validateVolumeOptions } from "@skein/common/model/volume-options";
import type { ComposeField, SpecFields } from "./findings.ts";
import { readExternalKey } from "./networks.ts";
import { readKeyValueMap } from "./pairs.ts";

export interface StackVolume {
  readonly key: string;
  readonly external: boolean;
  /** The name given in the file. The default is `<stack>_<key>`, or the key if it is external. */
  readonly name: string | undefined;
  readonly labels: Readonly<Record<string, string>>;
  readonly options: VolumeOptions;
}

export function readStackVolume(key: string, field: ComposeField): StackVolume {
  field.onlyKeys(["driver", "driver_opts", "external", "labels", "name"], "a volume");
  const driver = field.at("driver").text() ?? "local";
  if (driver !== "local") field.at("driver").reject("only the local driver is supported");
  const options = readKeyValueMap(field.at("driver_opts"));
  const invalid = driver === "local" ? validateVolumeOptions(options) : undefined;
  if (invalid !== undefined) field.at("driver_opts").reject(invalid);
  const { external, name } = readExternalKey(field);
  return {
    key,
    external,
    name: field.at("name").text() ?? name,
    labels: readKeyValueMap(field.at("labels")),
    options,
  };
}

/** Replaces a mount's volume key with the volume's name on the node, and adds its settings. */
export function resolveVolumeMount(
  mount: SpecFields,
  volumes: readonly StackVolume[],
  { stack, labels }: { readonly stack: string; readonly labels: SpecFields },
): SpecFields {
  const volume = volumes.find(({ key }) => mount["Type"] === "volume" && key === mount["Source"]);
  if (volume === undefined) return mount;
  if (volume.external) return { ...mount, Source: volume.name ?? volume.key };
  // The cast is safe: `readMounts` built this value.
  const options = mount["VolumeOptions"] as { readonly Labels?: SpecFields } | undefined;
  return {
    ...mount,
    Source: volume.name ?? `${stack}_${volume.key}`,
    VolumeOptions: {
      ...options,
      Labels: { ...volume.labels, ...options?.Labels, ...labels },
      ...(Object.keys(volume.options).length === 0
        ? {}
        : { DriverConfig: { Name: "local", Options: volume.options } }),
    },
  };
}
