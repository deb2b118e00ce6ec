/** The shapes of public Compose files, and the programs that the simulator runs in them. */
import { isTaskWanted } from "@skein/manager/leader/orchestrator/slot-state";
import type { ProgramFault, Release } from "../../support/bad-releases.ts";
import type { SimApp, Visit } from "./ingress.ts";
import type { Program, ProgramLoader, SimProcess, SmallSite } from "./small-site.ts";
import { describeProgram, describeWeb } from "./stack.ts";

export interface Shape {
  readonly proxy?: { readonly depends_on?: readonly string[] };
  readonly hasUploads?: boolean;
  readonly hasWorker?: boolean;
  readonly migrates?: "at start" | "in a job";
  /** The production page's settings: a domain, several replicas and `start-first`. */
  readonly ours?: { readonly replicas: number; readonly policy?: string };
}

export const SHAPES: Readonly<Record<string, Shape>> = {
  plain: {},
  "own proxy": { proxy: { depends_on: ["web"] } },
  "own proxy without depends_on": { proxy: {} },
  "uploads volume": { hasUploads: true },
  "migration at start": { migrates: "at start" },
  "side worker": { hasWorker: true },
  ours: { ours: { replicas: 2 }, hasWorker: true, migrates: "in a job" },
};

/** What version 2 changes outside its own tasks, so that version 1 no longer works. */
export type Legacy =
  /** Version 1 refuses to start, but a task that runs goes on working. */
  | "a schema that is refused"
  /** Version 1 answers with 500. */
  | "a renamed column"
  /** The database gets a new version too, which accepts only the new password. */
  | "a new password";

export interface Scenario {
  readonly shape: Shape;
  /** The faults of version 2, and those that version 1 gets after its deployment. */
  readonly release: Release;
  readonly before?: Release | undefined;
  readonly legacy?: Legacy | undefined;
  /** Version 2 of `web` changes files in its volume. */
  readonly writes?: boolean | undefined;
  /** The versions of `web` that open a metrics port and a random one before anything else. */
  readonly metricsIn?: readonly number[] | undefined;
  readonly bootMs: number;
  readonly stopMs: number;
  /** How `web` answers if its version and the database let it. */
  readonly serve?: (visit: Visit) => ReturnType<SimApp>;
}

interface ServiceEntry {
  [key: string]: unknown;
  deploy?: { readonly update_config?: object };
}

const PORT = 8080;
const MIGRATION_MS = 200;
const OK = { status: 200, afterMs: 5 };
const ERROR = { status: 500, afterMs: 5 };

export function getPort({ ours }: Shape): number {
  return ours ? 443 : PORT;
}

/** `update` is added to the `update_config` of each service. */
export function describeFile(scenario: Scenario, version: number, update?: object): object {
  const { proxy, hasUploads, hasWorker, migrates, ours } = scenario.shape;
  const ports = [`${PORT}:3000`];
  const hasJob = migrates === "in a job";
  const after = hasJob && {
    depends_on: { migrate: { condition: "service_completed_successfully" } },
  };

  const dbVersion = scenario.legacy === "a new password" ? version : 1;
  const services: Record<string, ServiceEntry> = {
    db: { ...describeProgram("db", dbVersion), volumes: ["data:/data"] },
    web: {
      ...(ours ? describeWeb(version, ours.replicas, ours) : describeProgram("web", version)),
      ...(!ours && !proxy && { ports }),
      ...(hasUploads && { volumes: ["uploads:/uploads"] }),
      ...after,
    },
    ...(proxy && { proxy: { ...describeProgram("proxy", 1), ports, ...proxy } }),
    ...(hasWorker && { worker: { ...describeProgram("worker", version), ...after } }),
  };
  for (const service of update ? Object.values(services) : []) {
    const update_config = { ...service.deploy?.update_config, ...update };
    service.deploy = { ...service.deploy, update_config };
  }

  const deploy = { mode: "replicated-job", restart_policy: { condition: "none" } };
  const job = hasJob && { migrate: { ...describeProgram("migrate", version), deploy } };
  return { services: { ...services, ...job }, volumes: { data: {}, uploads: {} } };
}

/** The programs of one stack, with the database that they share. */
export class SimPrograms {
  readonly #scenario: Scenario;
  #schema = 1;
  #databaseBootMs = 1000;

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
  }

  /** False once version 2 has left something that version 1 cannot use. */
  get isOldVersionUsable(): boolean {
    return this.#scenario.legacy === undefined || this.#schema === 1;
  }

  /** The database's next task recovers for this long before it listens. */
  crashDatabase(site: SmallSite, recoveryMs: number): void {
    this.#databaseBootMs = recoveryMs;
    for (const process of site.list("db")) site.exit(process, 1);
  }

  readonly load: ProgramLoader = (role, version, site) => {
    const { release, before = {}, shape, legacy, stopMs } = this.#scenario;
    const hasSucceeded = site.stack.revisions[0]?.outcome === "succeeded";
    const faults = version === 2 ? release : hasSucceeded ? before : {};
    switch (role) {
      case "db":
        if (legacy === "a new password") this.#schema = Math.max(this.#schema, version);
        return { listensAfterMs: this.#databaseBootMs, stopMs: 200, writes: true };
      case "proxy":
        return { listensAfterMs: 100, stopMs: 100, respond: createProxy(site) };
      case "worker":
        return { exit: toCrash(faults.worker), stopMs };
      case "migrate":
        return {
          exit: this.#migrate(version, faults) ?? { afterMs: MIGRATION_MS, code: 0 },
          stopMs,
        };
      default: {
        const failure = shape.migrates === "in a job" ? undefined : this.#migrate(version, faults);
        return failure ? { exit: failure, stopMs } : this.#loadWeb(version, faults.web ?? {}, site);
      }
    }
  };

  /** Returns the program's exit if the migration fails. */
  #migrate(version: number, { migrate }: Release): Program["exit"] {
    const { legacy } = this.#scenario;
    if (migrate === undefined && legacy !== "a new password")
      this.#schema = Math.max(this.#schema, version);
    return toCrash(migrate);
  }

  #loadWeb(version: number, fault: ProgramFault, site: SmallSite): Program {
    const { legacy, bootMs, stopMs, writes, metricsIn, serve = () => OK } = this.#scenario;
    if (legacy === "a schema that is refused" && version < this.#schema)
      return { exit: { afterMs: bootMs, code: 1 }, stopMs };

    const warmAt = site.clock.now() + bootMs + (fault.warmsUpMs ?? 0);
    const respond = (visit: Visit): ReturnType<SimApp> => {
      const db = site.list("db").find(({ accepts }) => accepts);
      if (site.clock.now() < warmAt) return { status: 503, afterMs: 1 };
      if (site.clock.now() >= warmAt + (fault.failsAfterMs ?? Infinity)) return ERROR;
      if (fault.refusesWith) return { status: fault.refusesWith, afterMs: 1 };
      if (fault.onRequest === "hang") return { status: 500, afterMs: Infinity };
      if (fault.onRequest === "error" || db === undefined) return ERROR;
      if (legacy === "a new password" && version !== db.version) return ERROR;
      if (legacy === "a renamed column" && version !== this.#schema) return ERROR;
      return serve(visit);
    };
    return {
      listensAfterMs: fault.listensAfterMs ?? bootMs,
      hasWrongPort: fault.hasWrongPort,
      sidePorts: metricsIn?.includes(version) ? [9090, 40_000 + version] : undefined,
      exit: toCrash(fault),
      stopMs,
      writes: writes && version === 2,
      respond,
    };
  }
}

function toCrash({ crashesAfterMs }: ProgramFault = {}): Program["exit"] {
  return crashesAfterMs === undefined ? undefined : { afterMs: crashesAfterMs, code: 1 };
}

/** As nginx does, it keeps its connection to a task for as long as that task accepts requests. */
function createProxy(site: SmallSite): NonNullable<Program["respond"]> {
  const isRouted = ({ task, accepts }: SimProcess): boolean =>
    accepts && isTaskWanted(site.cluster.view.tasks.get(task.id) ?? task);
  let upstream: SimProcess | undefined;
  return (visit) => {
    if (!upstream?.accepts) upstream = site.list("web").find(isRouted);
    return upstream?.program.respond?.(visit) ?? { status: 502, afterMs: 1 };
  };
}
