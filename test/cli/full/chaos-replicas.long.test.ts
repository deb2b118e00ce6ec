/** `skein chaos` on a replicated store: both sides of a cut, each replica's data, stale reads. */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startCluster } from "@skein/cli/library";
import type { ChaosReplica, TestCluster } from "@skein/cli/library/declarations";
import { expect } from "chai";
import { ChaosStore, runChaosCommand } from "../../support/chaos-store.ts";

const FUNCTIONS = {
  write: (id: string, { address }: ChaosReplica) =>
    fetch(`http://${address}/${id}`, { method: "POST" }),
  list: async ({ address }: ChaosReplica) => {
    const response = await fetch(`http://${address}/`);
    if (!response.ok) throw new Error(`status ${response.status}`);
    return response.text();
  },
};

const listCommands = (url: string): readonly string[] => [
  `--write=curl -fsS -X POST "${url}$SKEIN_ID"`,
  `--list=curl -fsS "${url}"`,
];

describe("skein chaos and a store with replicas", function () {
  this.timeout(300_000);
  const store = new ChaosStore();
  let cluster: TestCluster;
  let directory: string;
  before(async () => {
    directory = mkdtempSync(join(tmpdir(), "skein-store-"));
    chmodSync(directory, 0o777); // Under root, a task runs as another user.
    await store.start();
    cluster = await startCluster({ workers: 3, evidenceDir: directory });
  });
  afterEach(async () => {
    for (const { ID } of await cluster.services()) await cluster.removeService(ID);
  });
  after(async () => {
    store.stop();
    await cluster?.stop();
    rmSync(directory, { recursive: true });
  });
  const runStore = (name: string) => store.run(cluster, directory, name, 3);

  it("takes no failure of the cut side or of a restarting replica for an outage", async () => {
    await runStore("correct");
    const only = ["cut-node", "kill-task", "restart"];
    const report = await cluster.chaos("correct", { ...FUNCTIONS, only, staleReads: false });
    expect(report, JSON.stringify(report)).to.deep.include({
      passed: true,
      failed: 0,
      untested: [],
    });
    expect(report.faults).to.have.length(3);
  });

  it("finds a split brain, or names the side if the functions ignore the address", async () => {
    const url = await runStore("splits");
    const options = { only: "cut-node", timeoutMs: 10_000 };
    const found = await cluster.chaos("splits", { ...options, ...FUNCTIONS });
    expect(found.faults[0]?.failures).to.eql(["lost"]);

    const balanced = { name: undefined, address: new URL(url).host };
    const { untested } = await cluster.chaos("splits", {
      ...options,
      write: (id) => FUNCTIONS.write(id, balanced),
      list: () => FUNCTIONS.list(balanced),
    });
    expect(untested.map(({ cause }) => cause).join()).to.include("side that was cut off");
  });

  it("names a replica that never catches up", async () => {
    const url = await runStore("lags");
    const flags = ["--only=kill-task", "--timeout=10s", ...listCommands(url)];
    const { code, output } = await runChaosCommand(cluster, "lags", ...flags);
    expect(code, output).to.equal(1);
    expect(output).to.match(/^kill-task:lags +(lags\.\d) .* \1 lacks \d+ writes$/m);
    expect(output).not.to.include("Lost");
  });

  it("counts stale reads by replica, and fails them on request", async () => {
    await runStore("stale");
    const allowed = await cluster.chaos("stale", { ...FUNCTIONS, only: "cut-node" });
    expect(allowed.passed, JSON.stringify(allowed)).to.equal(true);
    expect(allowed.writes?.stale[0]?.replica).to.match(/^stale\.\d$/);

    const flags = [
      "--only=cut-node",
      "--no-stale-reads",
      ...listCommands("http://$SKEIN_ADDRESS/"),
    ];
    const { code, output } = await runChaosCommand(cluster, "stale", ...flags);
    expect(code, output).to.equal(1);
    expect(output).to.match(/served \d+ stale reads?\n {2}Stale reads: \d+ from stale\.\d/);
    expect(output).to.include("Lost none");
  });

  it("accepts standbys that refuse writes or lists, and names them", async () => {
    const url = await runStore("standby");
    const output = await cluster.skein("chaos", "standby", "--only=restart", ...listCommands(url));
    expect(output).to.include("standby.2 and standby.3 acknowledged no write");
    expect(output).to.include("the data of standby.3 was not checked");
    expect(output).to.include("\n1 passed, 0 failed");
  });

  it("finds which of several services a script uses, by its URL or its address", async () => {
    const other = [
      "node",
      "-e",
      "http.createServer((_, to) => to.writeHead(404).end()).listen(3000)",
    ];
    await cluster.run({ name: "other", command: other, port: 3000 });
    const url = await runStore("used");
    const script = join(directory, "write.sh");
    for (const target of [url, "http://$SKEIN_ADDRESS/"]) {
      writeFileSync(script, `curl -fsS -X POST "${target}$SKEIN_ID"`);
      const flags = [`--write=sh ${script}`, `--list=curl -fsS ${target}`, "--only=kill-task"];
      const output = await cluster.skein("chaos", "other", "used", ...flags);
      expect(output).to.include("sent to used.1, used.2 and used.3").and.not.include("Not tested");
      expect(output).to.include("\n2 passed, 0 failed");
    }
  });
});
