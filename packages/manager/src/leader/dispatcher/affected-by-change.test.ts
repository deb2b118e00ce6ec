import { nodeId, serviceId } from "@skein/common/ids";
import { expect } from "chai";
import type { Command } from "../../store/command.ts";
import { createConfig, serviceSpec } from "../../store/testing.ts";
import type { ClusterView } from "../../store/view.ts";
import { SmallCluster } from "../orchestrator/small-cluster.testing.ts";
import { DATA, SetCluster } from "../volumes/sets/cluster.testing.ts";
import { planCancel, planMove } from "../volumes/sets/requests.ts";
import { notifyDispatcherOfChange } from "./affected-by-change.ts";
import { BroadcastTable } from "./broadcast-table.ts";
import { DispatcherHarness } from "./harness.testing.ts";
import { routeTable } from "./routes.ts";

const PORT = { protocol: "tcp", targetPort: 80, publishedPort: 8080, mode: "ingress" } as const;

/** Returns a function that passes the cluster's changes to a table, and returns its rows. */
function follow(cluster: SmallCluster, source = routeTable): () => readonly object[] {
  const table = new BroadcastTable(source, cluster.view);
  const ignore = (): void => undefined;
  return () => {
    for (const change of cluster.changes.splice(0)) {
      notifyDispatcherOfChange(cluster.view, change, {
        route: (id) => table.mark(id),
        routesThatRead: (name) => table.markReaders(name),
        assignment: ignore,
        assignments: ignore,
        node: ignore,
      });
    }
    table.flush(cluster.view);
    return table.complete().flatMap((message) => (message.kind === "routes" ? message.put : []));
  };
}

describe("a change of the store", () => {
  it("sends an edited error page to the workers, although nothing else has changed", () => {
    const stage = new DispatcherHarness();
    const pages: string[] = [];
    stage.receive = (_connection, message) => {
      if (message.kind === "certificate") pages.push(Buffer.from(message.data).toString());
    };
    stage.join(1, "w1");
    const created = createConfig("page");
    const spec = serviceSpec("web", { labels: { "skein.http.error-page": "page" } });
    const apply = (command: Command): void => {
      stage.change((cluster) => cluster.apply(command));
      stage.advance(100);
    };
    apply({ ...created, spec: { ...created.spec, data: Buffer.from("at ten") } });
    apply({ kind: "create-service", serviceId: serviceId("web"), spec });

    const { version = 0 } = stage.cluster.view.configByName("page") ?? {};
    const edited = { ...created.spec, data: Buffer.from("at noon") };
    apply({ ...created, kind: "update-config", version, spec: edited, isOther: true });
    expect(pages).to.deep.equal(["at ten", "at noon"]);
  });

  it("rebuilds the routes if they read its table, without a rule for that table", () => {
    const cluster = new SmallCluster();
    const listRows = (view: ClusterView) =>
      view.configs.list().map(({ id, spec }) => ({
        serviceId: serviceId(id),
        name: spec.name,
        ports: [],
        backends: [],
      }));
    const flush = follow(cluster, { ...routeTable, listRows });
    const created = createConfig("page");
    cluster.apply(created);
    expect(flush()).to.have.length(1);
    cluster.apply({ kind: "remove-config", configId: created.configId });
    expect(flush()).to.deep.equal([]);
  });

  for (const isCancelled of [false, true]) {
    it(`keeps the routes true through a ${isCancelled ? "cancelled" : "whole"} move`, () => {
      const cluster = new SetCluster().start("w1", "db", "data", { ports: [PORT] });
      cluster.work();
      const flush = follow(cluster);
      const apply = cluster.apply.bind(cluster);
      const seen = new Set<string>();
      cluster.apply = (...given) => {
        const result = apply(...given);
        const rows = flush();
        expect(rows, given[0].kind).to.deep.equal(routeTable.listRows(cluster.view));
        seen.add(JSON.stringify(rows));
        return result;
      };

      expect(cluster.ask(planMove(cluster.context, DATA, { to: nodeId("w2") }))).to.equal(
        undefined,
      );
      cluster.work(() => cluster.phase() === "finishing");
      if (isCancelled) expect(cluster.ask(planCancel(cluster.context, DATA))).to.equal(undefined);
      cluster.work();
      expect([...seen].join()).to.include('"hasSuccessor":true');
    });
  }
});
