import { expect } from "chai";
import { SmallCluster, taskSpec } from "../../leader/orchestrator/small-cluster.testing.ts";
import { describeNode, joinNode } from "../../store/testing.ts";
import { findMachineMajorityProblems } from "./machine-majority.ts";

/** A node's machine is its name's first letter, and `l` is local. A `*` marks a manager. */
function createCluster(layout: string) {
  const cluster = new SmallCluster();
  for (const entry of layout.split(" ")) {
    const name = entry.replace("*", "");
    const namespaces = name.startsWith("l") ? ["local-files", "mounts"] : [];
    const description = { ...describeNode(name), hostKey: name.charAt(0), namespaces };
    const role = entry === name ? "worker" : "manager";
    cluster.apply({ ...joinNode(name), role, description });
  }
  return cluster;
}

function findProblem(cluster: SmallCluster, silent = "") {
  const members = cluster.view.nodes
    .list()
    .filter(({ spec }) => spec.role === "manager")
    .map(({ id }) => ({
      raftId: id,
      nodeId: id,
      address: "",
      voter: true,
      answers: id !== silent,
      ...(id === silent && { silentMs: 5000 }),
    }));
  return findMachineMajorityProblems(cluster.view, members)[0];
}

describe("a majority on one machine", () => {
  const fine = ["l1* l2* l3* a b", "a*", "a* b* c*", "l1* l2 a* b*", "l1* l2* a* b* c*", "a1* a2*"];
  for (const layout of fine) {
    it(`is not reported for ${layout}`, () => {
      expect(findProblem(createCluster(layout))).to.equal(undefined);
    });
  }

  const remedies = {
    "l1* l2* l3* a* b*": "run: skein node demote l2 l3",
    "l1* l2* a* b*": "run: skein node demote l2",
    "l1* l2* l3* a* b c": "run: skein node promote b && skein node demote l2 l3",
    "l1 a* b*": "run: skein node promote l1",
    "a1* a2* b* c": "run: skein node promote c && skein node demote a2",
    "l1* l2* l3* a*": "run: skein swarm join-token manager",
    "a* b*": "run: skein swarm join-token manager",
  };
  for (const [layout, remedy] of Object.entries(remedies)) {
    it(`is cured for ${layout}`, () => {
      expect(findProblem(createCluster(layout))?.remedy).to.match(new RegExp(`${remedy}$`));
    });
  }

  it("says which machines may fail", () => {
    expect(findProblem(createCluster("l1* l2* l3* a* b*"))?.problem).to.equal(
      "of 5 managers, the machine of skein up has 3, so the loss of that machine ends the " +
        "majority. The cluster survives the loss of a or b",
    );
    expect(findProblem(createCluster("a* b*"))?.problem).to.match(/either machine ends the \w+$/);
  });

  it("advises no change of votes while a manager is silent", () => {
    const { remedy } = findProblem(createCluster("l1* l2* l3* a* b*"), "a") ?? {};
    expect(remedy).to.match(/^Wait until all managers are back/);
  });

  it("keeps a manager whose task needs the role and has a volume there", () => {
    const cluster = createCluster("l1* l2* l3* a* b*");
    const pin = (name: string, node: string) => {
      const constraints = ["node.role==manager", `node.hostname==${node}`];
      const mounts = [{ kind: "volume", source: name, target: "/data" }] as const;
      cluster.create(name, { task: { constraints, process: { ...taskSpec().process, mounts } } });
      cluster.converge();
    };
    pin("db", "l2");
    expect(findProblem(cluster)?.remedy).to.match(/^To give .* demote l1 l3$/);
    pin("queue", "l3");
    expect(findProblem(cluster)?.remedy).to.match(
      /^First move volume queue off l3\. .* demote l3 l1$/,
    );
  });
});
