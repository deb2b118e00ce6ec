/** Chooses the Node.js of a generated Dockerfile from the project, so that all clients agree. */
import intersects from "semver/ranges/intersects.js";
import minVersion from "semver/ranges/min-version.js";
import validRange from "semver/ranges/valid.js";

export const NODE_VERSION_DEFAULT = 24;
/** The other releases with long-term support, for a range that excludes the default. */
const OTHER_VERSIONS = [26, 22, 20, 18];
/** The names in nvm's `lts/NAME`, for the even major versions from 4. */
const LTS_NAMES =
  "argon boron carbon dubnium erbium fermium gallium hydrogen iron jod krypton lithium".split(" ");

export interface NodeVersionHints {
  /** `engines.node` of package.json. An invalid range is ignored. */
  readonly engines: string | undefined;
  /** The text of `.nvmrc` or `.node-version`. A moving alias, such as `lts/*`, is ignored. */
  readonly versionFile: string;
}

/** Returns a major version. */
export function chooseNodeVersion({ engines, versionFile }: NodeVersionHints): number {
  const range = validRange(engines) ?? "*";
  const stated = readStatedVersion(versionFile) ?? [];

  const preferred = [stated, NODE_VERSION_DEFAULT, OTHER_VERSIONS].flat();
  const allowed = preferred.find((major) => intersects(range, `${major}.x`));
  return allowed ?? (minVersion(range)?.major || NODE_VERSION_DEFAULT);
}

function readStatedVersion(text: string): number | undefined {
  const [, major, name = ""] = /^[ \t]*(?:v?([1-9]\d?)\b|lts\/([a-z]+))/im.exec(text) ?? [];
  if (major !== undefined) return Number(major);

  const at = LTS_NAMES.indexOf(name.toLowerCase());
  return at < 0 ? undefined : 4 + 2 * at;
}
