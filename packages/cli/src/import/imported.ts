/** The result of an import: a Compose tree, and a report of what could not be converted. */
import { escapeDollars } from "@skein/compose/interpolate";
import type { ComposeDiagnostic, YamlMap, YamlTree } from "@skein/compose/tree";
import { joinKeyPath, scalarText } from "@skein/compose/tree";

export interface ImportResult {
  readonly tree: YamlTree;
  /** What could not be imported, or was converted to something else. */
  readonly report: readonly ComposeDiagnostic[];
}

export class ImportReport {
  readonly findings: ComposeDiagnostic[] = [];

  add(path: string, key: string, reason: string): void {
    this.findings.push({ path: joinKeyPath(path, key), reason });
  }
}

/** The stack's name and the service's name together must fit in one DNS label. */
const NAME_LENGTH_MAX = 40;

/** Hands out valid and unique service names. */
export class ServiceNameAllocator {
  readonly #taken = new Set<string>();

  /** Makes a name from the first text with ASCII letters or digits. `Käse` becomes `Kase`. */
  take(...texts: readonly string[]): string {
    const name = texts.map(plainName).find((candidate) => candidate !== "") ?? "app";
    let free = name;
    for (let number = 2; this.#taken.has(free); number += 1) free = `${name}-${number}`;
    this.#taken.add(free);
    return free;
  }
}

function plainName(text: string): string {
  const bare = text
    .normalize("NFKD")
    .replaceAll(/\p{M}/gu, "")
    .replaceAll(/[^\w-]+/g, "-");
  return bare
    .replaceAll(/^[-_]+/g, "")
    .slice(0, NAME_LENGTH_MAX)
    .replaceAll(/[-_]+$/g, "");
}

/** Converts all values to the strings that `environment` needs. */
export function toComposeEnvironment(values: YamlMap): YamlMap {
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => {
      return [name, escapeDollars(scalarText(value) ?? JSON.stringify(value))] as const;
    }),
  );
}
