/** What a dialog shows, and when the dashboard's server makes the change. The API is a mock. */
import type { ApiClient, ApiRequest } from "@skein/cli/api/client";
import { type DashboardContext, handleDashboardCall } from "@skein/cli/dashboard/handlers";
import {
  encodeReadOnlyMessage,
  toShownCertificates,
  toShownWebhook,
} from "@skein/cli/dashboard/read-only";
import { must } from "@skein/common/assert";
import { fail, ok } from "@skein/common/result";
import type { ChangeReport } from "@skein/dashboard/details";
import {
  type DashboardCall,
  listNodeUpdateActions,
  scaleAction,
} from "@skein/dashboard/model/actions";
import { findCertificateProblems } from "@skein/manager/api/status/certificate-problems";
import { expect } from "chai";
import { scene } from "./scene.ts";

const TIME = "2026-01-01T00:00:00Z";
const ROW = { Version: { Index: 9 }, CreatedAt: TIME, UpdatedAt: TIME };
const UPDATE = "POST /services/s1/update";
const DRY_RUN = "POST /skein/v1/services/s1/update/dry-run";
const ROLLBACK = { do: "rollback", service: "web" } as const;

type Responder = (request: ApiRequest) => unknown;

function refuse(status: number, code: string, message: string): never {
  throw { status, code, message };
}

function buildService(replicas: number) {
  const Spec = {
    Name: "web",
    TaskTemplate: { ContainerSpec: { Image: "host" } },
    Mode: { Replicated: { Replicas: replicas } },
  };
  return { ...ROW, ID: "s1", Spec, Endpoint: {} };
}

function buildSecrets(SecretName: string): string {
  return JSON.stringify([{ File: { Name: "key" }, SecretID: `id-${SecretName}`, SecretName }]);
}

const SECRETS = "TaskTemplate.ContainerSpec.Secrets";
const HISTORY = [
  {
    version: 9,
    number: 3,
    current: true,
    changes: [{ path: SECRETS, before: buildSecrets("key-2"), after: buildSecrets("key-1") }],
  },
  { version: 7, number: 2, current: false, failed: true, changes: [] },
];

function buildNode(ID: string, Role: string) {
  const Spec = { Role, Availability: "active", Labels: {} };
  const Description = { Hostname: ID, TLSInfo: {} };
  return { ...ROW, ID, Spec, Description, Status: { State: "ready", Addr: "" } };
}

class MockCluster {
  /** The requests that would have changed something. */
  readonly writes: ApiRequest[] = [];
  readonly routes: Record<string, Responder>;

  constructor(routes: Record<string, Responder> = {}) {
    this.routes = {
      "GET /services/web": () => buildService(1),
      "GET /skein/v1/history/web": () => HISTORY,
      "POST /skein/v1/plan": () => refuse(400, "bad-request", "no plan"),
      [DRY_RUN]: () => ({ Warnings: null }),
      [UPDATE]: () => ({ Warnings: null }),
      ...routes,
    };
  }

  call(request: DashboardCall): Promise<ChangeReport> {
    const api = { call: async (sent: ApiRequest) => this.#respond(sent) } as ApiClient;
    const ctx = { watch: { api: () => api }, access: "full" } as DashboardContext;
    return handleDashboardCall(request, ctx) as Promise<ChangeReport>;
  }

  refusal(request: DashboardCall): Promise<string> {
    return this.call(request).then(
      () => "accepted",
      ({ message }: Error) => message,
    );
  }

  #respond(request: ApiRequest) {
    const respond = this.routes[`${request.method} ${request.path}`];
    if (respond === undefined)
      return fail({ status: 404, code: "no-route", message: "page not found" });
    try {
      const value = respond(request);
      if (/\/(update|rollback)$/.test(request.path)) this.writes.push(request);
      return ok(value);
    } catch (error) {
      return fail(error);
    }
  }
}

describe("dashboard: a dialog", () => {
  it("asks before it undoes a rollback, and names the failed version and its secret", async () => {
    const cluster = new MockCluster({
      [DRY_RUN]: ({ query }) =>
        query?.["no-undo"] ? refuse(409, "undoes-rollback", "It undoes one.") : { Warnings: ["w"] },
    });
    const { digest, ...report } = await cluster.call({ ...ROLLBACK, dryRun: true });
    expect(report).to.deep.equal({
      lines: ["To version 2 (ID 7, failed)"],
      changes: [{ path: SECRETS, summary: "key changed from key-1 to key-2" }],
      warnings: ["w"],
      question: { reason: "It undoes one.", text: "Undo the rollback?" },
    });
    expect(await cluster.refusal(ROLLBACK)).to.include("not confirmed\nIt undoes one.");
    expect(cluster.writes).to.deep.equal([]);

    await cluster.call({ ...ROLLBACK, shown: digest });
    expect(cluster.writes.map(({ query }) => query)).to.deep.equal([
      { version: "9", rollback: "previous" },
    ]);
  });

  it("lists no changes for a rollback that only joins a running one", async () => {
    const cluster = new MockCluster({ [DRY_RUN]: () => ({ Warnings: ["joins"], Changed: false }) });
    const report = await cluster.call({ ...ROLLBACK, dryRun: true });
    expect(report).to.deep.include({ lines: [], changes: undefined, warnings: ["joins"] });
  });

  const changes = [
    ROLLBACK,
    { do: "renew", service: "web" },
    { do: "scale", service: "web", replicas: 5 },
  ] as const;
  for (const change of changes) {
    it(`refuses "${change.do}" if the service changes just before the write`, async () => {
      const cluster = new MockCluster();
      const { digest: shown } = await cluster.call({ ...change, dryRun: true });
      cluster.routes[UPDATE] = () => {
        cluster.routes["GET /services/web"] = () => buildService(2);
        cluster.routes[UPDATE] = () => ({ Warnings: null });
        refuse(500, "version-conflict", "update out of sequence");
      };
      expect(await cluster.refusal({ ...change, shown })).to.include("changed since the preview");
      expect(await cluster.refusal({ ...change, shown })).to.include("changed since the preview");
      expect(cluster.writes).to.deep.equal([]);
    });
  }

  it("survives a write that leaves the spec alone, and then shows only new warnings", async () => {
    const cluster = new MockCluster({
      [DRY_RUN]: () => ({ Warnings: ["seen"] }),
      [UPDATE]: () => ({ Warnings: ["seen", "new"] }),
    });
    const { digest: shown } = await cluster.call({ ...ROLLBACK, dryRun: true });
    cluster.routes["GET /services/web"] = () => ({ ...buildService(1), Version: { Index: 12 } });
    expect((await cluster.call({ ...ROLLBACK, shown })).warnings).to.deep.equal(["new"]);
  });

  it("asks the question of skein scale about an empty replica", async () => {
    const risks = [{ service: "web", kind: "unshared-volume", subjects: ["data"] }];
    const counts = { replaced: 0, added: 1, removed: 0, unplaced: 0 };
    const plan = { service: "web", action: "update", changes: [], placement: [], ...counts, risks };
    const cluster = new MockCluster({ "POST /skein/v1/plan": () => plan });
    const scale = { do: "scale", service: "web", replicas: 2 } as const;
    const { question } = await cluster.call({ ...scale, dryRun: true });
    expect(question?.text).to.equal("Go on anyway?");
    expect(await cluster.refusal(scale)).to.include(
      "A second replica would serve from an empty copy",
    );
    expect(cluster.writes).to.deep.equal([]);
  });

  it("lists the changes of a stack's rollback, and sends the version that it showed", async () => {
    const Changes = [{ Kind: "service", Name: "s_web", Action: "update", Reasons: ["why"] }];
    const plan = { Changes, Revision: 2, Ignored: [], Warnings: [], SpecDigests: {}, Version: "a" };
    const cluster = new MockCluster({
      "GET /skein/v1/stacks/s": () => ({ Revisions: [] }),
      "POST /skein/v1/stacks/s/rollback/dry-run": () => plan,
      "POST /skein/v1/stacks/s/rollback": () => plan,
    });
    const rollback = { do: "rollbackStack", stack: "s", revision: 1 } as const;
    const { lines, digest: shown } = await cluster.call({ ...rollback, dryRun: true });
    expect(lines).to.deep.equal(["~ service s_web", "    why"]);
    await cluster.call({ ...rollback, shown });
    plan.Version = "b";
    expect(await cluster.refusal({ ...rollback, shown })).to.include("changed since the preview");
    expect(cluster.writes.map(({ query }) => query)).to.deep.equal([{ to: "1", version: "a" }]);
  });

  it("warns of an even number of managers, and shows a refusal to demote", async () => {
    const nodes = [buildNode("m", "manager"), buildNode("w", "worker")];
    const cluster = new MockCluster({
      "GET /nodes": () => nodes,
      "GET /nodes/m": () => nodes[0],
      "GET /nodes/w": () => nodes[1],
      "POST /skein/v1/nodes/w/update/dry-run": () => undefined,
      "POST /skein/v1/nodes/m/update/dry-run": () => refuse(400, "x", "it is the last manager"),
    });
    const { warnings } = await cluster.call({ do: "promote", node: "w", dryRun: true });
    expect(warnings.join()).to.match(/^2 managers: majority 2, survives no failure/);
    expect(await cluster.refusal({ do: "demote", node: "m", dryRun: true })).to.include(
      "last manager",
    );
  });

  it("has no command for a Replicas field without a whole number", () => {
    for (const text of ["", "-1", "1.5", "1e3", "1234567890"])
      expect(scaleAction("web", text), text).to.equal(undefined);
    expect(scaleAction("web", "0")?.command).to.equal("skein service scale web=0");
  });

  it("can drain a paused or reserved node", () => {
    const node = must(
      Object.values(scene().nodes).find(({ role }) => role === "worker"),
      "worker",
    );
    const actions = listNodeUpdateActions({ ...node, availability: "pause", reserved: true });
    expect(actions.map(({ label }) => label)).to.deep.equal(["Activate", "Drain", "Promote"]);
  });
});

describe("dashboard: a read-only link", () => {
  const NAME = "shop_tls";

  it("gets each problem of a secret or config without its name", () => {
    const expired = findCertificateProblems([{ name: NAME, notBefore: 0, notAfter: 1 }], 2);
    const problems = [
      ...expired.map(({ problem: text, ...problem }) => ({ ...problem, text })),
      { kind: "label-ignored", object: `config ${NAME}`, text: "a label is ignored", remedy: "" },
      { kind: "node-down", object: "node a", text: "down", remedy: `--label-add 'key=${NAME}'` },
      ...["certificate-unusable", "authentication-unavailable", "of-a-newer-manager"].map(
        (kind) => ({
          kind,
          object: "service web",
          text: `requests fail: secret not found: ${NAME} (label skein.tls)`,
          remedy: `Run: skein secret create ${NAME} -`,
        }),
      ),
    ];
    const state = scene();
    const cluster = { ...state.cluster, problems };
    for (const message of [
      { kind: "welcome", rights: "look", now: 0, state: { ...state, cluster } },
      { kind: "change", now: 0, cluster },
    ] as const) {
      const sent = encodeReadOnlyMessage(message);
      expect(sent).to.include("its certificate expired").and.include("TLS connections can fail");
      expect(sent).to.not.include(NAME);
    }
  });

  it("gets the whole state, but no arguments and no field that is not listed", () => {
    const state = scene();
    const withCommand = (fields: object) => {
      const rows = Object.entries(state.services).map(([key, row]) => [key, { ...row, ...fields }]);
      const services = Object.fromEntries(rows);
      return { kind: "welcome", rights: "look", now: 0, state: { ...state, services } } as const;
    };
    const sent = encodeReadOnlyMessage(withCommand({ command: "redis pw", added: "pw" }));
    expect(sent).to.equal(JSON.stringify(withCommand({ command: "redis" })));
  });

  it("gets no such name from a webhook or the list of certificates", () => {
    const firing = [
      { kind: "certificate-expired", subject: NAME },
      { kind: "crash-loop", subject: "web" },
    ];
    const rows = [
      { id: NAME, name: NAME, type: "manual", usedBy: [] },
      { id: "a", name: "shop.example", type: "automatic", usedBy: [] },
    ];
    const sent = JSON.stringify([
      toShownWebhook({ name: "ops", format: "json", delayMs: 0, firing }),
      toShownCertificates({ rows, notes: [] }),
    ]);
    expect(sent).to.include("web").and.include("shop.example").and.not.include(NAME);
  });
});
