import { expect } from "chai";
import { SmallCluster } from "../../leader/orchestrator/small-cluster.testing.ts";
import { countServiceTasks } from "../services.ts";
import { findLimitProblems } from "./limit-problems.ts";
import { findPastFailures } from "./past-failures.ts";
import { findServiceProblems } from "./service-problems.ts";

describe("the work of a repeated scrape or status", () => {
  it("is only for the tasks of services that have changed", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    for (const name of ["a", "b"]) cluster.create(name, { replicas: 3 });
    cluster.converge();
    const { view, now } = cluster;
    /** Returns the problems, and the services of the tasks whose status was read. */
    const scrape = () => {
      const visited = new Set<string>();
      for (const task of view.tasks.list()) {
        const { status, serviceName } = task;
        const get = () => visited.add(serviceName) && status;
        Object.defineProperty(task, "status", { get, configurable: true });
      }
      const services = view.services.list();
      for (const service of services) countServiceTasks(view, service);
      const problems = [
        ...services.flatMap((service) => findServiceProblems(view, service, now)),
        ...services.flatMap((service) => findPastFailures(view, service, now)),
        ...findLimitProblems(view, services),
      ];
      return { visited: [...visited].sort(), problems: problems.map(({ subject }) => subject) };
    };
    expect(scrape()).to.deep.equal({ visited: ["a", "b"], problems: [] });
    expect(scrape()).to.deep.equal({ visited: [], problems: [] });
    cluster.report(cluster.task("b", 1).id, { state: "running", warning: "no port is open" });
    expect(scrape()).to.deep.equal({ visited: ["b"], problems: ["b"] });
  });
});
