/** The cluster's ACME settings. They are labels of the cluster's spec. */
import { SHORT_TEXT_MAX } from "../schema.ts";

export const ACME_DIRECTORY_LABEL = "skein.acme.directory";
export const ACME_CA_LABEL = "skein.acme.ca";
export const ACME_EMAIL_LABEL = "skein.acme.email";
export const ACME_SELF_CHECK_LABEL = "skein.acme.self-check";
export const ACME_RENEWAL_LABEL = "skein.acme.renewal";
const ACME_LABELS = [
  ACME_DIRECTORY_LABEL,
  ACME_CA_LABEL,
  ACME_EMAIL_LABEL,
  ACME_SELF_CHECK_LABEL,
  ACME_RENEWAL_LABEL,
];
/** The labels that choose a mode, each with its flag and values. */
const ACME_MODES = [
  [ACME_SELF_CHECK_LABEL, "--acme-self-check", ["advise", "require"]],
  [ACME_RENEWAL_LABEL, "--acme-renewal", ["auto", "fixed"]],
] as const;

/** Bytes of the PEM certificates that are trusted for the authority's API. */
const ACME_CA_BYTES_MAX = 16 * 1024;

const LETS_ENCRYPT: ReadonlyMap<string, string> = new Map([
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
  /** Renewal is due after two thirds of any lifetime, whatever the authority suggests. */
  readonly isRenewalFixed?: boolean;
}

/** No public authority can reach a local cluster, so it has no default. Empty means unset. */
export function readAcmeSettings(
  labels: Readonly<Record<string, string>>,
  isLocal: boolean,
): AcmeSettings {
  const read = (label: string) => (labels[label] === "" ? undefined : labels[label]);
  const chosen = read(ACME_DIRECTORY_LABEL) ?? (isLocal ? undefined : "production");
  return {
    directory: chosen === undefined ? undefined : (LETS_ENCRYPT.get(chosen) ?? chosen),
    ca: read(ACME_CA_LABEL),
    email: read(ACME_EMAIL_LABEL),
    ...(read(ACME_SELF_CHECK_LABEL) === "require" && { isCheckRequired: true }),
    ...(read(ACME_RENEWAL_LABEL) === "fixed" && { isRenewalFixed: true }),
  };
}

export function isLetsEncrypt(directory: string): boolean {
  return /^https:\/\/[^/]+\.letsencrypt\.org(?:[:/]|$)/i.test(directory);
}

const URL_SHAPE = /^https:\/\/(?:[\w.-]+|\[[\da-f:.]+\])(?::\d{1,5})?(?:\/[\x21-\x7e]*)?$/i;
const EMAIL_SHAPE = /^[\w.+'-]{1,64}@[a-z0-9.-]{1,253}$/i;

/** Returns what is wrong with the ACME settings among a cluster's labels, if anything. */
export function validateAcmeLabels(labels: Readonly<Record<string, string>>): string | undefined {
  const unknown = Object.keys(labels).find(
    (name) => name.startsWith("skein.acme.") && !ACME_LABELS.includes(name),
  );
  if (unknown !== undefined) {
    return `unknown label ${unknown}: must be one of ${ACME_LABELS.join(", ")}`;
  }
  for (const [label, flag, modes] of ACME_MODES) {
    if (["", ...modes].includes(labels[label] ?? "")) continue;
    return `invalid ${flag}: it must be ${modes.join(" or ")}`;
  }
  const { directory, ca, email } = readAcmeSettings(labels, true);
  if (
    directory !== undefined &&
    (directory.length > SHORT_TEXT_MAX || !URL_SHAPE.test(directory))
  ) {
    return "invalid --acme-directory: it must be production, staging or an https:// URL";
  }
  if (email !== undefined && !EMAIL_SHAPE.test(email)) {
    return "invalid --acme-email: it must be one address, such as ops@shop.example";
  }
  if (ca === undefined) return undefined;
  if (ca.length > ACME_CA_BYTES_MAX) {
    return `invalid --acme-ca: it is larger than ${ACME_CA_BYTES_MAX} bytes`;
  }
  const isPem = ca.includes("-----BEGIN CERTIFICATE-----") && !ca.includes("PRIVATE KEY");
  return isPem
    ? undefined
    : "invalid --acme-ca: it must hold certificates in PEM format, and no key";
}
