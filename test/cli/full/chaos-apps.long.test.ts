/**
 * `skein chaos` passes a correct app, fails planted bugs, and keeps data.
 * `SKEIN_CHAOS_RUNS` is the number of runs on the correct app.
 */
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ChaosReport } from "@skein/cli/library/declarations";
import { expect } from "chai";
import { needContainerNetworks } from "../../images/busybox.ts";
import { findFreePort } from "../../support/free-port.ts";
import { makeImage } from "../../support/image.ts";
import { LocalCluster, REPOSITORY } from "../../support/local-cluster.ts";

const RUNS = Number(process.env["SKEIN_CHAOS_RUNS"] ?? 1);

describe("skein chaos on whole apps", function () {
  this.timeout(600_000 * RUNS);
  let cluster: LocalCluster;
  beforeEach(() => {
    cluster = new LocalCluster("chaos");
  });
  const directories: string[] = [];
  afterEach(async () => {
    await cluster.down();
    for (const path of directories.splice(0)) rmSync(path, { recursive: true });
  });

  async function deploy(BUG: string, DB_REPLICAS: string): Promise<void> {
    const env = { BUG, DB_REPLICAS, WEB_PORT: `${await findFreePort()}` };
    const cwd = join(REPOSITORY, "test/fixtures/chaos");
    await cluster.skeinIn({ cwd, env }, "stack", "deploy", "-c", "compose.yml", "shop");
  }

  it("passes a correct app", async () => {
    await cluster.up(3, 3);
    await deploy("none", "2");
    for (let run = 1; run <= RUNS; run += 1) {
      const since = Date.now();
      const { code, out, err } = await cluster.attempt("chaos", "shop", "--max-outage=8s");
      console.log(`Run ${run}, ${Math.round((Date.now() - since) / 1000)} s:\n${out}${err}`);
      expect(out).to.match(
        /^cut-link:shop_web\/shop_db .* recovered after (an outage|slow requests)/m,
      );
      expect(out).to.include("14 passed, 0 failed, 0 skipped");
      expect(code).to.equal(0);
    }
  });

  for (const bug of ["never-reconnects", "no-timeout", "caches-address"]) {
    it(`fails the planted app ${bug}`, async () => {
      await cluster.up(1, 3);
      await deploy(bug, "2");
      const { code, out, err } = await cluster.attempt(
        "chaos",
        "shop",
        "--max-outage=8s",
        "--timeout=20s",
      );
      console.log(out, err);
      expect(out).to.match(
        bug === "no-timeout" ? /(freeze|cut)-node.* outage too long/ : /not recovered/,
      );
      expect(out).to.match(/Repeat: skein .* chaos shop --only \S+ --max-outage 8s/);
      expect(code).to.equal(1);
    });
  }

  it("fails a crash, also on a node that is cut off, and shows its log line", async () => {
    await cluster.up(1, 3);
    await deploy("crashes", "1");
    const runs = [
      [1, "--only=cut-node:shop_web"],
      [1, "--only=kill-task:shop_db"],
      [0, "--only=kill-task:shop_db", "--allow-crashes"],
    ] as const;
    for (const [expected, ...flags] of runs) {
      const { code, out } = await cluster.attempt("chaos", "shop", ...flags);
      expect(out).to.match(/Cause: shop_web crashed .*Error: lost the database/);
      expect(code, out).to.equal(expected);
    }
  });

  it("hits the primary of replicas with volumes, and awaits the failover", async function () {
    needContainerNetworks(this);
    await cluster.up(3, 0);
    const shared = mkdtempSync(join(tmpdir(), "skein-lease-"));
    directories.push(shared);
    chmodSync(shared, 0o777);
    const member = join(REPOSITORY, "test/fixtures/chaos/member.mjs");
    const flags = ["--replicas=3", "--replicas-max-per-node=1", "--mount=src=data,dst=/mnt"];
    const bind = `--mount=type=bind,src=${shared},dst=/srv`;
    await cluster.skein("run", "--name=db", ...flags, bind, "--", "node", member, "/srv/lease");

    const check = `--check=test $(($(date +%s) - $(stat -c %Y ${shared}/lease))) -le 2`;
    const { out, err } = await cluster.attempt("chaos", "db", "--json", "--only=kill-node", check);
    const { faults, passed }: ChaosReport = JSON.parse(out || err);
    expect(passed, out).to.equal(true);
    expect(new Set(faults.map(({ target }) => target)).size).to.equal(3);
    // Had the fault ended first, the cause would be the replica that waits for its node.
    const failovers = faults.filter(({ outageMs = 0, cause }) => outageMs > 15_000 && !cause);
    expect(failovers, out).to.not.deep.equal([]);
  });

  it("keeps the data in an image's VOLUME, also beside the tested service", async function () {
    needContainerNetworks(this);
    await cluster.up(3, 1);
    const image = makeImage(join(cluster.stateDir, "image"), {
      config: { Volumes: { "/data": {} } },
    });
    await cluster.skein("image", "load", image.archive);
    await cluster.skein("service", "create", "--name=db", "tools:v1", "sleep", "999");
    await cluster.skein("exec", "db.1", "sh", "-c", "echo precious >/data/file");
    await cluster.skein("run", "--name=web", "--", "sleep", "999");

    const injected = { db: ["kill-leader"], web: ["kill-task:web", "kill-leader", "restart:web"] };
    for (const [name, expected] of Object.entries(injected)) {
      const { out } = await cluster.attempt("chaos", name, "--json", "--check=true");
      const { faults, passed }: ChaosReport = JSON.parse(out);
      expect(passed, "only a run that tests the app passes").to.equal(name === "web");
      const others = faults.filter(({ cause }) => !cause?.startsWith("db.1 would lose"));
      expect(others.map(({ fault }) => fault)).to.eql(expected);
    }
    expect(await cluster.skein("exec", "db.1", "cat", "/data/file")).to.equal("precious\n");
  });
});
