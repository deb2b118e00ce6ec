/** Gauges about the cluster as a whole. They are computed at each scrape. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import type { Metrics } from "@skein/common/io/metrics";
import { findLastJobSuccess } from "../../store/job-success.ts";
import type { ClusterView } from "../../store/view.ts";
import { countServiceTasks } from "../services.ts";
import { reportSetMetrics } from "../volumes/set-status/metrics.ts";
import type { CertificateValidity } from "./certificate-problems.ts";
import { reportOffsiteMetrics } from "./offsite-problems.ts";

export interface ClusterMetricsInput {
  readonly problems: readonly ClusterProblem[];
  readonly view: ClusterView;
  readonly certificates: readonly CertificateValidity[];
}

export function reportClusterMetrics(
  metrics: Metrics,
  { problems, view, certificates }: ClusterMetricsInput,
): void {
  for (const service of view.services.list()) {
    if (service.removed === true) continue;
    const labels = { service: service.spec.name };
    if (service.job === undefined) {
      const { running, desired } = countServiceTasks(view, service);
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
  for (const { kind = "other", subject = "", severity = "" } of problems) {
    metrics.gauge("skein_problem", 1, { kind, subject, severity });
  }
}
