/** `GET /metrics` of a manager node: its manager's series, its worker's, and the cluster's. */
import { metricsReply } from "@skein/common/system/http/system-routes";
import { createMetrics, mergeMetricsTexts } from "@skein/common/system/telemetry/metrics";
import { reportClusterMetrics } from "../../status/cluster-metrics.ts";
import { listCertificateValidities } from "../certificate-validity.ts";
import type { ApiHandler } from "../handler.ts";
import { readCurrentProblems } from "../read-status.ts";
import { pollNodeText } from "../workers/request.ts";

/** How long a scrape waits for the worker. Prometheus waits 10 s by default. */
const WORKER_METRICS_TIMEOUT_MS = 3000;
/** Size of a worker's metrics. Its registries bound the number of series far below this. */
const WORKER_METRICS_BYTES_MAX = 16 * 1024 * 1024;
/** Series of one of the cluster's metrics, which have one for each service. */
const CLUSTER_SERIES_MAX = 10_000;

export const metricsHandler: ApiHandler = async (backend) => {
  const { config, view } = backend;
  const worker = await pollNodeText(backend, config.nodeId, {
    path: "/metrics",
    signal: AbortSignal.timeout(WORKER_METRICS_TIMEOUT_MS),
    timeoutMs: WORKER_METRICS_TIMEOUT_MS,
    bytesMax: WORKER_METRICS_BYTES_MAX,
  });
  // A new registry for each scrape, so that the series of a removed service end.
  const labels = { process: "manager", node: config.name };
  const metrics = createMetrics({ labels, seriesMax: CLUSTER_SERIES_MAX });
  metrics.gauge("skein_worker_up", worker.ok ? 1 : 0);
  if (backend.status().leader !== undefined) {
    const certificates = listCertificateValidities(backend);
    reportClusterMetrics(metrics, { problems: readCurrentProblems(backend), view, certificates });
  }
  const texts = [await backend.metricsText(), metrics.text(), worker.ok ? worker.value : ""];
  return metricsReply(mergeMetricsTexts(texts));
};
