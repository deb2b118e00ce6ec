/** Finds a data plane process that a previous agent started, without its help. */
import { readlinkSync } from "node:fs";
import { readProcessArguments, scanProcesses } from "@skein/common/system/process/process-stat";
import type { DataPlaneArgument } from "../dataplane/shell/sockets/process-socket.ts";

export const DATA_PLANE_PROGRAM = "dataplane-process.mjs";

/** Returns the newest one, of any version. Older ones have handed over and finish connections. */
export function findDataPlanePid(argument: DataPlaneArgument): number | undefined {
  return [...scanProcesses()]
    .toSorted((a, b) => b.startTime - a.startTime)
    .find(({ pid }) => isDataPlane(pid, argument))?.pid;
}

function isDataPlane(pid: number, { config, identityDirectory }: DataPlaneArgument): boolean {
  try {
    const args = readProcessArguments(pid);
    const at = args.findIndex((arg) => arg.endsWith(`/${DATA_PLANE_PROGRAM}`));
    if (at === -1) return false;
    const given: DataPlaneArgument = JSON.parse(args[at + 1] ?? "");
    return (
      given.config.nodeId === config.nodeId &&
      given.identityDirectory === identityDirectory &&
      readlinkSync(`/proc/${pid}/ns/net`) === readlinkSync("/proc/self/ns/net")
    );
  } catch {
    return false; // It has exited, belongs to another user, or is another program.
  }
}
