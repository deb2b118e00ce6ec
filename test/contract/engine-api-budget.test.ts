/** Floods of requests against the real API server. Each read costs time that the test adds. */
import { ApiClient } from "@skein/cli/api/client";
import { API_WAIT_MS_MAX } from "@skein/manager/api/shell/budget";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";

const COST_MS = 40;

describe("engine-api: the budget", () => {
  let cluster: FakeCluster;
  const socket = (index: number): string => cluster.managers[index]?.socket ?? "";
  beforeEach(async () => {
    cluster = await FakeCluster.start(2, 1);
  });
  afterEach(() => cluster.close());

  /** Makes every listing of configs block the event loop. Controllers do not list them. */
  function slowConfigLists(onList: () => void): void {
    const { configs } = cluster.store.view;
    configs.list = () => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, COST_MS);
      onList();
      return [];
    };
  }

  it("under a flood of lists, serves timers and other routes, and rejects the excess", async () => {
    let [lists, inTurn, mostInTurn] = [0, 0, 0];
    slowConfigLists(() => {
      lists += 1;
      inTurn += 1;
      mostInTurn = Math.max(mostInTurn, inTurn);
    });
    const timer = setInterval(() => {
      inTurn = 0;
    }, 1);
    // The half that goes to either manager is too much by itself.
    const count = (3 * API_WAIT_MS_MAX) / COST_MS;
    // Confirm all reads in one round. The order in which they arrive then does not matter.
    const held: (() => void)[] = [];
    cluster.beforeRead = () =>
      new Promise((confirm) => {
        if (held.push(confirm) < count) return;
        cluster.beforeRead = undefined;
        for (const release of held) release();
      });
    const flood = Array.from({ length: count }, (_, at) =>
      requestApi(socket(at % 2), "GET /configs"),
    );
    await Promise.race(flood);
    const others = await Promise.all([
      requestApi(socket(0), "GET /_ping"),
      requestApi(socket(0), "GET /skein/v1/status"),
      requestApi(socket(1), "POST /configs/create", { body: { Name: "one", Data: "eA==" } }),
    ]);
    const listsBefore = lists;
    const patient = new ApiClient([socket(1)]).call({ method: "GET", path: "/configs" });
    const responses = await Promise.all(flood);
    clearInterval(timer);

    expect(others.map(({ status }) => status)).to.deep.equal([200, 200, 201]);
    expect(listsBefore, "lists served before the others").to.be.below(lists);
    // One turn can hold the end of one budget and the start of the next.
    expect(mostInTurn, "lists between two timers").to.be.at.most(2);
    for (const at of [0, 1]) {
      const failed = responses.filter(({ status }, index) => index % 2 === at && status !== 200);
      const seen = failed.map(({ status, headers }) => `${status} ${headers["retry-after"]}`);
      expect(new Set(seen), `at manager ${at}`).to.deep.equal(new Set(["503 1"]));
      expect(failed[0]?.message).to.match(/too many config-list requests are waiting at manager-1/);
    }
    expect(cluster.managers[0]?.counts.get("skein_api_rejected_total")).to.be.above(0);
    expect(await patient).to.deep.equal({ ok: true, value: [] });
  });

  it("rejects none of 256 writes at once", async () => {
    const writes = Array.from({ length: 256 }, (_, at) =>
      requestApi(socket(at % 2), "POST /configs/create", {
        body: { Name: `c${at}`, Data: "eA==" },
      }),
    );
    const statuses = (await Promise.all(writes)).map(({ status }) => status);
    expect(new Set(statuses)).to.deep.equal(new Set([201]));
  });
});
