/** A test fixture: a migration on w3 that needs other services. */
import type { ServiceShape } from "../../orchestrator/small-cluster.testing.ts";
import { JOB, on } from "../cluster.testing.ts";
import type { SetCluster } from "./cluster.testing.ts";

export function needing(name: string): ServiceShape {
  return { labels: { "skein.depends_on": `${name}=service_started` } };
}

export function startMigration(cluster: SetCluster, needed = "db", node = "w3"): SetCluster {
  cluster.create("migrate", { ...JOB, ...needing(needed), ...on(node) });
  cluster.converge();
  return cluster;
}

export function completeMigration(cluster: SetCluster): SetCluster {
  cluster.report(cluster.task("migrate", 0).id, { state: "complete" });
  return cluster.pass(1000).work();
}

export function drainNode(cluster: SetCluster, name = "w1"): SetCluster {
  cluster.setNode(name, { availability: "drain" });
  return cluster.pass(0);
}
