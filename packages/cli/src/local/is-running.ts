/** Distinguishes a stopped local cluster from one that runs but may not respond. */
import { existsSync } from "node:fs";
import { connect } from "node:net";
import type { ClusterFile } from "./cluster-file.ts";
import { isPidAlive, listLiveClusterPids } from "./processes.ts";

/** `sockets` are the API sockets. A killed manager, or a reboot, leaves their files behind. */
export async function isClusterRunning(
  stateDir: string,
  file: ClusterFile,
  sockets: readonly string[],
): Promise<boolean> {
  const present = sockets.filter((socket) => existsSync(socket));
  if (present.length === 0) return false;
  if (file.launcher !== undefined && isPidAlive(file.launcher.pid)) return true;
  if (listLiveClusterPids(stateDir, file).length > 0) return true;
  // The processes may be in another PID namespace, so only a refused connection is proof.
  return (await Promise.all(present.map(isSocketStale))).includes(false);
}

/** Connecting to a unix socket succeeds or fails at once, so this needs no timeout. */
export function isSocketStale(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve(false);
    });
    socket.on("error", (error) =>
      resolve(["ECONNREFUSED", "ENOENT"].includes(Reflect.get(error, "code"))),
    );
  });
}
