/** Describes the certificates of a service's domains, for `skein status` and `skein explain`. */

import type { ClusterProblem } from "@skein/common/api/status-response";
import { formatWallTime } from "@skein/common/api/time";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import type { Service } from "@skein/common/model/service";
import { isRehearsal, REHEARSAL_REASON } from "../store/rehearsal.ts";
import type { ClusterView } from "../store/view.ts";
import {
  type CertificateRecord,
  findNameConflict,
  getOrderSecretName,
  listAcmeHosts,
  readCertificateRecord,
  readOrderRecord,
} from "./records.ts";
import { getLifetimeMs } from "./renewal.ts";

type Issue = Omit<ClusterProblem, "object">;

export function findDomainProblems(view: ClusterView, service: Service): readonly ClusterProblem[] {
  const issues = listAcmeHosts(service).flatMap((host) => findHostIssue(view, host) ?? []);
  return issues.map((issue) => ({ object: `service ${service.spec.name}`, ...issue }));
}

function findHostIssue(view: ClusterView, host: string): Issue | undefined {
  const state = readCertificateRecord(view, host) === undefined ? "issued" : "renewed";
  const what = `certificate for ${host} not ${state}`;
  const kind = classifyProblem(`certificate-not-${state}`, host);
  const taken = findNameConflict(view, host);
  if (taken !== undefined) {
    const problem = `${what}: Skein needs the name of your secret ${taken}`;
    return { ...kind, problem, remedy: `skein secret rm ${taken}` };
  }
  const { error = "", finding = "", remedy = "", url = "" } = readOrderRecord(view, host) ?? {};
  // The authority may reach a host that the leader does not, so its first result is awaited.
  if (error === "" && (finding === "" || url !== "")) return undefined;
  const reasons = [finding, error].filter((reason) => reason !== "").join("; ");
  return { ...kind, problem: `${what}: ${reasons}`, remedy };
}

export function explainDomains(
  view: ClusterView,
  service: Service,
  wall: number,
): readonly string[] {
  return listAcmeHosts(service).flatMap((host) => {
    const certificate = readCertificateRecord(view, host);
    const issue = findHostIssue(view, host);
    const { retryAt = 0, url = "" } = readOrderRecord(view, host) ?? {};
    const lines: string[] = [];
    if (certificate !== undefined) {
      const [until, renewal] = [certificate.expiresAt, certificate.renewAt].map(formatWallTime);
      const due = `due for renewal at ${renewal}, ${explainRenewal(certificate)}`;
      lines.push(`certificate for ${host} valid until ${until}, ${due}`);
    }
    if (issue !== undefined) lines.push(issue.problem, `to fix it: ${issue.remedy}`);
    if (isRehearsal(view)) return [...lines, `no certificate is ordered: ${REHEARSAL_REASON}`];
    if (url !== "" || lines.length === 0) lines.push(`a certificate for ${host} is being ordered`);
    else if (retryAt > wall) {
      lines.push(`the next order is due at ${formatWallTime(retryAt)}`);
      lines.push(`to order now: skein secret rm ${getOrderSecretName(host)}`);
    }
    return lines;
  });
}

function explainRenewal(certificate: CertificateRecord): string {
  const { isSuggested, explanation, renewAt, expiresAt } = certificate;
  const link = explanation === "" ? "" : ` (${explanation})`;
  if (isSuggested) return `based on the authority's renewal window${link}`;
  const isHalf = expiresAt - renewAt > 0.4 * getLifetimeMs(certificate);
  return `when ${isHalf ? "half" : "a third"} of its lifetime is left`;
}
