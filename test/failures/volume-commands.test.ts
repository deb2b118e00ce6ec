/** The commands for a volume with a standby, as a user runs them. */
import { execFileSync } from "node:child_process";
import { fieldAt, listAt } from "@skein/cli/api/json-path";
import type { ListedRetiredCopy } from "@skein/cli/commands/resource/volume-set-text";
import { expect } from "chai";
import { until } from "../support/wait.ts";
import { useCluster } from "./support/suite.ts";

describe("a running service whose volume has a standby", function commands() {
  this.timeout(120_000);
  const cluster = useCluster(1, 2);
  const attempt = (...args: string[]) => cluster().attempt("volume", ...args);
  const inside = (script: string) =>
    until(30_000, "db runs a command", () => cluster().skein("exec", "db.1", "sh", "-c", script));
  const append = (word: string) => inside(`echo ${word} >>/data/log; cat /data/log`);
  const findSet = async () => JSON.parse(await cluster().skein("volume", "ls", "--json"))[0]?.set;
  const awaitStandby = () =>
    until(60_000, "the standby has a snapshot", async () => {
      const [set] = listAt((await cluster().request("GET /skein/v1/volume-sets")).body, "sets");
      return fieldAt(set, "standby", "snapshot");
    });
  /** Runs a command that another one has printed. */
  const runPrinted = (text: string, pattern: RegExp) => {
    expect(text).to.match(pattern);
    return attempt(...(pattern.exec(text)?.[1] ?? "").split(" "), "--yes");
  };

  before("the service", async function create() {
    const labels = ["schedule=0 0 29 2 *", "max-pause=30s"].map(
      (l) => `--label=skein.snapshot.${l}`,
    );
    const flags = ["-v", "data:/data", "--constraint", "node.role==worker", ...labels];
    await cluster().skein("run", "--name", "db", ...flags, "--", "sleep", "999");
    await append("one");
    await awaitStandby();
  });

  it("moves with every write, and keeps the old copy until it is discarded", async () => {
    const { owner, standby } = await findSet();
    await append("two");
    const { code, out, err } = await attempt("move", "data");
    expect([code, out], err).to.deep.equal([
      0,
      `Moved volume data from ${owner.node} to ${standby.node}\n`,
    ]);
    expect(await append("three")).to.match(/^one\ntwo\nthree\n?$/);
    expect((await attempt("ls")).out).to.match(
      new RegExp(`^data +- +${owner.node} +retired `, "m"),
    );
    const file = `${cluster().stateDir}/old.tar.gz`;
    await attempt("backup", "data", file, "--copy", /FILE --copy (\w+)/.exec(err)?.[1] ?? "");
    expect(String(execFileSync("tar", ["-xOf", file, "_data/log"]))).to.equal("one\ntwo\n");
    expect((await runPrinted(err, /skein volume (discard .*)/)).code).to.equal(0);
    expect((await attempt("ls")).out).not.to.contain("retired");
  });

  it("leaves a drained node once a hung migration is stopped, as --wait reports", async () => {
    await awaitStandby();
    const { owner, standby } = await findSet();
    const job = ["--mode=replicated-job", "--label=skein.depends_on=db=service_started"];
    await cluster().skein("run", "-d", "--name=migrate", ...job, "--", "sleep", "999");
    await until(
      30_000,
      "migrate runs",
      async () => fieldAt((await cluster().tasks("migrate"))[0], "Status", "State") === "running",
    );

    const update = ["node", "update", "--availability=drain", owner.node];
    const stop = "to stop it: skein service update --force migrate";
    expect((await cluster().attempt(...update)).err).to.contain(stop);

    const drain = cluster().attempt(...update, "--wait");
    await until(30_000, "the move waits", async () => (await findSet()).operation?.waitingFor);
    const listed = await cluster().attempt("node", "ps", owner.node);
    expect(listed.err).to.contain(`volume data is moving to ${standby.node}`).and.contain(stop);
    expect(listed.out)
      .to.match(/db\.1 .* Running +Running/)
      .and.not.contain("moving");

    await cluster().skein("service", "update", "-d", "--force", "migrate");
    const { code, out, err } = await drain;
    expect(code, out + err).to.equal(0);
    expect(out).to.contain(`Node ${owner.node} is drained. It can be stopped.`);
    expect(err).to.contain(stop);
    expect(await findSet())
      .to.nested.include({ "owner.node": standby.node })
      .and.not.have.property("operation");

    await cluster().skein("node", "update", "--availability=active", owner.node);
    await cluster().skein("service", "rm", "migrate");
    const { id } = (await findSet()).retired.find(({ isStandby }: ListedRetiredCopy) => !isStandby);
    await cluster().skein("volume", "discard", "data", "--copy", id, "--yes");
  });

  it("keeps a standby that loses its label, until the listed command deletes it", async () => {
    await awaitStandby();
    const { id } = (await findSet()).standby;
    const update = (...args: string[]) => cluster().skein("service", "update", "-d", ...args, "db");
    await update("--label-rm", "skein.snapshot.schedule");
    expect((await attempt("ls")).out)
      .to.contain("unused standby")
      .and.not.contain("SNAPSHOT");
    expect((await attempt("promote", "data")).err).to.match(/ as of .* ago\)/);
    await update("--rollback");
    await cluster().skein("volume", "snapshot", "data");
    expect((await findSet()).standby.id).to.equal(id);

    await update("--label-rm", "skein.snapshot.schedule");
    const { code, err } = await runPrinted((await attempt("ls")).err, /skein volume (discard .*)/);
    expect(code, err).to.equal(0);
    expect((await attempt("ls")).out).not.to.contain("standby");
    expect(await inside("cat /data/log")).to.match(/^one/);
    await update("--rollback");
  });

  it("is promoted only with consent, by the command that the status names", async () => {
    await awaitStandby();
    await cluster().skein("volume", "snapshot", "data");
    await append("lost");
    const { owner } = await findSet();
    await cluster().skein("kill", owner.node);
    await until(30_000, "the node is down", () => cluster().reports("skein volume promote"));
    const status = await until(30_000, "the status names the promotion", async () => {
      const { out } = await cluster().attempt("status");
      return out.includes("skein volume promote") && out;
    });
    expect((await cluster().attempt("ps", "db")).err).to.contain("skein volume promote");
    for (const [args, text] of [
      [["promote", "--yes"], "add --node-is-off"],
      [["promote", "--node-is-off"], "add --yes"],
      [["forget"], "skein volume promote"],
    ] as const) {
      const { code, err } = await attempt(...args, "data");
      expect([code, err.includes(text)], err).to.deep.equal([1, true]);
    }
    // This one waits for the node. The next adds that it is off.
    await cluster().skein("volume", "promote", "--yes", "--detach", "data");
    const { code, err } = await runPrinted(String(status), /skein volume (promote [^,]*)/);
    expect([code, /joins it.*kept as the retired copy/s.test(err)], err).to.deep.equal([0, true]);
    expect(await append("four")).to.match(/^one\ntwo\nthree\nfour\n?$/);
  });
});
