/**
 * Follows the guide to three machines, and then breaks the cluster. A row repairs it only with the
 * commands that Skein prints. The gate unplugs the laptop.
 */
import { fileURLToPath } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { expect } from "chai";
import { selectRows } from "../support/tier.ts";
import { until } from "../support/wait.ts";
import { readSections } from "./reader.ts";
import { MACHINES, type MachineName, ThreeMachines, WAIT_MS } from "./three-machines.ts";

const GUIDE = fileURLToPath(new URL("../../docs/guides/local-cluster.md", import.meta.url));
const STEPS = readSections(GUIDE).get("Survive the loss of any machine") ?? [];
const STEADY_VISITS = 20;
const STATE = "~/.local/state/skein/default";
const UP = "skein up --detach --no-dashboard";
const FORCE = /run: skein force-new-cluster/;
const REMOVE_ALL = /run: skein node rm --force manager-1 manager-2 manager-3 &&/;
const REMOVE = /run: skein node rm --force \S+ &&/;

interface Row {
  readonly title: string;
  /** The laptop keeps its three managers, against the guide's advice. */
  readonly keepsVotes?: true;
  run(lan: ThreeMachines): Promise<void>;
}

const unplugInTurn = (...names: readonly MachineName[]): Row => ({
  title: `survives the loss of ${names.join(", then ")}`,
  async run(lan) {
    for (const name of names) {
      const others = MACHINES.filter((other) => other !== name);
      const [witness = "pi"] = others;
      await lan.on[witness].type("skein rebalance --apply");
      await expectReplicas(lan, witness, MACHINES);
      for (const other of others) lan.visits[other].length = 0;

      lan.unplug(name);
      await change(lan, witness, `without-${name}`);
      await expectReplicas(lan, witness, others);
      lan.plug(name);
      await expectWhole(lan);

      for (const other of others) expect(new Set(lan.visits[other]), other).to.have.all.keys("ok");
    }
  },
});

const REPAIRS: readonly Row[] = [
  {
    title: "goes on from pi while the laptop is off, and the laptop's up rejoins",
    keepsVotes: true,
    async run(lan) {
      await lan.on.laptop.type("skein down");
      await lan.follow(await lan.waitForLine("pi", "skein status", FORCE), FORCE);
      await change(lan, "pi", "kept");

      expect(await lan.on.laptop.type(UP)).to.include("Ready: 3 managers and 3 workers");
      await expectSpreadCures(lan);
      expect(await lan.on.laptop.type("skein config ls")).to.include("kept");
    },
  },
  {
    title: "reports the laptop's own leader beside the one that pi forced, until it is given up",
    keepsVotes: true,
    async run(lan) {
      lan.unplug("laptop");
      await change(lan, "laptop", "dropped");
      await lan.follow(await lan.waitForLine("pi", "skein status", FORCE), FORCE);
      await change(lan, "pi", "kept");

      lan.plug("laptop");
      for (const name of MACHINES) await lan.waitForLine(name, "skein status", /two sides lead/);
      expect(await lan.on.laptop.type("skein config ls")).to.include("dropped");

      // The steps of docs/operations/nodes.md.
      for (const name of ["manager-1", "manager-2", "manager-3"]) {
        await lan.on.laptop.type(`skein kill ${name} && mv ${STATE}/${name} ~`);
      }
      await lan.follow(await lan.waitForLine("laptop", "skein status", REMOVE_ALL), REMOVE_ALL);
      await lan.waitForLine("laptop", "skein status", /3 of 3 managers/);
      await lan.follow(await lan.on.laptop.type("skein status"), /it was removed/i);
      await expectWhole(lan);
      expect(await lan.on.laptop.type("skein config ls"))
        .to.include("kept")
        .and.not.include("dropped");
    },
  },
  {
    title: "goes on from the laptop without the others, which rejoin",
    async run(lan) {
      await lan.on.laptop.type("skein down");
      lan.unplug("pi", "nuc");
      const said = await lan.follow(await lan.on.laptop.fail(UP), FORCE);
      expect(said).to.include("(nuc, pi) rejoin automatically");
      await change(lan, "laptop", "kept");

      lan.plug("pi", "nuc");
      await expectWhole(lan);
      expect(await lan.on.nuc.type("skein config ls")).to.include("kept");
    },
  },
  {
    title: "starts the laptop's workers after its managers were removed",
    keepsVotes: true,
    async run(lan) {
      const { laptop, pi } = lan.on;
      await laptop.type("skein down");
      const said = await lan.follow(await lan.waitForLine("pi", "skein status", FORCE), FORCE);
      const remove = /run: (.*) NODE/.exec(said)?.[1];
      await lan.waitForLine("pi", "skein status", /2 of 2 managers/);
      await pi.type(`${remove} manager-1 manager-2 manager-3`);

      expect(await laptop.type(UP)).to.include("This machine has no manager");
      await lan.follow(await lan.waitForLine("pi", "skein status", /one vote/), /one vote/, "pi");
      await lan.waitForLine("laptop", "skein status", /3 of 3 managers/);
      await expectWhole(lan);
    },
  },
  {
    title: "refuses to force a stopped manager while the others have a leader",
    async run(lan) {
      await lan.on.laptop.type("skein kill manager-1");
      await change(lan, "pi", "kept");

      const refusal = await lan.on.laptop.fail("skein force-new-cluster manager-1");
      expect(refusal).to.include("still has a quorum");
      await expectWhole(lan);
      expect(await lan.on.laptop.type("skein config ls")).to.include("kept");
    },
  },
  {
    title: "replaces the laptop's only manager, whose directory is lost",
    async run(lan) {
      await lan.on.laptop.type(`skein down && rm -r ${STATE}/manager-1`);
      await lan.follow(await lan.on.laptop.type(`${UP} 2>&1`), REMOVE);

      await lan.waitForLine("laptop", "skein status", /3 of 3 managers/);
      await lan.follow(await lan.on.laptop.type("skein status"), /it was removed/i);
      await expectWhole(lan);
    },
  },
  {
    title: "replaces a lost worker, and keeps its volume's task waiting",
    async run(lan) {
      const { laptop } = lan.on;
      const run = "skein run --name db --constraint node.hostname==worker-2 -v data:/data";
      await laptop.type(`${run} --update-monitor 1s -- sleep 999`);
      const before = await laptop.type("skein node ls -q --filter name=worker-2");
      await laptop.type("skein kill worker-2");
      await laptop.type(`chmod -R u+w ${STATE}/worker-2 && rm -r ${STATE}/worker-2`);

      const said = await lan.follow(await laptop.fail("skein start worker-2"), REMOVE);
      expect(said).to.include("Volume data was on worker-2").and.include("Added worker-2");
      expect(await laptop.type("skein node ls -q --filter name=worker-2")).to.not.equal(before);
      await lan.waitForLine("laptop", "skein status", /! service db: .*volume/);
      expect(await laptop.type("skein ls")).to.match(/db .* 0\/1/);

      await lan.follow(said, /volume forget/);
      await lan.waitForLine("laptop", "skein ls", /db .* 1\/1/);
      await expectWhole(lan);
    },
  },
  {
    title: "replaces two lost managers that took the majority with them",
    keepsVotes: true,
    async run(lan) {
      const { laptop, nuc } = lan.on;
      await laptop.type("skein node demote nuc pi");
      await lan.waitForLine("laptop", "skein status", /3 of 3 managers/);
      await laptop.type(`skein down && rm -r ${STATE}/manager-1 ${STATE}/manager-3`);

      await lan.follow(await laptop.fail(UP), /the majority is lost/);
      await expectWhole(lan, ["laptop"]);
      expect(await nuc.type("skein status")).to.include("in contact with the leader");
      expect(await laptop.type(`skein down && ${UP}`)).to.include("Ready: 3 managers");
    },
  },
];

describe("three machines", function () {
  this.timeout(400_000);
  let lan: ThreeMachines;

  beforeEach(async () => {
    lan = await ThreeMachines.start();
  });
  afterEach(() => lan?.stop());

  const long = [unplugInTurn(...MACHINES), ...REPAIRS];
  for (const row of selectRows({ full: [unplugInTurn("laptop")], long })) {
    it(row.title, async () => {
      await followGuide(lan, row);
      await lan.visit();
      await row.run(lan);
    });
  }
});

async function followGuide({ on }: ThreeMachines, { keepsVotes }: Row): Promise<void> {
  expect(STEPS).to.have.length(6);
  await on.laptop.follow(STEPS.slice(0, 2));

  const printed = await on.laptop.type("skein swarm join-token manager");
  const line = `${/skein join .*/.exec(printed)?.[0]} 2>&1`;
  const [second, third] = [await on.pi.type(line), await on.nuc.type(line)];
  expect(second, second).to.include("Join a third machine");
  expect(third, third).to.include(`one vote, run: ${STEPS[3]?.command}`);
  expect(await on.laptop.type("skein doctor")).to.include("one machine's loss can end");

  await on.laptop.follow(STEPS.slice(keepsVotes ? -1 : 2));
}

async function change(lan: ThreeMachines, name: MachineName, config: string): Promise<void> {
  await until(WAIT_MS, `${name} accepts a change`, async () => {
    await lan.on[name].try(`echo text | skein config create ${config} -`);
    return lan.on[name].type(`skein config inspect ${config}`);
  });
}

/** All six replicas run, and exactly these machines have some. */
async function expectReplicas(
  lan: ThreeMachines,
  witness: MachineName,
  machines: readonly MachineName[],
): Promise<void> {
  await until(WAIT_MS, `the replicas run on ${machines}`, async () => {
    const rows = await lan.on[witness].type("skein ps web");
    const nodes = [...rows.matchAll(/ (\S+) +Running +Running/g)].map(([, node]) => node);
    const used = nodes.map((node) => (node === "pi" || node === "nuc" ? node : "laptop"));
    if (used.length === 6 && isDeepStrictEqual(new Set(used), new Set(machines))) return true;
    throw new Error(rows);
  });
}

/** The five managers are back, and the printed commands leave each machine one. */
async function expectSpreadCures(lan: ThreeMachines): Promise<void> {
  const pattern = /5 of 5 managers[^]*^ {2}To give each machine one vote/m;
  await lan.follow(await lan.waitForLine("laptop", "skein status", pattern), /one vote/);
  await expectWhole(lan);
}

/** The three managers have one leader and no problem, and every machine serves. */
async function expectWhole(
  lan: ThreeMachines,
  managers: readonly MachineName[] = MACHINES,
): Promise<void> {
  await until(WAIT_MS, "the cluster is whole", async () => {
    const all = await Promise.all(managers.map((name) => lan.readStatus(name)));
    const seen = all.map(({ problems, quorum, services, leader }) => ({
      problems: problems.map(({ problem }) => problem),
      quorum,
      running: services.find(({ name }) => name === "web")?.running,
      leader: leader?.name,
    }));
    const quorum = { voters: 3, contact: 3 };
    const whole = { problems: [], quorum, running: 6, leader: all[0]?.leader?.name ?? "some" };
    if (seen.every((each) => isDeepStrictEqual(each, whole))) return true;
    throw new Error(JSON.stringify(seen));
  });
  expect(await lan.on.laptop.type("skein status")).to.not.match(/^!/m);

  for (const name of MACHINES) {
    const seen = lan.visits[name].length;
    await until(WAIT_MS, `${name} serves`, () => {
      const recent = lan.visits[name].slice(seen).slice(-STEADY_VISITS);
      if (recent.every((outcome) => outcome === "ok")) return recent.length === STEADY_VISITS;
      throw new Error(recent.join());
    });
  }
}
