/** Decides how a node serves the host-mode ports of a service. */
import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import { omitUndefined } from "@skein/common/omit-undefined";

const UNTOUCHED: IngressOptions = { ...DEFAULT_INGRESS, protocol: "tcp" };

/**
 * Bytes pass untouched, unless the service asks for HTTP or TLS. Then HTTP is detected and proxied,
 * without TLS. `service` is the service's own route, which has its labels. A leader of an earlier
 * release may send none. HTTP is then proxied too, because the task may trust `X-Forwarded-For`.
 */
export function resolveHostModeOptions(service: ServiceRoute | undefined): IngressOptions {
  if (service === undefined) return DEFAULT_INGRESS;
  const {
    protocol,
    certificates,
    trustForwarded,
    accessLog,
    answerWithinMs,
    halfCloseTimeoutMs,
    bufferBodyBytes,
    compress,
    usesProxyAddress,
  } = service.ingress ?? DEFAULT_INGRESS;
  if (protocol !== "http" && certificates === undefined) return UNTOUCHED;
  const optional = omitUndefined({
    halfCloseTimeoutMs,
    bufferBodyBytes,
    compress,
    usesProxyAddress,
  });
  return { ...DEFAULT_INGRESS, trustForwarded, accessLog, answerWithinMs, ...optional };
}
