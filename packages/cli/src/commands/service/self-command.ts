import { shellQuote } from "../../output/text.ts";
import type { GlobalFlags } from "../shared/target.ts";

/** `skein` with the flags that chose the cluster, so that a suggestion acts on the same one. */
export function formatSelfCommand({ cluster, stateDir, host, context }: GlobalFlags): string {
  const flags = Object.entries({ cluster, "state-dir": stateDir, host, context }).flatMap(
    ([name, value]) => (value === undefined ? [] : [`--${name} ${shellQuote(value)}`]),
  );
  return ["skein", ...flags].join(" ");
}
