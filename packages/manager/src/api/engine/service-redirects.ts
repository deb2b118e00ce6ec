/**
 * Checks the label `skein.http.redirect` against the hosts that the service has.
 *
 * A target must be a host of the same service. It then has a rule and a certificate, a mistyped
 * name is not cached by browsers, and redirects of several services cannot form a loop.
 */
import { readRedirects } from "@skein/common/model/redirect";

/** `domains` are the hosts of `skein.domain`. Returns the cause and the remedy. */
export function findRedirectError(
  labels: Readonly<Record<string, string>>,
  domains: readonly string[],
): string | undefined {
  const host = labels["skein.http.host"]?.toLowerCase();
  for (const { from, to } of readRedirects(labels)) {
    // The domains are served on ports 80 and 443, and `host` on the service's other ports.
    const needsDomain = domains.includes(from) || host !== to;
    if (domains.includes(to) ? host !== from : !needsDomain) continue;
    const remedy =
      host === from || (host !== undefined && domains.length === 0)
        ? `Set the label skein.http.host to ${to}.`
        : `Add ${to} to --domain or skein.domain` +
          (domains.length === 0 ? ", or set the label skein.http.host to it." : ".");
    const cause = `${from} redirects to ${to}, which the service does not serve on the same ports`;
    return `label skein.http.redirect: ${cause}\n${remedy}`;
  }
  return undefined;
}
