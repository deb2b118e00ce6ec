/** What the command line says and does while nodes of a cluster of three managers fail. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fieldAt, listAt, numberAt, textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { withoutRootNotice } from "../../support/closed-clone.ts";
import { findFreePort } from "../../support/free-port.ts";
import { playDemo } from "../../support/lessons.ts";
import { until, within } from "../../support/wait.ts";
import { type CommandResult, lines, listener, ROOT, Shell } from "../support/shell.ts";

describe("a cluster of three managers that loses nodes", function () {
  this.timeout(120_000);
  const shell = new Shell();
  let stateDir = shell.stateDir("three");
  after(() => shell.close());

  function skein(...args: readonly string[]): Promise<CommandResult> {
    return shell.skein(["--state-dir", stateDir, ...args]);
  }

  async function done(...args: readonly string[]): Promise<string> {
    const result = await skein(...args);
    expect(result.code, `skein ${args.join(" ")}: ${result.err}`).to.equal(0);
    return result.out;
  }

  function shows(pattern: RegExp, ...args: readonly string[]): Promise<string> {
    return shell.shows(pattern, ["--state-dir", stateDir, ...args]);
  }

  async function status(): Promise<unknown> {
    return JSON.parse((await skein("status", "--json")).out);
  }

  before(async () => {
    await done("up", "--detach", "--workers", "2");
  });

  /** On a loaded machine an election may begin just before the kill. The timeline then lacks it. */
  async function killLeader(triesLeft = 2): Promise<{ leader: string; output: string }> {
    const leader = textAt(await status(), "leader", "name");
    const output = await done("kill", "leader", "--timeline");
    if (output.includes("candidate") || triesLeft === 0) return { leader, output };
    await done("start", /killed (\S+)/.exec(output)?.[1] ?? leader);
    await shows(/3 of 3 managers in contact\n/, "status");
    return killLeader(triesLeft - 1);
  }

  it("kills the leader and still accepts the next write", async () => {
    const { leader, output } = await killLeader();
    const [killed, headings, ...rows] = lines(output);
    expect(killed).to.contain(`killed ${leader} (2 processes`);
    expect(headings).to.match(/^ +AFTER +NODE +EVENT$/);
    const timeline = rows.join("\n");
    expect(timeline).to.match(
      new RegExp(`\\d ms +.*manager-\\d +lost the connection to ${leader}`),
    );
    expect(timeline).to.match(/ms +manager-\d +candidate, term \d+\n/);
    expect(timeline).to.match(/ms +manager-\d +elected leader, term \d+\n/);
    expect(timeline).to.match(/ms +manager-\d +serves reads and writes/);
    expect(timeline).to.contain(`gossip: ${leader} is dead`);
    await done("config", "create", "after-the-leader", join(ROOT, "LICENSE"));
    expect(await done("start", leader)).to.equal(`started ${leader} (manager, worker)\n`);
    expect(await done("start", leader)).to.equal(`${leader} is already running\n`);
  });

  it("shows the new leader in a status that follows the kill at once", async () => {
    await shows(/3 of 3 managers in contact\n/, "status");
    const leader = textAt(await status(), "leader", "name");
    await done("kill", "leader");
    expect(await done("status")).to.match(/: leader manager-\d, term \d+, 2 of 3 .* contact\n/);
    await done("start", leader);
  });

  it("refuses a write without a quorum, at once and with the remedy", async () => {
    await done("kill", "manager-1", "manager-2");
    for (const args of [
      ["config", "create", "x", join(ROOT, "LICENSE")],
      ["run", "--name", "x", "--", "sleep", "1"],
      ["node", "ls"],
    ]) {
      const result = await within(10_000, "the command fails", skein(...args));
      expect(result.code).to.equal(1);
      expect(lines(withoutRootNotice(result.err))).to.have.length(2);
      expect(result.err).to.match(
        /there is no leader because too few managers are reachable\nRun: skein status/,
      );
    }
    const shown = await skein("status");
    expect(shown.out).to.match(/no leader.*1 of 3 managers in contact \(may be out of date\)/);
    expect(shown.out).to.match(
      /changes are rejected until 2 of 3 managers are reachable.*\n +Run: skein start manager-/,
    );
    expect(shown.out).to.match(/manager-3 +manager +manager reachable/);
    expect(shown.out).to.not.contain("node rm");
    await done("start", "manager-1", "manager-2");
    const configs = await done("config", "ls");
    expect(configs).to.match(/after-the-leader/);
    expect(configs).to.not.match(/ x /);
  });

  it("shows the local state when no manager is left, and loses nothing", async () => {
    await done("kill", "manager-1", "manager-2", "manager-3");
    const shown = await skein("status");
    expect(shown.code).to.equal(1);
    expect(shown.out).to.match(/no manager is responding/);
    expect(shown.out).to.match(/skein start manager-1 manager-2 manager-3/);
    expect((await skein("node", "ls")).err).to.match(/^Cannot list nodes: .*\n[A-Z].*\n$/);
    await done("start", "manager-1", "manager-2", "manager-3");
    expect(await done("config", "ls")).to.match(/after-the-leader/);
  });

  it("skips a paused manager", async () => {
    await done("pause", textAt(await status(), "answeredBy", "name"));
    for (let attempt = 0; attempt < 3; attempt += 1) {
      const listed = await within(10_000, "another manager responds", done("node", "ls"));
      expect(lines(listed)).to.have.length(6);
    }
    await done("resume", "manager-1", "manager-2", "manager-3");
  });

  it("cuts and heals the network", async () => {
    expect(await done("partition", "manager-1", "/", "rest")).to.match(
      /^partitioned: manager-1 \/ manager-2,/,
    );
    await until(
      30_000,
      "two managers in contact",
      async () => numberAt(await status(), "quorum", "contact") === 2,
    );
    expect(await done("heal")).to.match(/^healed/);
    await until(
      30_000,
      "three managers in contact",
      async () => numberAt(await status(), "quorum", "contact") === 3,
    );
  });

  it("runs the demo twice, even with a node killed beforehand", async () => {
    await done("kill", "worker-2");
    const port = await findFreePort();
    for (let run = 0; run < 2; run += 1) await playDemo(done, { port, nodes: 5 });
    await done("service", "rm", "demo");
  });

  it("refuses the demo if the user has a service of its name", async () => {
    await done("service", "create", "--name", "demo", "--replicas", "0", "host", "sleep", "9");
    const { code, err } = await skein("demo");
    expect(code).to.equal(1);
    expect(err).to.include("you have a service named demo");
    await done("service", "rm", "demo");
  });

  describe("a smaller one that is stopped and started", () => {
    before(async () => {
      await done("down");
      stateDir = shell.stateDir("small");
      await done("up", "--detach", "--managers", "1", "--workers", "1");
    });

    it("reports a port taken on 127.0.0.1 after a restart, and binds it once free", async () => {
      const port = await findFreePort();
      const hello = join(ROOT, "examples/hello/server.js");
      await done("run", "--name", "web", "-p", `${port}:3000`, "--", "node", hello);
      await done("down");
      const foreign = await listener("127.0.0.1", port);
      const up = await skein("up", "--detach");
      const problem = new RegExp(
        `127.0.0.1:${port} is not served: pid ${process.pid} .* listens there`,
      );
      expect(up.code).to.equal(0);
      // The nodes open the port only after they report ready.
      await shows(problem, "status");
      const file: unknown = JSON.parse(readFileSync(join(stateDir, "cluster.json"), "utf8"));
      const address = textAt(listAt(file, "nodes")[0], "address");
      await until(30_000, "the node's address serves", async () =>
        (await curl(`${address}:${port}`)).startsWith("Hello from web"),
      );
      foreign.close();
      await until(30_000, "127.0.0.1 serves", async () =>
        (await curl(`127.0.0.1:${port}`)).startsWith("Hello from web"),
      );
      await until(
        30_000,
        "status reports no problem",
        async () => !problem.test((await skein("status")).out),
      );
    });

    it("restarts a killed node with --restart-after", async () => {
      await done("down");
      await done("up", "--detach", "--restart-after", "1s");
      await done("kill", "worker-1");
      await until(30_000, "worker-1 is ready", async () => {
        const nodes = listAt(await status(), "nodes");
        return (
          fieldAt(
            nodes.find((node) => textAt(node, "name") === "worker-1"),
            "state",
          ) === "ready"
        );
      });
    });
  });

  async function curl(where: string): Promise<string> {
    return (await shell.run(["curl", "-s", "-m", "5", `http://${where}/`])).out;
  }
});
