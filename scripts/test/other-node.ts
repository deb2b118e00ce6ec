/** The versions of Node.js that some suites use instead of the one that runs the tests. */
import { spawnSync } from "node:child_process";
import { chmodSync, symlinkSync } from "node:fs";
import { resolve } from "node:path";

/** Each variable has the path of a `node` program. */
const OTHER_NODES = {
  "node-22": { variable: "SKEIN_TEST_NODE_22", majorMin: 22, majorMax: 22 },
  "node-24": { variable: "SKEIN_TEST_NODE_24", majorMin: 24, majorMax: 24 },
  "node-newest": { variable: "SKEIN_TEST_NODE_NEWEST", majorMin: 26, majorMax: Infinity },
} as const;

export type OtherNode = keyof typeof OTHER_NODES;

/** Returns why this Node.js is missing, or undefined if it is there. */
export function probeOtherNode(node: OtherNode): string | undefined {
  const { variable, majorMin, majorMax } = OTHER_NODES[node];
  const { stdout } = spawnSync(getProgram(node), ["--version"], { encoding: "utf8" });
  const major = Number(/^v(\d+)\./.exec(stdout ?? "")?.[1]);
  if (major >= majorMin && major <= majorMax) return undefined;
  const wanted = majorMax > majorMin ? `${majorMin} or newer` : majorMin;
  return `${variable} is not the path of Node.js ${wanted}`;
}

/**
 * Links it into a directory, for the PATH of any user. Its own directory may have other programs,
 * such as `openssl`, which must not replace the system's.
 */
export function linkOtherNode(node: OtherNode, directory: string): void {
  chmodSync(directory, 0o755);
  symlinkSync(getProgram(node), resolve(directory, "node"));
}

function getProgram(node: OtherNode): string {
  return resolve(process.env[OTHER_NODES[node].variable] ?? "");
}
