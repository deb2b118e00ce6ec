/**
 * Any manager responds to a request. Covers forwarding, waiting for a leader, idempotent retries,
 * and writes whose outcome is unknown.
 */
import http from "node:http";
import { NO_LEADER_MESSAGE } from "@skein/common/api/api-version";
import { LEADER_WAIT_MS } from "@skein/manager/limits";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";
import { pause, within } from "../support/wait.ts";

const CONFIG = { Name: "cf", Data: "eA==" };

describe("engine-api: leadership", () => {
  let cluster: FakeCluster;
  const socket = (index: number): string => cluster.managers[index]?.socket ?? "";
  beforeEach(async () => {
    cluster = await FakeCluster.start(3, 1);
  });
  afterEach(() => cluster.close());

  it("forwards reads and writes to the leader, byte for byte", async () => {
    const created = await requestApi(socket(1), "POST /configs/create", { body: CONFIG });
    expect(created.status).to.equal(201);
    const here = await requestApi(socket(0), "GET /configs/cf");
    const there = await requestApi(socket(2), "GET /configs/cf");
    expect(there.bytes.equals(here.bytes)).to.equal(true);
    expect(there.headers["content-type"]).to.equal("application/json");
    const rejected = await requestApi(socket(1), "POST /configs/create", { body: CONFIG });
    expect([rejected.status, rejected.message]).to.deep.equal([
      409,
      "rpc error: code = AlreadyExists desc = config cf already exists",
    ]);
  });

  it("reuses a connection to the leader for many requests", async () => {
    for (let index = 0; index < 30; index += 1) {
      const response = await requestApi(socket(1), "GET /nodes");
      expect(response.status).to.equal(200);
    }
    expect(cluster.dials).to.be.lessThan(5);
  });

  it("carries many writes at once over one link, each with its own answer", async () => {
    const names = Array.from({ length: 60 }, (_, n) => `c${n % 40}`);
    const responses = await Promise.all(
      names.map((Name) =>
        requestApi(socket(1), "POST /configs/create", { body: { Name, Data: "eA==" } }),
      ),
    );
    expect(responses.filter(({ status }) => status === 201)).to.have.length(40);
    const twice = responses.filter(({ status }) => status === 409).map(({ message }) => message);
    expect(new Set(twice).size, "names refused").to.equal(20);
    expect(cluster.dials).to.equal(1);
  });

  it("forwards a long body and a malformed body unchanged", async () => {
    const body = { Name: "long", Data: Buffer.alloc(200_000, "x").toString("base64") };
    expect((await requestApi(socket(1), "POST /configs/create", { body })).status).to.equal(201);
    const [here, there] = await Promise.all(
      [0, 1].map((n) => requestApi(socket(n), "POST /configs/create", { body: { Name: 7 } })),
    );
    expect([there?.status, there?.message]).to.deep.equal([here?.status, here?.message]);
  });

  it("waits for a leader to appear, so that a client does not see the failover", async () => {
    cluster.leader = undefined;
    setTimeout(() => (cluster.leader = 2), 300);
    const response = await requestApi(socket(0), "POST /configs/create", { body: CONFIG });
    expect(response.status).to.equal(201);
  });

  for (const [through, index] of Object.entries({ "the leader": 0, "a follower": 1 })) {
    it(`waits for the successor of a leader that stalls on a request to ${through}`, async () => {
      cluster.beforeRead = async () => {
        cluster.beforeRead = undefined;
        await pause(LEADER_WAIT_MS);
        cluster.leader = undefined;
        setTimeout(() => (cluster.leader = 2), 100);
      };
      const response = await requestApi(socket(index), "GET /nodes");
      expect(response.status, String(response.message)).to.equal(200);
    });
  }

  it("switches from a frozen leader to its successor as soon as there is one", async () => {
    cluster.frozen = 0;
    setTimeout(() => (cluster.leader = 2), 300);
    const request = requestApi(socket(1), "POST /configs/create", { body: CONFIG });
    // Without a new leader, the request to the frozen one would time out after 5 s.
    const response = await within(4500, "the successor responds", request);
    expect(response.status).to.equal(201);
  });

  it("returns Docker's no-leader error, but serves what needs no quorum", async () => {
    cluster.leader = undefined;
    const response = await requestApi(socket(0), "GET /services");
    expect([response.status, response.message]).to.deep.equal([500, NO_LEADER_MESSAGE]);
    for (const path of ["/_ping", "/version", "/info", "/metrics", "/skein/v1/status"]) {
      expect((await requestApi(socket(0), `GET ${path}`)).status, path).to.equal(200);
    }
    const info = await requestApi(socket(0), "GET /info");
    expect(info.body).to.have.nested.property("Swarm.Error", NO_LEADER_MESSAGE);
    const status = await requestApi(socket(0), "GET /skein/v1/status");
    expect(status.body).to.include({ stale: true, leader: null });
  });

  it("says in the response to a ping whether it leads", async () => {
    const pings = await Promise.all([0, 1].map((n) => requestApi(socket(n), "GET /_ping")));
    expect(pings.map(({ headers }) => headers["x-skein-leader"])).to.deep.equal(["true", "false"]);
  });

  it("does not forward a request twice", async () => {
    const headers = { "x-skein-forwarded-by": "someone" };
    const response = await requestApi(socket(1), "GET /services", { headers });
    expect(response.headers["x-skein-not-leader"]).to.equal("1");
    expect(response.status).to.equal(500);
  });

  it("repeats a write whose response was lost, with one effect", async () => {
    await requestApi(socket(1), "GET /nodes");
    cluster.dropConnections();
    cluster.breakAfterDelivery = 1;
    const response = await requestApi(socket(1), "POST /configs/create", { body: CONFIG });
    expect(response.status).to.equal(201);
    expect(cluster.breakAfterDelivery).to.equal(0);
    const list = await requestApi(socket(0), "GET /configs");
    expect(list.body).to.have.length(1);
  });

  it("repeats a removal whose response was lost, and gives the first response", async () => {
    await requestApi(socket(0), "POST /configs/create", { body: CONFIG });
    cluster.breakAfterDelivery = 1;
    const response = await requestApi(socket(1), "DELETE /configs/cf");
    expect(response.status).to.equal(204);
  });

  it("returns the first response to a retried update of a since-removed object", async () => {
    const { body } = await requestApi(socket(0), "POST /configs/create", { body: CONFIG });
    const { ID } = body as { readonly ID: string };
    const version = async (): Promise<number> => {
      const shown = await requestApi(socket(0), `GET /configs/${ID}`);
      return (shown.body as { readonly Version: { readonly Index: number } }).Version.Index;
    };
    const change = `POST /configs/${ID}/update?version=${await version()}`;
    const sent = { body: CONFIG, headers: { "Idempotency-Key": "mine-3" } };
    expect((await requestApi(socket(0), change, sent)).status).to.equal(200);
    expect((await requestApi(socket(0), `DELETE /configs/${ID}`)).status).to.equal(204);
    expect((await requestApi(socket(2), change, sent)).status).to.equal(200);
    expect((await requestApi(socket(2), change, { body: CONFIG })).status).to.equal(404);
  });

  it("sends an error's code in a header, from the leader and through a follower", async () => {
    for (const manager of [0, 1, 2]) {
      const { body, headers } = await requestApi(socket(manager), "DELETE /configs/absent");
      expect(body).to.deep.equal({ message: "config absent not found" });
      expect(headers["x-skein-error-code"]).to.equal("config-not-found");
    }
  });

  it("gives a client that repeats its key the first response, and no second effect", async () => {
    const headers = { "Idempotency-Key": "mine-1" };
    const first = await requestApi(socket(0), "POST /configs/create", { body: CONFIG, headers });
    const second = await requestApi(socket(2), "POST /configs/create", { body: CONFIG, headers });
    expect(second.body).to.deep.equal(first.body);
    expect(second.headers["x-skein-request-id"]).to.equal("mine-1");
    const bad = await requestApi(socket(0), "GET /nodes", {
      headers: { "Idempotency-Key": "a b" },
    });
    expect(bad.status).to.equal(400);
  });

  it("reports an unknown outcome, not a failure, for a write that may have committed", async () => {
    const message = "not committed within 5 s";
    cluster.nextFailures.push({ code: "outcome-unknown", message });
    const headers = { "Idempotency-Key": "mine-2" };
    const response = await requestApi(socket(0), "POST /configs/create", { body: CONFIG, headers });
    expect(response.status).to.equal(500);
    expect(response.message).to.equal(
      "Cannot confirm creation of config cf: outcome unknown (not committed within 5 s), " +
        "request id mine-2: check whether it took effect, or send it again with this id as " +
        "Idempotency-Key",
    );
  });

  it("tells a client to come back when too many writes wait", async () => {
    cluster.nextFailures.push({ code: "overloaded", message: "too many writes are under way" });
    const response = await requestApi(socket(0), "POST /configs/create", { body: CONFIG });
    expect([response.status, response.headers["retry-after"]]).to.deep.equal([503, "1"]);
  });

  it("streams through the forward, and stops the stream with its client", async () => {
    const seen = await new Promise<string>((resolve, reject) => {
      const request = http.get({ socketPath: socket(1), path: "/events" }, (response) => {
        response.once("data", (chunk: Buffer) => {
          request.destroy();
          resolve(chunk.toString());
        });
        void requestApi(socket(2), "POST /configs/create", { body: CONFIG });
      });
      request.on("error", reject);
    });
    expect(JSON.parse(seen)).to.deep.include({ Type: "config", Action: "create", scope: "swarm" });
    expect(seen).to.match(/"timeNano":\d{13}000000\}\n$/);
  });
});
