/** Chooses the port that `skein run DIRECTORY` publishes. */
import type { RunAddition, RunLine } from "./run-line.ts";
import type { RunFlags } from "./run-project.ts";

/** With one of these, the user has decided how the service is reached. */
const REACH_FLAGS = ["publish", "domain", "schedule", "endpointMode"];

/** Only the user opens a port to a network: on a remote cluster, or on a machine that joins. */
export function planPort(
  line: RunLine,
  flags: RunFlags,
  { port, kind, isLocal }: { port: string | undefined; kind: string; isLocal: boolean },
): RunAddition {
  if (REACH_FLAGS.some((flag) => flag in flags) || flags.mode?.endsWith("Job"))
    return { options: [], note: "" };

  const target = /\bPORT=(\d+)/.exec(line.options.join(" "))?.[1] ?? port;
  if (target && isLocal) return { options: ["-p", `127.0.0.1::${target}`], note: "" };
  return {
    options: target && kind !== "dockerfile" ? ["-e", `PORT=${target}`] : [],
    note: `\nNo port is published. To reach a server, add -p 8080:${target ?? "PORT"}.`,
  };
}
