/** Deployments of a site with a database of three members, while one of three servers is off. */
import { must } from "@skein/common/assert";
import { buildMajorityWaiver } from "@skein/manager/api/majority-waiver";
import { expect } from "chai";
import { SmallSite } from "./small-site.ts";
import { describeProgram, describeWeb } from "./stack.ts";

const NODES = ["n1", "n2", "n3"];
const OFF_MS = 1_000_000;
/** The version of `web` that answers with errors. */
const BROKEN = 9;

function describeFile(versions: { web: number; agent: number; db: number }): object {
  const members = { replicas: 3, placement: { max_replicas_per_node: 1 } };
  const services = {
    web: {
      ...describeWeb(versions.web, 1, {}),
      depends_on: { db: { condition: "service_healthy" } },
    },
    agent: { ...describeProgram("agent", versions.agent), deploy: { mode: "global" } },
    db: { ...describeProgram("db", versions.db), volumes: ["data:/data"], deploy: members },
  };
  return { services, volumes: { data: {} } };
}

function startSite(off: string): SmallSite {
  const site = new SmallSite(NODES, (role, version) => ({
    stopMs: 300,
    ...(role === "web" && { listensAfterMs: 500 }),
    respond: () => ({ status: version === BROKEN ? 500 : 200, afterMs: 5 }),
  }));
  site.deploy(describeFile({ web: 1, agent: 1, db: 1 }));
  site.loseNode(off, OFF_MS);
  pass(site, 30_000);
  return site;
}

function pass(site: SmallSite, milliseconds: number): void {
  site.clock.runWhileNot(() => false, milliseconds);
}

/** "succeeded: 2 22 11" has the version of each process of web, agent and db. */
function describeSite(site: SmallSite): string {
  const versions = ["web", "agent", "db"].map((role) => site.list(role).map((it) => it.version));
  return `${site.stack.revisions.at(-1)?.outcome}: ${versions.map((it) => it.join("")).join(" ")}`;
}

describe("a simulated deployment while a server is off", () => {
  for (const off of NODES) {
    it(`succeeds without ${off}, which gets the new version when it returns`, () => {
      const site = startSite(off);
      const startedAt = site.clock.now();
      site.deploy(describeFile({ web: 2, agent: 2, db: 1 }));
      expect(describeSite(site)).to.equal("succeeded: 2 22 11");
      expect(site.clock.now() - startedAt).to.be.below(60_000);

      pass(site, OFF_MS);
      expect(describeSite(site)).to.equal("succeeded: 2 222 111");
    });

    it(`keeps the database's majority without ${off}, and holds or undoes nothing`, () => {
      const site = startSite(off);
      site.deploy(describeFile({ web: 2, agent: 2, db: 2 }));
      expect(describeSite(site)).to.equal("failed: 2 22 11");
      expect(site.stack.revisions.at(-1)?.failure?.reason).to.include("no majority");

      site.clock.runWhileNot(() => site.list("db").length < 2, OFF_MS);
      expect(describeSite(site)).to.equal("succeeded: 2 222 222");
    });
  }

  it("succeeds when a user ends the wait for the majority, and waits again next time", () => {
    const site = startSite("n3");
    site.deploy(describeFile({ web: 2, agent: 2, db: 2 }));
    const { view } = site.cluster;
    const waiver = buildMajorityWaiver(view, must(view.serviceByName("shop_db"), "the database"));
    site.propose(waiver.ok ? waiver.value : expect.fail(waiver.error.message));
    pass(site, 60_000);
    expect(describeSite(site)).to.equal("succeeded: 2 22 22");

    site.deploy(describeFile({ web: 2, agent: 2, db: 3 }));
    expect(describeSite(site)).to.equal("failed: 2 22 22");
  });

  it("still undoes a bad version beside the database that waits", () => {
    const site = startSite("n3");
    site.deploy(describeFile({ web: BROKEN, agent: 1, db: 2 }));
    pass(site, 30_000);
    expect(describeSite(site)).to.equal("returned: 1 11 11");
  });
});
