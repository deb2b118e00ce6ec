/** Chooses a certificate by the server name that the client sends (SNI, RFC 6066). */
import { getHostName } from "@skein/common/model/request-rules";

export interface CertificateHostnames {
  /** "shop.example", "*.example": lower case. */
  readonly hosts: readonly string[];
}

/** Prefers an exact match, then a wildcard match, then the first certificate. */
export function chooseCertificate<T extends CertificateHostnames>(
  certificates: readonly T[],
  serverName: string | undefined,
): T | undefined {
  // The RFC forbids a final dot, but some clients send the one in their URL.
  const name = getHostName(serverName ?? "");
  const domain = name.replace(/^[^.]*/, "*");
  return (
    certificates.find(({ hosts }) => hosts.includes(name)) ??
    certificates.find(({ hosts }) => hosts.includes(domain)) ??
    certificates[0]
  );
}

/** Hosts in a certificate's names, as Node prints them: "DNS:shop.example, IP Address:…". */
export function parseCertificateHosts(subjectAltName: string | undefined): readonly string[] {
  const names = (subjectAltName ?? "").split(", ");
  return names.flatMap((name) => (name.startsWith("DNS:") ? [name.slice(4).toLowerCase()] : []));
}
