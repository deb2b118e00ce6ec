/** What a failed test of the library leaves behind, and what `stop()` does not. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { readIncident } from "@skein/cli/commands/diagnose/incident";
import { startCluster } from "@skein/cli/library";
import type { TestCluster } from "@skein/cli/library/declarations";
import { readClusterFile } from "@skein/cli/local/cluster-file";
import { isPidAlive, listProcessTrees } from "@skein/cli/local/processes";
import { readBundleIgnoreFile } from "@skein/common/system/bundle/list-directory";
import { readProcessArguments, scanProcesses } from "@skein/common/system/process/process-stat";
import { expect } from "chai";

const SECRET = "correct-horse-battery";
const VARIABLE = "staple-in-a-variable";
const TALKER = `trap '' TERM; echo "secret $(cat "$SKEIN_SECRETS_DIR/key")"
  echo "variable $WORD" >&2; while :; do echo "tick $((n += 1))"; sleep 0.1; done`;

type Failure = Error & { readonly evidence: string };

describe("the evidence of a failed test", () => {
  let project: string;
  let cluster: TestCluster;
  const failure = (call: Promise<unknown>): Promise<Failure> =>
    call.then(
      () => expect.fail("it succeeded"),
      (error) => error,
    );
  const listFiles = (directory: string): string[] =>
    readdirSync(directory, { recursive: true, encoding: "utf8" });
  const read = (directory: string, pattern: RegExp): string[] =>
    listFiles(directory)
      .filter((name) => pattern.test(name))
      .map((name) => readFileSync(join(directory, name), "utf8"));
  const expectPrivate = (directory: string): void => {
    for (const name of ["", ...listFiles(directory)]) {
      const stats = statSync(join(directory, name));
      expect(stats.mode & 0o077, name).to.equal(0);
      if (!stats.isFile()) continue;
      const bytes = readFileSync(join(directory, name));
      const text = String(name.endsWith(".incident") ? gunzipSync(bytes) : bytes);
      expect(text, name).not.to.match(new RegExp(`${SECRET}|${VARIABLE}|PRIVATE KEY|SWMTKN`));
    }
  };

  before(async () => {
    project = mkdtempSync(join(tmpdir(), "project-"));
    cluster = await startCluster({ workers: 2, evidenceDir: project });
    writeFileSync(join(project, "key"), SECRET);
    await cluster.skein("secret", "create", "key", join(project, "key"));
    const program = { command: ["sh", "-c", TALKER], env: { WORD: VARIABLE } };
    await cluster.run({ ...program, name: "talk", replicas: 2, flags: ["--secret=key"] });
  });
  after(async () => {
    await cluster?.stop();
    rmSync(project, { recursive: true, force: true });
  });

  it("has the masked output of a crashed program whose secret is on no node", async () => {
    await cluster.request("POST", "/secrets/create", {
      Name: "own",
      Data: btoa(VARIABLE.repeat(2)),
    });
    const command = ["sh", "-c", 'echo "apples $(cat "$SKEIN_SECRETS_DIR/own")"; exit 1'];
    const flags = ["--secret=own", "--restart-condition=none"];
    const { message, evidence } = await failure(cluster.run({ name: "crash", command, flags }));
    expect(message).to.include("Cannot run service crash").and.include(evidence);
    expect(read(evidence, /crash\.1@worker-/)[0]).to.match(/Z {2}stdout {2}apples \*{8}\n/);
    expect(read(evidence, /timeline/)[0])
      .to.include("task crash.1")
      .and.include("non-zero exit");
    expect(read(evidence, /summary/)[0]).not.to.include("Missing");
    expectPrivate(evidence);
    expect(readBundleIgnoreFile(project, []).ignores(`${basename(evidence)}/`)).to.equal(true);
    await cluster.removeService("crash");
  });

  it("keeps the end of a long log, and the log of a task that was deleted", async () => {
    await cluster.skein("swarm", "update", "--task-history-limit=1");
    const script = 'seq -f "%0200g" 100000; echo "end of $SKEIN_TASK_ID"; exec sleep 600';
    await cluster.run({ name: "long", command: ["sh", "-c", script] });
    const [first] = await cluster.tasks("long");
    const hasEnded = async () => (await cluster.logs("long", { tail: 1 }))[0]?.text.includes("end");
    await cluster.until(hasEnded);
    const [log = ""] = read(await cluster.saveEvidence("../long"), /long\.1@/);
    expect(log)
      .to.match(/^\(earlier lines are omitted\)\n/)
      .and.include(`end of ${first?.ID}\n`);
    expect(log.length).to.be.within(1_000_000, 2 ** 20);
    await cluster.removeService("long");

    await cluster.run({ name: "short", command: ["sh", "-c", "echo pears; exec sleep 600"] });
    const [old] = await cluster.tasks("short");
    await cluster.skein("service", "update", "--force", "short");
    await cluster.until(async () => {
      const logs = read(await cluster.saveEvidence(), new RegExp(`${old?.ID}`));
      const isDeleted = !(await cluster.tasks("short")).some(({ ID }) => ID === old?.ID);
      return isDeleted && logs[0]?.includes("pears");
    });
  });

  it("is saved without a leader, and outlives a stop that waits for no task", async () => {
    await cluster.freeze("manager-1", "worker-2");
    await cluster.skein("kill", "worker-1");
    const since = performance.now();
    const { message, evidence } = await failure(cluster.until(() => false, { timeoutMs: 10 }));
    expect(performance.now() - since).to.be.below(12_000);
    expect(message).to.include("Condition not met").and.include(evidence);

    const stateDir = dirname(cluster.host.replace("unix://", ""));
    const file = readClusterFile(stateDir);
    const launcher = file.ok ? file.value.launcher?.pid : undefined;
    const abandoned = failure(cluster.skein("timeline", "--follow"));
    const pids = listProcessTrees([launcher ?? -1]).map(({ pid }) => pid);
    expect(pids.length).to.be.above(4);
    const stoppedAt = performance.now();
    await cluster[Symbol.asyncDispose]();
    expect(performance.now() - stoppedAt, "the tasks' grace period").to.be.below(8000);
    const others = [...scanProcesses()].filter(({ pid }) =>
      readProcessArguments(pid).includes(stateDir),
    );
    expect([...pids, ...others.map(({ pid }) => pid)].filter(isPidAlive)).to.deep.equal([]);
    await abandoned;

    const logs = read(evidence, /talk\.\d@worker-\d/);
    expect(logs).to.have.length(2);
    for (const log of logs)
      expect(log).to.include("secret ********").and.include("stderr  variable ********");
    expect(read(evidence, /^nodes\/.*log/)).to.have.length(3);
    expect(read(evidence, /faults/)[0]).to.match(/pause manager-1 worker-2\n.*kill worker-1\n$/);
    expect(read(evidence, /timeline/)[0]).to.match(/raft role.*FAULT {2}skein kill worker-1/s);
    expect(read(evidence, /summary/)[0]).to.include("Missing: the leader's events");
    expect((await readIncident(join(evidence, "cluster.incident"))).nodes).to.have.length(3);
    expectPrivate(evidence);
    expect((await failure(cluster.saveEvidence())).message).to.include("there is no cluster");
  });
});
