/** Compose has no jobs: a service becomes one if another waits for it to complete. */
import type { ComposeDiagnostics, SpecFields } from "./findings.ts";
import type { StackService } from "./service.ts";

export function isComposeJob({ deploy: { mode } }: StackService): boolean {
  return "ReplicatedJob" in mode || "GlobalJob" in mode;
}

export function convertAwaitedToJobs(
  findings: ComposeDiagnostics,
  services: readonly StackService[],
): readonly StackService[] {
  const awaited = new Set(
    services
      .flatMap(({ dependsOn }) => dependsOn)
      .filter(({ condition }) => condition === "service_completed_successfully")
      .map(({ service }) => service),
  );
  return services.map((service) =>
    awaited.has(service.key) && !isComposeJob(service) ? toJob(findings, service) : service,
  );
}

function toJob(findings: ComposeDiagnostics, service: StackService): StackService {
  const { key, deploy } = service;
  for (const name of ["update", "rollback"] as const) {
    if (deploy[name] === undefined) continue;
    findings.ignore(`services.${key}.deploy.${name}_config`, "a job has no rolling updates");
  }
  // Compose does not restart a container unless the file says so.
  const restart = deploy.restart ?? { Condition: "none" };
  const mode = toJobMode(deploy.mode);
  return {
    ...service,
    deploy: { ...deploy, mode, restart, update: undefined, rollback: undefined },
  };
}

function toJobMode(mode: SpecFields): SpecFields {
  if ("Global" in mode) return { GlobalJob: {} };
  const tasks: unknown = Object(mode["Replicated"]).Replicas;
  return { ReplicatedJob: { MaxConcurrent: tasks, TotalCompletions: tasks } };
}
