/** A cluster upgrades node by node from the previous release only. Older programs are refused. */

/** Raise it with each release, together with the managers' `COMMAND_VERSION_MIN`. */
export const PREVIOUS_RELEASE = "0.17.0";

/** On one line, because an old release shows only the first line of a refused upgrade. */
export const OLD_CLUSTER_STEPS =
  `Upgrade to ${PREVIOUS_RELEASE} first, or stop all nodes once and run skein install on each. ` +
  "See docs/operations/versions.md in the new package.";

/** Takes a version, or the name of a build, which begins with one. Other texts are not below. */
export function isBelowFloor(release: string): boolean {
  const floor = parseRelease(PREVIOUS_RELEASE);
  const differences = parseRelease(release).map((part, at) => part - (floor[at] ?? 0));
  return (differences.find((difference) => difference !== 0) ?? 0) < 0;
}

function parseRelease(release: string): readonly number[] {
  return /^(\d+)\.(\d+)\.(\d+)/.exec(release)?.slice(1).map(Number) ?? [];
}

/** For a node that the cluster refuses. It fits in the reason of a closed link. */
export function explainOldNode(release: string): string {
  return (
    `it runs Skein ${release}, not ${PREVIOUS_RELEASE} or later: ` +
    "stop the node, then install the new version"
  );
}
