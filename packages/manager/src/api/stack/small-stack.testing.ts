/** A test fixture: the stack `s`, on the planner, the store and all controllers. */
import { nextForceUpdate } from "@skein/common/api/force-update";
import { must } from "@skein/common/assert";
import type { SiteEntry } from "@skein/common/model/site";
import type { StackRevision, Timestamp } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import { fail } from "@skein/common/result";
import type { YamlTree } from "@skein/compose/tree";
import { SmallCluster } from "../../leader/orchestrator/small-cluster.testing.ts";
import { serviceSpecToEngine } from "../engine/service.ts";
import { buildServiceUpdate, createNameResolvers } from "../services.ts";
import { findServiceProblems } from "../status/service-problems.ts";
import { buildRollbackRequest, planStackDeployment, type StackDeployment } from "./deploy.ts";
import { adaptDirectUpdate } from "./direct-updates.ts";
import { findServiceRollback } from "./repeats.ts";
import type { StackRequest } from "./types.ts";

type EngineServiceSpec = ReturnType<typeof serviceSpecToEngine>;
export type Services = Readonly<Record<string, object>>;

export const AFTER_MIGRATION = { migrate: { condition: "service_completed_successfully" } };

export function program(release: number, more: object = {}): object {
  return { image: "host", command: ["run", `v${release}`], ...more };
}

export function shop(release: number, web: object = {}, condition = "none"): Services {
  return {
    migrate: program(release, {
      deploy: { mode: "replicated-job", restart_policy: { condition } },
    }),
    web: program(release, { depends_on: AFTER_MIGRATION, ...web }),
  };
}

export class SmallStack extends SmallCluster {
  /** The `--note` of each deployment. */
  note = "";
  /** Stands in for the measurement before a deployment. */
  siteEntries: readonly SiteEntry[] = [];
  /** Those of the configs in the following files. */
  contents: StackRequest["contents"];
  /** When the following commands started. By default, each starts when it is sent. */
  started: Timestamp | undefined;

  constructor(historyLimit = 5, commandVersion?: number) {
    super(historyLimit, commandVersion);
    this.capabilities.push("leases");
    this.join("w1");
  }

  deploy(services: Services, more: object = {}): StackDeployment {
    const compose = { services, ...more } as YamlTree;
    const { siteEntries, note } = this;
    return this.#write({ name: "s", compose, contents: this.contents, note, siteEntries });
  }
  rollBack(to?: number): StackDeployment {
    const request = buildRollbackRequest(must(this.view.stacks.list()[0], "stack"), to?.toString());
    if (!request.ok) throw new Error(request.error.message);
    return this.#write(request.value);
  }
  /** Updates a service by hand, as the API does. Returns the warnings. */
  edit(key: string, change: (spec: EngineServiceSpec) => object, rollback?: "previous") {
    const { view } = this;
    const service = this.named(key);
    if (rollback && findServiceRollback(view, service) === "running") return [];

    const defaults = { defaultDirectory: "/" };
    const body = change(serviceSpecToEngine(service.spec, false));
    const names = createNameResolvers(view);
    const write = buildServiceUpdate(service, {
      ...defaults,
      body,
      version: service.version,
      rollback,
      names,
    });
    if (!write.ok) throw new Error(write.error.message);

    const { command, warnings } = adaptDirectUpdate(view, service, write.value, defaults);
    this.apply(command);
    this.converge();
    return warnings;
  }
  scale(key: string, Replicas: number): void {
    this.edit(key, (spec) => ({ ...spec, Mode: { Replicated: { Replicas } } }));
  }
  label(key: string): void {
    this.edit(key, (spec) => ({ ...spec, Labels: { ...spec.Labels, team: "a" } }));
  }
  restart(key: string): readonly string[] {
    return this.edit(key, (spec) => {
      const ForceUpdate = nextForceUpdate(spec.TaskTemplate?.ForceUpdate);
      return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate } };
    });
  }
  editProgram(key: string, fields: object): void {
    this.edit(key, ({ TaskTemplate: task, ...spec }) => {
      const ContainerSpec = { ...task?.ContainerSpec, ...fields };
      return { ...spec, TaskTemplate: { ...task, ContainerSpec } };
    });
  }
  #write(request: StackRequest): StackDeployment {
    const secrets = { seal: () => fail("unused"), hasValue: () => fail("unused") };
    const plan = planStackDeployment(
      { ...request, started: this.started ?? this.readClock() },
      {
        view: this.view,
        newId: this.newId,
        secrets,
        defaultDirectory: "/",
      },
    );
    if (!plan.ok) throw new Error(plan.error.message);
    if (plan.value.command !== undefined) this.apply(plan.value.command);
    this.converge();
    return plan.value;
  }

  readClock(): Timestamp {
    return { index: this.view.index, time: this.now };
  }
  get revisions(): readonly StackRevision[] {
    return this.view.stacks.list()[0]?.revisions ?? [];
  }
  named(key: string) {
    return must(this.view.serviceByName(`s_${key}`), key);
  }
  running(key: string): readonly Task[] {
    return this.view
      .tasksOfService(this.named(key).id)
      .filter(({ status }) => status.state === "running");
  }
  versions(key: string): string {
    return this.running(key)
      .map(({ spec }) => spec.process.args.at(-1))
      .join();
  }
  end(key: string, state: "complete" | "failed"): void {
    const error = state === "failed" ? { error: "exit 1" } : {};
    this.report(must(this.running(key)[0], `task of ${key}`).id, { state, ...error });
    this.converge();
  }
  wait(): void {
    this.advance(60_000);
    this.converge();
  }
  problems(): readonly string[] {
    return this.view.services
      .list()
      .flatMap((service) => findServiceProblems(this.view, service, this.now))
      .map(({ problem }) => problem);
  }
}
