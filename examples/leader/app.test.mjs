// Run it with: npx mocha app.test.mjs
import assert from "node:assert/strict";
import { startCluster } from "skein";

it("the app replaces a lost leader, and has none in a minority", async function () {
  this.timeout(120_000);
  const cluster = await startCluster({ workers: 4 });
  try {
    await cluster.skein("network", "create", "peers");
    const { url, nodeUrls } = await cluster.run({
      name: "app",
      command: ["node", "app.mjs"],
      cwd: import.meta.dirname,
      replicas: 3,
      port: 3000,
      flags: ["--network", "peers"],
    });
    const getView = async (from = url) => {
      const response = await fetch(from, { signal: AbortSignal.timeout(5000) });
      return JSON.parse(await response.text());
    };
    const allThree = async () => {
      const view = await getView();
      return view.members.length === 3 && view;
    };
    const before = await cluster.until(allThree);

    await cluster.kill(before.leader.node);

    const after = await cluster.until(allThree);
    assert.notEqual(after.leader.node, before.leader.node);
    // A survivor took over, not one of the replacements.
    assert.ok(after.leader.since <= before.members[2].since);

    const [leader, follower] = after.members;
    await cluster.cut(leader.node);

    const minority = await cluster.until(() => getView(nodeUrls[leader.node]));
    assert.equal(minority.self.task, leader.task);
    assert.equal(minority.leader, null);
    const elected = await cluster.until(
      async () => (await getView(nodeUrls[follower.node])).leader,
    );
    assert.notEqual(elected.node, leader.node);
  } finally {
    await cluster.stop();
  }
});
