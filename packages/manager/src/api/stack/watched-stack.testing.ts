/** A test fixture: a small stack whose site and volumes the leader watches. */
import { must } from "@skein/common/assert";
import { secretId } from "@skein/common/ids";
import { DeploymentWatcher, needsWatcher } from "../../leader/deployments/watcher.ts";
import { program, type Services, SmallStack } from "./small-stack.testing.ts";

export const START_FIRST = { deploy: { replicas: 3, update_config: { order: "start-first" } } };
export const PAUSES = { deploy: { update_config: { failure_action: "pause" } } };
export const NO_RESTART = { restart: "no" };
export const DATA = { volumes: ["data:/data"] };
export const NOWHERE = { deploy: { placement: { constraints: ["node.hostname==none"] } } };

export const PUBLISHED = { ports: ["80:80"] };

export function app(version: number, web: object = {}, worker: object = {}): Services {
  return { web: program(version, { ...PUBLISHED, ...web }), worker: program(version, worker) };
}

export class Stack extends SmallStack {
  /** Whether `GET /` succeeds, given the versions that run. */
  answers: (state: string) => boolean = () => true;
  isUntouched = false;
  probes = 0;
  startsTasks = true;
  readonly #watcher = new DeploymentWatcher();

  constructor(historyLimit?: number, commandVersion?: number) {
    super(historyLimit, commandVersion);
    for (const name of ["old", "new"]) {
      const spec = { name, labels: {}, data: { key: "k", box: new Uint8Array(1) } };
      this.apply({ kind: "create-secret", secretId: secretId(name), spec });
    }
  }
  override oblige(): void {
    if (this.startsTasks) super.oblige();
  }
  override deploy(services: Services, more: object = {}) {
    const secrets = { old: { external: true }, new: { external: true } };
    return super.deploy(services, { volumes: { data: {} }, secrets, ...more });
  }
  /** From here on, the leader watches a site without visitors. */
  watchSite(answers: Stack["answers"]): this {
    const before = { requests: 5, failures: 0 };
    this.siteEntries = [{ port: 80, before, wasUp: true, isProbed: true, hasLongPolls: false }];
    this.answers = answers;
    return this;
  }
  /** Polls twice a second, as the leader does. */
  pass(seconds: number): this {
    for (let poll = 0; poll < 2 * seconds && needsWatcher(this.view); poll += 1) {
      const effects = this.#watcher.poll(this.context, { tasks: new Map(), entries: new Map() });
      for (const command of effects.commands) this.apply(command);
      for (const { done } of effects.probes)
        done({ outcome: this.answers(this.state) ? "answered" : "failed" });
      for (const { services, toCommand } of effects.volumeChecks)
        this.apply(toCommand(services.map(() => this.isUntouched)));
      this.probes += effects.probes.length;
      this.advance(500);
      this.converge();
    }
    return this;
  }
  finish(): this {
    if (this.siteEntries.length > 0 || this.isUntouched) this.pass(180);
    for (let minute = 0; minute < 3; minute += 1) this.wait();
    return this;
  }
  release(services: Services, more?: object): this {
    this.deploy(services, more);
    if ("migrate" in services) this.end("migrate", "complete");
    return this.finish();
  }
  /** Ends the service's newest task. */
  crash(key: string): this {
    const newest = this.running(key).toSorted((a, b) => b.taskIndex - a.taskIndex)[0];
    this.report(must(newest, key).id, { state: "failed", error: "exit 1" });
    this.converge();
    return this;
  }
  fail(services: Services, key = "web"): this {
    this.deploy(services);
    return this.crash(key).finish();
  }
  /** "web=v1 worker=v2" */
  get state(): string {
    const keys = this.view.services.list().map(({ spec }) => spec.name.slice(2));
    return keys
      .sort()
      .map((key) => `${key}=${this.versions(key)}`)
      .join(" ");
  }
  get outcomes(): string {
    return this.revisions.map(({ outcome }) => outcome).join(" ");
  }
  get failed() {
    return this.revisions.find(({ failure }) => failure);
  }
  row(key: string) {
    const { undo } = this.revisions.findLast(({ failure }) => failure)?.failure ?? {};
    return undo?.find(({ service }) => service === `s_${key}`);
  }
  undo(key: string): string | undefined {
    return this.row(key)?.reason ?? this.row(key)?.action;
  }
}

export function live(services = app(1)): Stack {
  return new Stack().release(services);
}
