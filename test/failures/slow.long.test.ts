/** `skein slow` on real processes. Every time here is a lower bound, so a busy machine passes. */
import { listAt, textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { until } from "../support/wait.ts";
import { send } from "./support/load.ts";
import { useCluster } from "./support/suite.ts";
import { runWeb } from "./support/web.ts";

const DEADLINE_MS = 60_000;
const DELAY_MS = 300;
/** Delays are counted in whole milliseconds. */
const AT_LEAST_MS = DELAY_MS - 1;

describe("slow nodes", function slowNodes() {
  this.timeout(120_000);
  const cluster = useCluster(1, 1);
  let writes = 0;

  async function timeWrite(): Promise<number> {
    return until(DEADLINE_MS, "a write", async () => {
      const since = performance.now();
      writes += 1;
      const { status } = await cluster().writeConfig(`write-${writes}`);
      return status === 201 && performance.now() - since;
    });
  }

  async function slowedInStatus(): Promise<readonly string[]> {
    const status: unknown = JSON.parse(await cluster().skein("status", "--json"));
    return listAt(status, "launcher").map((line) => textAt({ line }, "line"));
  }

  it("rejects bad input, and changes nothing", async () => {
    const cases = [
      { args: ["worker-1"], error: /no delay was specified\nAdd --disk/ },
      { args: ["worker-1", "worker-9", "--disk", "1s"], error: /no such node\nChoose one of/ },
      { args: ["worker-1", "--link", "200"], error: /must be a duration such as/ },
      { args: ["worker-1", "--link", "6s"], error: /must be at most 5s/ },
    ];
    for (const { args, error } of cases) {
      const { code, err } = await cluster().attempt("slow", ...args);
      expect(code, args.join(" ")).not.to.equal(0);
      expect(err).to.match(error);
    }
    expect(await slowedInStatus()).to.deep.equal([]);
  });

  it("delays a manager's writes at once and after its restart, until the delay is 0", async () => {
    const slowed = await cluster().skein("slow", "leader", "--disk", `${DELAY_MS}ms`);
    expect(slowed).to.equal("slowed manager-1 (disk +300ms)\n");
    expect(await slowedInStatus()).to.deep.equal(["manager-1 is slowed (disk +300ms): skein heal"]);
    expect(await timeWrite()).to.be.at.least(AT_LEAST_MS);
    const { pids } = cluster().node("manager-1");
    await cluster().skein("kill", "manager-1");
    await cluster().seesEnd(pids.manager, pids.worker);
    await cluster().skein("start", "manager-1");
    expect(await timeWrite()).to.be.at.least(AT_LEAST_MS);
    expect(await cluster().skein("slow", "manager-1", "--disk", "0")).to.match(/has no delay/);
    await until(
      DEADLINE_MS,
      "a write without delay",
      async () => (await timeWrite()) < AT_LEAST_MS,
    );
  });

  it("delays a worker's streams at once and after its restart, until heal", async () => {
    const { port } = await runWeb(cluster());
    // The manager runs no task, so it forwards each request to the worker.
    const timeRequest = (): Promise<number> =>
      until(DEADLINE_MS, "a response", async () => {
        const { from, to, error } = await send(cluster().node("manager-1").address, port);
        return error === undefined && to - from;
      });
    await cluster().skein("slow", "worker-1", "--link", `${DELAY_MS}ms`);
    await cluster().skein("slow", "worker-1", "--disk", "20ms");
    expect(await cluster().skein("status")).to.include(
      "worker-1 is slowed (disk +20ms, link +300ms)",
    );
    expect(await timeRequest()).to.be.at.least(AT_LEAST_MS);
    const { pids } = cluster().node("worker-1");
    await cluster().skein("kill", "worker-1");
    await cluster().seesEnd(pids.worker);
    await cluster().skein("start", "worker-1");
    expect(await timeRequest()).to.be.at.least(AT_LEAST_MS);
    expect(await cluster().skein("heal")).to.include("removed the delays of worker-1");
    expect(await slowedInStatus()).to.deep.equal([]);
    await until(DEADLINE_MS, "no delay", async () => (await timeRequest()) < AT_LEAST_MS);
  });
});
