/**
 * Request fields that services and standalone containers share. They follow API 1.50 field for
 * field, in dockerd's order.
 */
import type { GoValue } from "./go-decode.ts";
import {
  goBool,
  goList,
  goString,
  int64,
  map,
  raw,
  shortString,
  struct,
  uint32,
} from "./go-decode.ts";

export const mountShape = struct("Mount", {
  Type: [goString, "nonzero"],
  Source: [goString, "nonzero"],
  Target: [goString, "nonzero"],
  ReadOnly: [goBool, "nonzero"],
  Consistency: [goString, "nonzero"],
  BindOptions: [
    struct("BindOptions", {
      Propagation: [goString, "nonzero"],
      NonRecursive: [goBool, "nonzero"],
      CreateMountpoint: [goBool, "nonzero"],
      ReadOnlyNonRecursive: [goBool, "nonzero"],
      ReadOnlyForceRecursive: [goBool, "nonzero"],
    }),
    "present",
  ],
  VolumeOptions: [
    struct("VolumeOptions", {
      NoCopy: [goBool, "nonzero"],
      Labels: [map(goString), "nonzero"],
      Subpath: [goString, "nonzero"],
      DriverConfig: [
        struct("Driver", { Name: [goString, "nonzero"], Options: [map(goString), "nonzero"] }),
        "present",
      ],
    }),
    "present",
  ],
  ImageOptions: [raw, "present"],
  TmpfsOptions: [
    struct("TmpfsOptions", {
      SizeBytes: [int64, "nonzero"],
      Mode: [uint32, "nonzero"],
      Options: [raw, "nonzero"],
    }),
    "present",
  ],
  ClusterOptions: [raw, "present"],
});

export const ulimitShape = struct("Ulimit", {
  Name: [goString, "nonzero"],
  Hard: [int64, "nonzero"],
  Soft: [int64, "nonzero"],
});

export const dnsShape = struct("DNSConfig", {
  Nameservers: [goList(shortString), "nonzero"],
  Search: [goList(shortString), "nonzero"],
  Options: [goList(shortString), "nonzero"],
});

export type EngineMount = GoValue<typeof mountShape>;

/** The request fields that change a task's view of files and name resolution. */
export interface ViewWish {
  readonly Mounts?: readonly EngineMount[];
  readonly ReadOnly?: boolean;
  /** "10.0.0.1 db" */
  readonly Hosts?: readonly string[];
  readonly DNSConfig?: GoValue<typeof dnsShape>;
}

/** The request fields that add or remove privileges. */
export interface RightsWish {
  readonly Groups?: readonly string[];
  readonly CapabilityAdd?: readonly string[];
  readonly CapabilityDrop?: readonly string[];
  readonly Privileges?: { readonly NoNewPrivileges?: boolean };
  readonly Sysctls?: Readonly<Record<string, string>>;
}
