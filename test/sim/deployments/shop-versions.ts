/** The versions of the shop that an operator has written, and their Compose files. */
import type { ServiceSpec, TaskSpec } from "@skein/common/model/service";
import type { StackRevision } from "@skein/common/model/stack";
import { SHOP_HOST } from "./ingress.ts";
import { type Deploy, type ServerRole, type ShopShape, TRIAL_MS } from "./rounds.ts";
import type { Program, Role } from "./sim-shop.ts";
import { describeProgram } from "./stack.ts";

const OTHER_NAMES: Readonly<Record<string, string>> = {
  web: "site",
  site: "web",
  worker: "cron",
  cron: "worker",
};

export class ShopVersions {
  /** The version in the file. */
  newest = 0;
  readonly #shape: ShopShape;
  readonly #deploys = new Map<number, Deploy>();
  readonly #names: Record<ServerRole, string> = { web: "web", worker: "worker" };

  constructor(shape: ShopShape) {
    this.#shape = shape;
  }

  add(deploy: Deploy): void {
    this.newest += 1;
    this.#deploys.set(this.newest, deploy);
    const { renames } = deploy;
    if (renames) this.#names[renames] = OTHER_NAMES[this.#names[renames]] ?? renames;
  }

  /** The role whose program is faulty. A version that was set by hand has none. */
  getBadRole(version: number): Role | undefined {
    return this.#deploys.get(version)?.fault?.role;
  }

  getProgram(role: Role, version: number): Program {
    const { fault, migrationMs = 0 } = this.#deploys.get(version) ?? {};
    if (fault?.role !== role) return { endsAfterMs: migrationMs };
    return fault.crashesAfterMs ? { crashesAfterMs: fault.crashesAfterMs } : { onRequest: "error" };
  }

  describeFile(): object {
    const { replicas, order, entry, statesRollback } = this.#shape;
    const version = this.newest;
    const after = { depends_on: { migrate: { condition: "service_completed_successfully" } } };
    const update = {
      monitor: `${TRIAL_MS}ms`,
      ...(statesRollback && { failure_action: "rollback" }),
    };
    const labels = entry === "domain" ? { "skein.domain": `${SHOP_HOST}:3000` } : {};

    const web = {
      ...describeProgram("web", version),
      ...after,
      ...(entry === "port" && { ports: ["443:3000"] }),
      deploy: { replicas, labels, update_config: { ...update, order } },
    };
    const worker = {
      ...describeProgram("worker", version),
      ...after,
      deploy: { labels: { "skein.singleton": "true" }, update_config: update },
    };
    const migrate = {
      ...describeProgram("migrate", version),
      deploy: { mode: "replicated-job", restart_policy: { condition: "none" } },
    };
    return { services: { [this.#names.web]: web, [this.#names.worker]: worker, migrate } };
  }
}

export function readVariable({ process }: TaskSpec, name: string): string | undefined {
  return process.env.find((entry) => entry.startsWith(`${name}=`))?.slice(name.length + 1);
}

export function readRole(task: TaskSpec): Role {
  return readVariable(task, "ROLE") as Role;
}

export function readVersion(task: TaskSpec): number {
  return Number(readVariable(task, "V"));
}

/** The version that was deployed or rolled back to. A kept service may have a later one. */
export function readRevisionVersion({ compose }: Pick<StackRevision, "compose">): number {
  const services: Record<string, { environment: { V: string } }> = JSON.parse(compose).services;
  return Math.min(...Object.values(services).map(({ environment }) => Number(environment.V)));
}

export function countReplicas({ mode }: ServiceSpec): number {
  return mode.kind === "replicated" ? mode.replicas : 0;
}
