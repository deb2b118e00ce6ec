/**
 * Whatever the API accepts, every manager can decode: the entry, the entries that the controllers
 * derive from it, and the snapshot that results. The cluster here lacks the last check of a real
 * leader (`encodeCommand`), so only the validation of requests can keep this true.
 *
 * A long run: SKEIN_FUZZ_SEED=7 SKEIN_FUZZ_REQUESTS=50000 npm test -- fuzz
 */
import { formatGoJson } from "@skein/common/api/go-json";
import { API_ROUTES } from "@skein/common/api/routes";
import { must } from "@skein/common/assert";
import { logIndex } from "@skein/common/ids";
import { ok } from "@skein/common/result";
import type { ApiBackend } from "@skein/manager/api/shell/backend";
import type { CommandEnvelope } from "@skein/manager/store/command";
import { decodeEnvelope, encodeEnvelope } from "@skein/manager/store/envelope";
import { createStore } from "@skein/manager/store/store";
import { expect } from "chai";
import { SimRandom } from "../sim/sim-random.ts";
import { type ApiResponse, requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";
import { createSetService, getVolumeSet } from "../support/fake-volume-sets.ts";
import { changed, listPaths, oddChange, overflows } from "./odd-values.ts";
import {
  BLOB_BYTES,
  CLIENT,
  DIGEST,
  IMAGE,
  NOT_WRITES,
  SMALL_TASK,
  type WriteRequest,
  writeRequests,
} from "./write-requests.ts";

const SEED = Number(process.env["SKEIN_FUZZ_SEED"] ?? 1);
const REQUESTS = Number(process.env["SKEIN_FUZZ_REQUESTS"] ?? 400);

/** A cluster with one object of each kind. It returns to that state after every request. */
class Bench {
  readonly problems = new Set<string>();
  accepted = 0;
  readonly #cluster: FakeCluster;
  readonly #replica = createStore();
  #entries: [number, CommandEnvelope][] = [];
  #start = { index: logIndex(0), bytes: new Uint8Array(0) as Uint8Array };

  constructor(cluster: FakeCluster) {
    this.#cluster = cluster;
  }

  async prepare(): Promise<readonly [string, WriteRequest][]> {
    const cluster = this.#cluster;
    const { view } = cluster.store;
    await cluster.addAuthority();
    const awaitMajority = () => Promise.resolve(ok(BLOB_BYTES));
    cluster.bundles = { awaitMajority } as unknown as ApiBackend["bundles"];
    const {
      id: nodeId,
      description,
      status,
    } = must(
      view.nodes.list().find((node) => node.manager),
      "a manager",
    );
    const served = { ...description, apiAddress: "127.0.1.1:2376" };
    cluster.apply({
      kind: "describe-node",
      nodeId,
      session: must(status.session, "its session"),
      description: served,
    });
    await this.#createObjects();
    await this.#createSets();
    cluster.settle();
    this.#start = { index: view.index, bytes: cluster.store.snapshot() };
    cluster.onEntry = (index, envelope) => this.#entries.push([index, envelope]);
    const set = getVolumeSet(cluster, "with-standby");
    const rows: Record<string, { id: string; version: number } | undefined> = {
      service: view.serviceByName("service"),
      config: view.configByName("config"),
      secret: view.secretByName("secret"),
      node: view.nodes.list().find((node) => node.manager === undefined),
      swarm: view.cluster,
      volume: view.volumes.list()[0],
      set,
      retired: { id: must(set.retired[0], "a retired copy").id, version: 0 },
    };
    const row = (name: string) => must(rows[name], name);
    const all = writeRequests({
      id: (name) => row(name).id,
      version: (name) => String(row(name).version),
    });
    return Object.entries(all).flatMap(([route, list]) =>
      list.map((one): [string, WriteRequest] => [route, one]),
    );
  }

  /** Sends the request, and notes under `label` what a replica could not read afterwards. */
  async check(route: string, request: WriteRequest, label: string): Promise<ApiResponse> {
    const { index, bytes } = this.#start;
    for (const store of [this.#cluster.store, this.#replica]) store.restore(index, bytes);
    this.#entries = [];
    const response = await this.#send(route, request);
    this.#cluster.settle();
    if (response.status < 300) this.accepted += 1;
    const isBug = /a bug in Skein|internal error/.test(String(response.message));
    const problem = isBug
      ? `${response.message} ${JSON.stringify(this.#cluster.log.at(-1))}`
      : this.#replicate();
    if (problem !== undefined) this.problems.add(`${route} ${label}: ${problem.slice(0, 400)}`);
    return response;
  }

  #replicate(): string | undefined {
    if (this.#entries.length === 0) return undefined;
    try {
      for (const [index, envelope] of this.#entries) {
        const decoded = decodeEnvelope(encodeEnvelope(envelope));
        if (!decoded.ok) return `${envelope.command.kind}: ${decoded.error.reason}`;
        const applied = this.#replica.apply(logIndex(index), decoded.value);
        if (!applied.ok && applied.error.code === "bug") return applied.error.message;
      }
    } catch (error) {
      return String(error);
    }
    const joining = createStore();
    const restored = joining.restore(this.#replica.view.index, this.#replica.snapshot());
    if (!restored.ok) return `snapshot: ${restored.error.reason}`;
    return joining.digest() === this.#replica.digest() ? undefined : "the snapshot differs";
  }

  #send(route: string, { id, query, body }: WriteRequest): Promise<ApiResponse> {
    // Longer parameters exceed the size of a request's head.
    const encoded = (text: unknown): string =>
      encodeURIComponent(Buffer.from(String(text).slice(0, 1500)).toString());
    const search = Object.entries(query ?? {}).map((pair) => pair.map(encoded).join("="));
    const target = `${route.replace("{id}", () => encoded(id))}?${search.join("&")}`;
    const text = body === undefined ? {} : { text: formatGoJson(body) };
    return requestApi(this.#cluster.managers[0]?.socket ?? "", target, text);
  }

  async #createSets(): Promise<void> {
    const move = (id: string) => this.#send("POST /skein/v1/volumes/{id}/move", { id });
    await createSetService(this.#cluster, "with-standby");
    await move("with-standby");
    await createSetService(this.#cluster, "with-move");
    await move("with-move");
  }

  async #createObjects(): Promise<void> {
    const create = async (route: string, body: unknown, more: WriteRequest = {}): Promise<void> => {
      const { status, message } = await this.#send(route, { ...more, body });
      expect(status, `${route}: ${message}`).to.be.below(300);
    };
    const service = { Name: "service", TaskTemplate: SMALL_TASK };
    await create("POST /services/create", service);
    const version = String(this.#cluster.store.view.serviceByName("service")?.version);
    await create("POST /services/service/update", service, { query: { version } });
    await create("POST /configs/create", { Name: "config", Data: "eA==" });
    await create("POST /secrets/create", { Name: "secret", Data: "eA==" });
    await create("POST /networks/create", { Name: "network", Driver: "overlay" });
    await create("POST /skein/v1/bundles/bundle", { Digest: DIGEST });
    await create("POST /skein/v1/images", { action: "put", image: IMAGE });
    await create("POST /skein/v1/clients", CLIENT);
    await create("POST /skein/v1/alerts", { url: "https://hooks.example/a" });
    const worker = this.#cluster.store.view.nodes.list().find(({ manager }) => !manager);
    await create("POST /skein/v1/volumes/volume/claim", undefined, {
      query: { node: worker?.id ?? "" },
    });
    for (const command of ["true", "false"]) {
      const services = { app: { image: "host", command, deploy: { replicas: 0 } } };
      await create("POST /skein/v1/stacks/stack", { Compose: { services } });
    }
  }
}

describe("every write that the API accepts decodes on every manager", function () {
  this.timeout(120_000 + REQUESTS * 100);
  let cluster: FakeCluster;
  let bench: Bench;
  let requests: readonly [string, WriteRequest][];
  before(async () => {
    cluster = await FakeCluster.start(1, 1);
    bench = new Bench(cluster);
    requests = await bench.prepare();
  });
  beforeEach(() => bench.problems.clear());
  after(() => cluster.close());

  it("has an accepted request for each route that writes", async () => {
    const routes = API_ROUTES.filter(
      ({ method, scope }) => scope === "cluster" && method !== "GET",
    );
    const covered = new Set([...requests.map(([route]) => route), ...Object.keys(NOT_WRITES)]);
    expect([...covered]).to.have.members(routes.map(({ method, path }) => `${method} ${path}`));
    for (const [route, request] of requests) {
      const { status, message } = await bench.check(route, request, "unchanged");
      expect(status, `${route}: ${message}`).to.be.below(300);
    }
    expect(bench.problems.size, [...bench.problems].join("\n")).to.equal(0);
  });

  it("with each field too large", async () => {
    for (const [route, request] of requests) {
      for (const [path, value] of listPaths(request)) {
        for (const change of overflows(value)) {
          await bench.check(route, Object(changed(request, path, change)), path.join("."));
        }
      }
    }
    expect(bench.problems.size, [...bench.problems].join("\n")).to.equal(0);
  });

  it(`with odd values in random fields (SKEIN_FUZZ_SEED=${SEED})`, async () => {
    const random = new SimRandom(SEED);
    const places = requests.flatMap(([route, request]) =>
      listPaths(request).map(([path]) => ({ route, request, path })),
    );
    const before = bench.accepted;
    for (let count = 0; count < REQUESTS; count += 1) {
      const { route, request, path } = must(places[random.below(places.length)], "a place");
      const odd = changed(request, path, oddChange(random));
      await bench.check(route, Object(odd), path.join("."));
    }
    expect(bench.problems.size, [...bench.problems].join("\n")).to.equal(0);
    expect(bench.accepted - before, "requests accepted").to.be.above(REQUESTS / 5);
  });
});
