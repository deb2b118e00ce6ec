/** The cluster's ACME settings. They are labels of the cluster's spec. */

export const LETS_ENCRYPT: ReadonlyMap<string, string> = new Map([
  ["production", "https://acme-v02.api.letsencrypt.org/directory"],
  ["staging", "https://acme-staging-v02.api.letsencrypt.org/directory"],
]);

export interface AcmeSettings {
  /** Undefined in a local cluster that has not chosen an authority. */
  readonly directory: string | undefined;
  readonly ca: string | undefined;
  readonly email: string | undefined;
  /** Nothing is ordered for a host that has no address, or leads the leader to another server. */
  readonly isCheckRequired?: boolean;
}

/** No public authority can reach a local cluster, so it has no default. Empty means unset. */
export function readAcmeSettings(
  labels: Readonly<Record<string, string>>,
  isLocal: boolean,
): AcmeSettings {
  const read = (label: string) => (labels[label] === "" ? undefined : labels[label]);
  const chosen = read("skein.acme.directory") ?? (isLocal ? undefined : "production");
  return {
    directory: chosen === undefined ? undefined : (LETS_ENCRYPT.get(chosen) ?? chosen),
    ca: read("skein.acme.ca"),
    email: read("skein.acme.email"),
    ...(read("skein.acme.self-check") === "require" && { isCheckRequired: true }),
  };
}

export function isLetsEncrypt(directory: string): boolean {
  return /^https:\/\/[^/]+\.letsencrypt\.org(?:[:/]|$)/i.test(directory);
}
