/** Chooses the Node.js of a generated Dockerfile from the project, so that all clients agree. */
import intersects from "semver/ranges/intersects.js";
import minVersion from "semver/ranges/min-version.js";
import validRange from "semver/ranges/valid.js";

export const NODE_VERSION_DEFAULT = 24;
/** The other releases with long-term support, for a range that excludes the default. */
const OTHER_VERSIONS = [26, 22, 20, 18];

export interface NodeVersionHints {
  /** `engines.node` of package.json. An invalid range is ignored. */
  readonly engines: string | undefined;
  /** The text of `.nvmrc` or `.node-version`. An alias, such as `lts/*`, is ignored. */
  readonly versionFile: string;
}

/** Returns a major version. */
export function chooseNodeVersion({ engines, versionFile }: NodeVersionHints): number {
  const range = validRange(engines) ?? "*";
  const stated = /^[ \t]*v?([1-9]\d?)\b/m.exec(versionFile)?.slice(1).map(Number) ?? [];

  const preferred = [...stated, NODE_VERSION_DEFAULT, ...OTHER_VERSIONS];
  const allowed = preferred.find((major) => intersects(range, `${major}.x`));
  return allowed ?? (minVersion(range)?.major || NODE_VERSION_DEFAULT);
}
