/** Turns a prepared task into what the spawner needs to start it. */
import { preludeOf } from "./limits.ts";
import type { Prepared, PreparePorts } from "./prepare.ts";
import type { SpawnRequest } from "./spawner-protocol.ts";
import { homeOf } from "./user.ts";

export function spawnRequestOf({ files, cgroups }: PreparePorts, prepared: Prepared): SpawnRequest {
  const { spec, program, user, rights, namespaces } = prepared;
  return {
    spec,
    root: files.root,
    hasCpuGroup: cgroups.kinds().includes("cpu"),
    isCpuLimited: spec.limitNanoCpus !== undefined,
    wrapper: {
      program: program.program,
      args: spec.argv.slice(1),
      directory: program.directory,
      env: { ...homeOf(user), ...spec.env },
      prelude: preludeOf(spec),
      hasGroup: cgroups.marks,
      user,
      rights,
      entrance: namespaces?.entrance,
    },
    // The spawner reopens this process's descriptors through /proc.
    inherits: (namespaces?.descriptors ?? []).map((one) => `/proc/${process.pid}/fd/${one}`),
  };
}
