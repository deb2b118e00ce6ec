/**
 * Request fields that services and standalone containers share. They follow API 1.50 field for
 * field, in dockerd's order.
 */
import {
  type GoValue,
  goBool,
  goList,
  goMap,
  goRaw,
  goString,
  goStruct,
  int64,
  shortString,
  uint32,
} from "./go-decode.ts";

export const mountShape = goStruct("Mount", {
  Type: [goString, "nonzero"],
  Source: [goString, "nonzero"],
  Target: [goString, "nonzero"],
  ReadOnly: [goBool, "nonzero"],
  Consistency: [goString, "nonzero"],
  BindOptions: [
    goStruct("BindOptions", {
      Propagation: [goString, "nonzero"],
      NonRecursive: [goBool, "nonzero"],
      CreateMountpoint: [goBool, "nonzero"],
      ReadOnlyNonRecursive: [goBool, "nonzero"],
      ReadOnlyForceRecursive: [goBool, "nonzero"],
    }),
    "present",
  ],
  VolumeOptions: [
    goStruct("VolumeOptions", {
      NoCopy: [goBool, "nonzero"],
      Labels: [goMap(goString), "nonzero"],
      Subpath: [goString, "nonzero"],
      DriverConfig: [
        goStruct("Driver", { Name: [goString, "nonzero"], Options: [goMap(goString), "nonzero"] }),
        "present",
      ],
    }),
    "present",
  ],
  ImageOptions: [goStruct("ImageOptions", { Subpath: [goString, "nonzero"] }), "present"],
  TmpfsOptions: [
    goStruct("TmpfsOptions", {
      SizeBytes: [int64, "nonzero"],
      Mode: [uint32, "nonzero"],
      Options: [goList(goList(goString)), "nonzero"],
    }),
    "present",
  ],
  ClusterOptions: [goRaw, "present"],
});

export const ulimitShape = goStruct("Ulimit", {
  Name: [goString, "nonzero"],
  Hard: [int64, "nonzero"],
  Soft: [int64, "nonzero"],
});

export const dnsConfigShape = goStruct("DNSConfig", {
  Nameservers: [goList(shortString), "nonzero"],
  Search: [goList(shortString), "nonzero"],
  Options: [goList(shortString), "nonzero"],
});

export type EngineMount = GoValue<typeof mountShape>;

/** The request fields that change a task's view of files and name resolution. */
export interface EngineMountSettings {
  readonly Mounts?: readonly EngineMount[];
  readonly ReadOnly?: boolean;
  /** "10.0.0.1 db" */
  readonly Hosts?: readonly string[];
  readonly DNSConfig?: GoValue<typeof dnsConfigShape>;
}

/** The request fields that add or remove privileges. */
export interface EnginePrivileges {
  readonly Groups?: readonly string[];
  readonly CapabilityAdd?: readonly string[];
  readonly CapabilityDrop?: readonly string[];
  readonly Privileges?: {
    readonly NoNewPrivileges?: boolean;
    readonly Seccomp?: unknown;
  };
  readonly Sysctls?: Readonly<Record<string, string>>;
}
