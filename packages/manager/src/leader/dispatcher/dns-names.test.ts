import { networkId, nodeId, taskId } from "@skein/common/ids";
import { serviceRouteSchema } from "@skein/common/model/routes";
import { expect } from "chai";
import * as v from "valibot";
import {
  assign,
  createCluster,
  createService,
  fillSlots,
  report,
  serviceSpec,
} from "../../store/testing.ts";
import { listRoutes } from "./routes.ts";

describe("names in the serving table", () => {
  it("exist for every service on a network, published or not, with each task's ports", () => {
    const bench = createCluster();
    const flags = { internal: false, attachable: false, encrypted: false };
    const network = { name: "back", labels: {}, options: {}, ...flags };
    bench.run({ kind: "create-network", networkId: networkId("w1"), spec: network });
    const spec = serviceSpec("shop_api", { labels: { "com.docker.stack.namespace": "shop" } });
    const networks = [{ networkId: networkId("w1"), aliases: ["api"] }];
    const port = { protocol: "tcp", targetPort: 3000, publishedPort: 0, mode: "host" } as const;
    bench.run(
      createService("api", {
        ...spec,
        ports: [{ ...port, name: "http" }],
        task: { ...spec.task, networks },
      }),
    );
    bench.run(createService("plain", serviceSpec("plain")));
    bench.run(fillSlots(bench.store, "api", { 1: "t1" }));
    bench.run(assign("t1", "n1"));
    const [before] = listRoutes(bench.store.view);
    expect(before?.names).to.deep.equal({
      stack: "shop",
      dnsrr: false,
      attachments: [
        {
          networkId: "w1",
          network: "back",
          subnet: "10.65.128.0/23",
          aliases: ["api"],
          vip: "10.65.128.2",
        },
      ],
      namedPorts: [{ name: "http", port: 3000 }],
    });
    expect(before?.backends).to.deep.equal([]);
    for (const state of ["preparing", "starting"] as const) bench.run(report("t1", "n1", state));
    bench.run({
      kind: "report-tasks",
      nodeId: nodeId("n1"),
      items: [
        {
          taskId: taskId("t1"),
          status: { state: "running", at: 1, message: "", inRotation: true, listens: [3000] },
        },
      ],
    });
    const routes = listRoutes(bench.store.view);
    expect(routes.map(({ name }) => name)).to.deep.equal(["shop_api"]);
    expect(routes[0]?.backends[0]).to.deep.include({
      slot: 1,
      networks: [{ networkId: "w1", address: "10.65.128.3" }],
      listens: [3000],
    });
  });

  it("include a task's hostname, with or without an image, from before it starts", () => {
    const bench = createCluster();
    const flags = { internal: false, attachable: false, encrypted: false };
    const network = { name: "back", labels: {}, options: {}, ...flags };
    bench.run({ kind: "create-network", networkId: networkId("w1"), spec: network });
    const networks = [{ networkId: networkId("w1"), aliases: [] }];
    const id = `sha256:${"a".repeat(64)}`;
    const variants = [{ platform: "linux/amd64", manifest: id, config: id, bytes: 1 }];
    const stored = { id, names: ["mq:v1"], origins: [], variants, blobs: [] };
    bench.run({ kind: "change-images", change: { action: "put", image: stored } });
    const pinned = `mq:v1@${id}`;
    for (const [name, image] of Object.entries({ container: pinned, process: "host" })) {
      const spec = serviceSpec(name);
      const process = { ...spec.task.process, image, hostname: "mq-{{.Task.Slot}}" };
      bench.run(createService(name, { ...spec, task: { ...spec.task, process, networks } }));
      bench.run(fillSlots(bench.store, name, { 1: `${name}1` }));
      bench.run(assign(`${name}1`, "n1"));
    }
    const routes = listRoutes(bench.store.view);
    expect(routes.map(({ expected }) => expected?.[0]?.hostname)).to.deep.equal(["mq-1", "mq-1"]);
    // Workers check the leader's signature against the text of the decoded route.
    const decoded = routes.map((route) => v.parse(serviceRouteSchema, route));
    expect(JSON.stringify(decoded)).to.equal(JSON.stringify(routes));
  });
});
