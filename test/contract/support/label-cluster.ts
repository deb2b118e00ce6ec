/** An in-process cluster with the service `app_web`, and the ways to change that service. */

import type { ClusterProblem } from "@skein/common/api/status-response";
import type { Labels } from "@skein/common/model/labels/row";
import { expect } from "chai";
import { requestApi } from "../../support/api-client.ts";
import { FakeCluster } from "../../support/fake-cluster.ts";

export const USERS = "ann:$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/\n";

export const toBase64 = (text: string) => Buffer.from(text).toString("base64");

export interface Response {
  readonly status: number;
  /** The warnings, or the error. */
  readonly text: string;
  readonly body: ReturnType<typeof JSON.parse>;
}

export interface Deployment {
  readonly service?: object;
  readonly deploy?: object;
  readonly others?: object;
  /** Contents by key. */
  readonly secrets?: Labels;
  readonly configs?: Labels;
  readonly query?: Labels;
}

export class LabelCluster {
  readonly fake: FakeCluster;

  private constructor(fake: FakeCluster) {
    this.fake = fake;
  }

  static async start(): Promise<LabelCluster> {
    return new LabelCluster(await FakeCluster.start(1, 0));
  }

  get web() {
    return this.fake.store.view.serviceByName("app_web") ?? expect.fail("no service");
  }

  /** As a client sent them. */
  get labels(): Labels {
    return JSON.parse(this.web.spec.engine).Labels;
  }

  async send(
    route: string,
    body?: object,
    query: Labels = {},
    headers: Labels = {},
  ): Promise<Response> {
    const response = await requestApi(this.fake.managers[0]?.socket ?? "", route, {
      body,
      query,
      headers,
    });
    const json = Object(response.body);
    return {
      status: response.status,
      text: json.message ?? json.Warnings?.join("\n") ?? "",
      body: json,
    };
  }

  createSecret(Name: string, text: string) {
    return accepted(this.send("POST /secrets/create", { Name, Data: toBase64(text) }));
  }

  deploy(
    labels: Labels = {},
    { service, deploy, others, secrets = {}, configs = {}, query }: Deployment = {},
  ) {
    const mounts = { ports: ["8080:80"], volumes: ["data:/data", "/srv/a:/a", "/srv/b:/b"] };
    const web = {
      image: "host",
      command: "x",
      ...mounts,
      ...service,
      deploy: { labels, ...deploy },
    };
    const map = (files: Labels, convert: (text: string) => unknown) =>
      Object.fromEntries(Object.entries(files).map(([key, text]) => [key, convert(text)]));
    const Compose = {
      services: { web, ...others },
      volumes: { data: {} },
      secrets: map(secrets, () => ({ file: "./f" })),
      configs: map(configs, () => ({ file: "./f" })),
    };
    return this.send(
      "POST /skein/v1/stacks/app",
      { Compose, Secrets: map(secrets, toBase64), Configs: map(configs, toBase64) },
      query,
    );
  }

  /** Replaces the `skein.*` labels, as `docker stack deploy` and libraries do. */
  update(labels: Labels, more: object = {}, query: Labels = {}) {
    const own = Object.entries(this.labels).filter(([name]) => !name.startsWith("skein."));
    const body = {
      ...JSON.parse(this.web.spec.engine),
      ...more,
      Labels: { ...Object.fromEntries(own), ...labels },
    };
    return this.send("POST /services/app_web/update", body, {
      version: String(this.web.version),
      ...query,
    });
  }

  /** What the update supervisor does after a failure. */
  rollBackAutomatically(): void {
    const { id: serviceId, specIndex } = this.web;
    const status = { state: "rollback_started", startedAt: 0, message: "failed" } as const;
    this.fake.apply({ kind: "set-update-status", serviceId, specIndex, status, rollback: true });
  }

  async readTimeline(): Promise<string> {
    const { body } = await accepted(
      this.send("GET /skein/v1/timeline", undefined, { object: "app_web" }),
    );
    return JSON.stringify(body);
  }

  async listProblems(kind: string): Promise<readonly string[]> {
    const problems: ClusterProblem[] = (await this.send("GET /skein/v1/status")).body.problems;
    return problems
      .filter((row) => row.kind === kind)
      .map(({ object, problem, remedy }) => `${object}: ${problem}. ${remedy}`);
  }
}

export async function accepted(pending: Promise<Response>): Promise<Response> {
  const response = await pending;
  expect(response.status, response.text).to.be.within(200, 201);
  return response;
}
