/** Describes the differences between two versions of a service. */
import type { ServiceVersion } from "../details.ts";

type Change = ServiceVersion["changes"][number];

const FIELD_NAMES: ReadonlyMap<string, string> = new Map([
  ["Env", "Variables"],
  ["Args", "Arguments"],
  ["Mode.Replicated.Replicas", "Replicas"],
  ["EndpointSpec.Ports", "Ports"],
]);

/** Cuts every digest to 12 digits, as Docker shows them. */
export function shortenDigests(text: string): string {
  return text.replace(/sha256:([0-9a-f]{12})[0-9a-f]{52}/g, "$1");
}

/** Shortens paths and values. Leaves out the label in which a stack repeats the image. */
export function simplifyChanges(changes: readonly Change[]): readonly Change[] {
  const simplify = (json: string): string => shortenDigests(json.replace(/^"(.*)"$/s, "$1"));
  return changes
    .filter(({ path }) => path !== "Labels.com.docker.stack.image")
    .map(({ path, before, after, ...rest }) => {
      const field = path.replace(/^TaskTemplate\.(ContainerSpec\.)?/, "");
      if (field === "ForceUpdate") return { path: "Tasks", summary: "restarted" };
      return {
        path: FIELD_NAMES.get(field) ?? field,
        ...(before !== undefined && { before: simplify(before) }),
        ...(after !== undefined && { after: simplify(after) }),
        ...rest,
      };
    });
}
