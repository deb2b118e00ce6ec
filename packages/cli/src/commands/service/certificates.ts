/** Waits briefly for the first certificates of a service's domains, and says why one is missing. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ApiService } from "@skein/common/api/objects";
import { getCertificateSecretName } from "@skein/common/model/domain";
import { listDomainHosts } from "@skein/common/model/redirect";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import type { ProgressLine } from "../../output/progress.ts";

/** An order usually takes a few seconds. The cluster goes on after the command has ended. */
const CERTIFICATE_WAIT_MS = 20_000;
const CERTIFICATE_POLL_MS = 500;

/** Returns a notice for each domain that has no certificate. */
export async function waitForCertificates(
  api: ApiClient,
  { Spec: { Labels: labels = {}, Name: name } }: ApiService,
  progress: ProgressLine,
): Promise<readonly string[]> {
  if (labels["skein.tls"] !== undefined) return [];
  const deadline = performance.now() + CERTIFICATE_WAIT_MS;
  const notices: string[] = [];
  for (const host of listDomainHosts(labels)) {
    const path = `/secrets/${encodeURIComponent(getCertificateSecretName(host))}`;
    while (!(await api.call({ method: "GET", path })).ok) {
      const problem = await findProblem(api, host);
      if (problem !== undefined || performance.now() > deadline) {
        notices.push(problem ?? `${host} has no certificate yet. Run: skein explain ${name}`);
        break;
      }
      progress.update(`${name}: waiting for the certificate of ${host}`);
      await sleep(CERTIFICATE_POLL_MS);
    }
  }
  return notices;
}

async function findProblem(api: ApiClient, host: string): Promise<string | undefined> {
  const status = await tryCallRoute(api, "GET /skein/v1/status");
  const problems = status.ok && "problems" in status.value ? status.value.problems : [];
  const found = problems.find(
    ({ kind, subject }) => kind === "certificate-not-issued" && subject === host,
  );
  return found && `Warning: ${found.problem}\nTo fix it, ${found.remedy}`;
}
