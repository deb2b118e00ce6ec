/** The remedy for an update that waits for a majority, against an in-process cluster. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { expect } from "chai";
import { FakeCluster } from "../support/fake-cluster.ts";
import { until } from "../support/wait.ts";
import { Shell } from "./support/shell.ts";

const CREATE =
  "service create --name db --replicas 3 --replicas-max-per-node 1 --update-monitor 10ms " +
  "--mount src=data,dst=/data --env V=1 host db";

describe("an update that waits for a majority", function () {
  this.timeout(120_000);
  const shell = new Shell();
  let cluster: FakeCluster;
  afterEach(() => cluster.close());
  after(() => shell.close());

  function skein(line: string) {
    const env = { SKEIN_HOST: `unix://${cluster.managers[0]?.socket}` };
    return shell.skein(line.split(" "), { env });
  }

  function deploy(version: number, flags = "") {
    const file = join(shell.home, "compose.json");
    const placement = { max_replicas_per_node: 1 };
    const settings = { replicas: 3, placement, update_config: { monitor: "200ms" } };
    const program = { image: "host", command: ["db"], environment: [`V=${version}`] };
    const db = { ...program, volumes: ["data:/data"], deploy: settings };
    writeFileSync(file, JSON.stringify({ services: { db }, volumes: { data: {} } }));
    return skein(`stack deploy -c ${file} ${flags}shop`);
  }

  function loseWorker(): void {
    const node = cluster.store.view.nodes.list().find(({ spec }) => spec.role === "worker");
    const nodeId = must(node, "a worker").id;
    cluster.apply({ kind: "set-node-state", nodeId, state: "down", message: "silent" });
  }

  /** Waits until `skein status` has the problem, and returns the command that it prints. */
  function readRemedy(): Promise<string> {
    return until(60_000, "the update waits", async () => {
      const { out } = await skein("status");
      return /go on anyway:\s+skein\s+(service\s+update\s+--\S+(\s+\d)?\s+\w+)/
        .exec(out)?.[1]
        ?.replaceAll(/\s+/g, " ");
    });
  }

  const countVersion = (version: number): number =>
    cluster.store.view.tasks
      .list()
      .filter(({ status }) => status.state === "running")
      .filter(({ spec }) => spec.process.env.includes(`V=${version}`)).length;

  const CASES = [
    {
      name: "db",
      create: () => skein(CREATE),
      update: (version: number) => skein(`service update --detach --env-add V=${version} db`),
    },
    {
      name: "shop_db",
      create: () => deploy(1),
      update: (version: number) => deploy(version, "--detach "),
    },
  ];
  for (const { name, create, update } of CASES) {
    it(`goes on for ${name} after the printed command, and the next one waits again`, async () => {
      cluster = await FakeCluster.start();
      const created = await create();
      expect(created.code, created.err).to.equal(0);
      loseWorker();
      await update(2);
      const remedy = await readRemedy();
      expect(remedy).to.equal(`service update --ignore-majority ${name}`);

      const { view } = cluster.store;
      const specIndex = view.serviceByName(name)?.specIndex;
      const done = await skein(remedy);
      expect(done.code, done.err).to.equal(0);
      expect(countVersion(2)).to.equal(2);
      expect(view.serviceByName(name)?.specIndex).to.equal(specIndex);
      await until(60_000, "a deployment has succeeded", () =>
        view.stacks.list().every(({ revisions }) => revisions.at(-1)?.outcome === "succeeded"),
      );

      await update(3);
      expect(await readRemedy()).to.equal(remedy);
      expect([countVersion(2), countVersion(3)]).to.deep.equal([2, 0]);
    });
  }

  it("refuses the flag with a change, and if no update waits", async () => {
    cluster = await FakeCluster.start();
    await skein(CREATE);
    const changed = await skein("service update --ignore-majority --env-add V=2 db");
    expect(changed.err).to.include("cannot be used with").and.include("--env-add");
    const idle = await skein("service update --ignore-majority db");
    expect(idle.err).to.include("No update of db waits for a majority");
    expect([changed.code, idle.code]).to.not.include(0);
  });
});
