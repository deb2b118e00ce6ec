/** A trial with real requests. test/production/bad-deployments.long.test.ts has all failures. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { startCluster } from "@skein/cli/library";
import type { TestCluster } from "@skein/cli/library/declarations";
import { expect } from "chai";
import { FAULTY_APP, type Release } from "../support/bad-releases.ts";
import { pause } from "../support/wait.ts";
import { Shell } from "./support/shell.ts";

describe("a deployment with a trial", () => {
  const shell = new Shell();
  let cluster: TestCluster;
  let url = "";

  function deploy(version: number, monitor: string, faults: Release = {}) {
    const web = {
      image: "host",
      command: ["node", join(shell.home, "app.cjs"), "web"],
      environment: { RELEASE: JSON.stringify({ version, ...faults }) },
      ports: ["3000"],
      deploy: { update_config: { order: "start-first", monitor } },
    };
    const file = join(shell.home, "compose.yml");
    writeFileSync(file, JSON.stringify({ services: { web } }));
    return shell.skein(["--host", cluster.host, "stack", "deploy", "-c", file, "shop"]);
  }

  const visit = async () => (await fetch(`${url}cart`)).text();

  async function withVisitors<T>(work: Promise<T>): Promise<T> {
    while ((await Promise.race([work, pause(50)])) === undefined) await visit();
    return work;
  }

  before(async () => {
    cluster = await startCluster({ workers: 1 });
    writeFileSync(join(shell.home, "app.cjs"), FAULTY_APP);
    const first = await deploy(1, "1h");
    expect(first.code, first.err).to.equal(0);
    url = /http:\S+\//.exec(first.out)?.[0] ?? "";
  });
  after(() => cluster?.stop());
  after(() => shell.close());

  it("stops a version that answers with errors", async () => {
    const { code, err } = await withVisitors(deploy(2, "1h", { web: { onRequest: "error" } }));
    expect(err).to.match(/in its trial, (\d+) of \1 requests failed, against 0 of \d+/);
    expect([code, await visit()]).to.deep.equal([1, "1"]);
  });

  it("names the stack's command if a service's rollback gets the stack", async () => {
    const { code, err } = await shell.skein(["--host", cluster.host, "rollback", "shop"]);
    expect(err).to.include(`\nRun: skein --host ${cluster.host} stack rollback shop\n`);
    expect(code).to.equal(1);
  });

  it("says what it saw of a good version", async () => {
    const { code, err } = await withVisitors(deploy(3, "8s"));
    expect(err).to.match(/on trial for 8 s\n.*the trial has ended: 0 of \d+ requests failed/s);
    expect(code).to.equal(0);
  });

  it("is not rolled back after a refusal, but after a failed smoke test", async () => {
    const rollback = () => shell.skein(["--host", cluster.host, "stack", "rollback", "shop"]);
    expect((await deploy(4, "soon")).code).to.equal(1);
    const stopped = await rollback();
    expect(stopped.err).to.match(/run: skein --host \S+ stack rollback --to 3 shop\n$/);
    expect([stopped.code, await visit()]).to.deep.equal([1, "3"]);

    expect([(await deploy(5, "1ms")).code, await visit()]).to.deep.equal([0, "5"]);
    expect([(await rollback()).code, await visit()]).to.deep.equal([0, "3"]);
  });
});
