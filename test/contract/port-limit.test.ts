/** The limit on published ports, on every route that can add one, and in the status. */
import { listAt, textAt } from "@skein/cli/api/json-path";
import { serviceId } from "@skein/common/ids";
import { systemClock } from "@skein/common/system/system-clock";
import { expect } from "chai";
import {
  describeNode,
  joinNode,
  port,
  serviceSpec,
} from "../../packages/manager/src/store/testing.ts";
import { DataPlaneFaults } from "../../packages/worker/src/node/data-plane-faults.ts";
import { type ApiRequestOptions, requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";

const range = (first: number, count: number): number[] =>
  Array.from({ length: count }, (_, at) => first + at);

const toBody = (Name: string, ports: readonly number[]) => ({
  Name,
  TaskTemplate: { ContainerSpec: { Image: "host", Args: ["x"] } },
  Mode: { Replicated: { Replicas: 0 } },
  EndpointSpec: { Ports: ports.map((PublishedPort) => ({ TargetPort: 80, PublishedPort })) },
});

describe("engine-api: the limit on published ports", () => {
  let cluster: FakeCluster;
  beforeEach(async () => {
    cluster = await FakeCluster.start(1, 1);
  });
  afterEach(() => cluster.close());

  const request = (what: string, options?: ApiRequestOptions) =>
    requestApi(cluster.managers[0]?.socket ?? "", what, options);
  const create = (name: string, ports: readonly number[]) =>
    request("POST /services/create", { body: toBody(name, ports) });
  const update = (name: string, ports: readonly number[], query = {}) => {
    const version = String(cluster.store.view.serviceByName(name)?.version);
    const options = { body: toBody(name, ports), query: { version, ...query } };
    return request(`POST /services/${name}/update`, options);
  };
  const deploy = (ports: readonly string[], query = {}) => {
    const app = { image: "host", command: ["x"], deploy: { replicas: 0 }, ports };
    const body = { Compose: { services: { app } } };
    return request("POST /skein/v1/stacks/shop", { body, query });
  };
  const problems = async () =>
    listAt((await request("GET /skein/v1/status")).body, "problems")
      .filter((row) => textAt(row, "kind") === "limit-reached")
      .map((row) => `${textAt(row, "object")}: ${textAt(row, "problem")}`);
  const EXCESS = "the cluster would publish 1001 TCP ports, and the limit is 1000\nPublish fewer";

  it("refuses a creation, a plan, an update and a rollback that exceed it", async () => {
    expect((await create("web", [9000, 9001])).status).to.equal(201);
    expect((await update("web", [9000])).status).to.equal(200);
    const refused = await create("range", range(2000, 1000));
    expect(refused.status).to.equal(400);
    expect(refused.message).to.include(`Cannot create service range: ${EXCESS}`);
    expect((await create("range", range(2000, 999))).status).to.equal(201);
    const planned = await request("POST /skein/v1/plan", { body: toBody("more", [0]) });
    expect(planned.message).to.include(`Cannot plan service more: ${EXCESS}`);
    expect((await update("web", [9000, 0])).message).to.include(`update service web: ${EXCESS}`);
    const back = await update("web", [], { rollback: "previous" });
    expect(back.message).to.include(`Cannot roll back service web: ${EXCESS}`);
    expect(await problems()).to.deep.equal([]);
  });

  it("refuses a stack before it creates anything, and its rollback", async () => {
    await create("web", [9000]);
    for (const query of [{ "dry-run": "1" }, {}]) {
      const refused = await deploy(["2000-2999:2000-2999"], query);
      expect(refused.message).to.include(`Cannot deploy stack shop: ${EXCESS}`);
    }
    const { stacks, networks, services } = cluster.store.view;
    expect([stacks.size, networks.size, services.size]).to.deep.equal([0, 0, 1]);
    expect((await deploy(["2000-2998:2000-2998"])).status).to.equal(200);
    expect((await deploy(["2000:2000"])).status).to.equal(200);
    await create("api", [9001]);
    const back = await request("POST /skein/v1/stacks/shop/rollback");
    expect(back.message).to.include(`Cannot roll back stack shop: ${EXCESS}`);
  });

  it("accepts only those of several concurrent creations that fit", async () => {
    // All reads are confirmed together, so that the handlers run in the same turn.
    const waiting: (() => void)[] = [];
    cluster.beforeRead = () =>
      new Promise((resolve) => {
        if (waiting.push(resolve) >= 4) for (const confirm of waiting) confirm();
      });
    const created = [2, 3, 4, 5].map((at) => create(`s${at}`, range(at * 1000, 400)));
    const statuses = (await Promise.all(created)).map(({ status }) => status);
    expect(statuses.toSorted((a, b) => a - b)).to.deep.equal([201, 201, 400, 400]);
  });

  it("reports a cluster that an earlier release let exceed it, and lets it shrink", async () => {
    await create("web", [9000]);
    const spec = serviceSpec("range", { ports: range(2000, 1001).map((at) => port(at, 80)) });
    cluster.apply({ kind: "create-service", serviceId: serviceId("range"), spec });
    const why = "may be closed: the cluster publishes 1002 TCP ports, and the limit is 1000";
    expect(await problems()).to.have.members([
      `service range: port 3000/tcp ${why}`,
      `service web: port 9000/tcp ${why}`,
    ]);
    expect((await update("web", [9000])).status).to.equal(200);
    expect((await update("web", [1900])).status).to.equal(400);
    expect((await update("range", range(2000, 1000))).status).to.equal(200);
    expect((await update("range", range(2000, 999))).status).to.equal(200);
    expect(await problems()).to.deep.equal([]);
  });

  it("shows a limit that a node reports", async () => {
    const limits = new DataPlaneFaults(systemClock());
    limits.record({ kind: "fault", name: "listen-addresses", isPresent: true });
    const description = { ...describeNode("edge"), faults: [...limits.list()] };
    cluster.apply({ ...joinNode("edge"), description });
    expect(await problems()).to.deep.equal([
      "node edge: published ports listen on only 256 of its addresses, which is the limit",
    ]);
  });
});
