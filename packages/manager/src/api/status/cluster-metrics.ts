/** Gauges about the cluster as a whole. They are computed from the status at each scrape. */
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import type { Metrics } from "@skein/common/io/metrics";
import { findLastJobSuccess } from "../../store/job-success.ts";
import type { ClusterView } from "../../store/view.ts";
import { reportSetMetrics } from "../../volumes/set-status/metrics.ts";
import type { CertificateValidity } from "./certificate-problems.ts";
import { reportOffsiteMetrics } from "./offsite-problems.ts";

export interface ClusterMetricsInput {
  readonly status: Pick<ManagerStatusResponse, "services" | "problems" | "stale">;
  readonly view: ClusterView;
  readonly certificates: readonly CertificateValidity[];
}

export function reportClusterMetrics(
  metrics: Metrics,
  { status, view, certificates }: ClusterMetricsInput,
): void {
  for (const { name, running, desired } of status.services) {
    const labels = { service: name };
    const service = view.serviceByName(name);
    if (service?.job === undefined) {
      metrics.gauge("skein_service_desired_replicas", desired, labels);
      metrics.gauge("skein_service_running_replicas", running, labels);
    } else {
      const seconds = (findLastJobSuccess(view, service) ?? 0) / 1000;
      metrics.gauge("skein_job_last_success_timestamp_seconds", seconds, labels);
    }
  }
  for (const { name: secret, notBefore, notAfter } of certificates) {
    metrics.gauge("skein_certificate_expiry_timestamp_seconds", notAfter / 1000, { secret });
    metrics.gauge("skein_certificate_lifetime_seconds", (notAfter - notBefore) / 1000, { secret });
  }
  reportSetMetrics(metrics, view);
  reportOffsiteMetrics(metrics, view);
  // Only the leader knows which managers respond.
  for (const { kind = "other", subject = "", severity = "" } of status.stale
    ? []
    : status.problems) {
    metrics.gauge("skein_problem", 1, { kind, subject, severity });
  }
}
