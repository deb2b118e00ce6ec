/** The exit code and last words of commands that wait, against an in-process cluster. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TaskStatus } from "@skein/common/model/task";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";
import { until } from "../support/wait.ts";
import { type RunOptions, Shell } from "./support/shell.ts";

const OUTCOMES: Readonly<Record<string, Omit<TaskStatus, "at">>> = {
  run: { state: "running", message: "started", inRotation: true },
  done: { state: "complete", message: "finished", exitCode: 0 },
  crash: { state: "failed", message: "started", error: "task: non-zero exit (1)" },
  slow: { state: "preparing", message: "preparing" },
};
const GOES_ON = "The rollout goes on without this command.";
const SUPERSEDED = "the change was superseded by a later update or rollback";

describe("a command that waits for a rollout", function () {
  this.timeout(120_000);
  const shell = new Shell();
  let cluster: FakeCluster;
  before(async () => {
    cluster = await FakeCluster.start();
    // A task's first argument says what becomes of it.
    cluster.start = ({ spec }) =>
      OUTCOMES[spec.process.args[0] ?? ""] ?? { state: "rejected", message: "" };
  });
  after(() => Promise.all([cluster.close(), shell.close()]));

  function skein(line: string, options: RunOptions = {}) {
    const env = { SKEIN_HOST: `unix://${cluster.managers[0]?.socket}` };
    return shell.skein(line.split(" "), { ...options, env });
  }

  function deploy(stack: string, services: string, flags = "") {
    const file = join(shell.home, `${stack}-${cluster.store.view.index}.yml`);
    writeFileSync(file, `services: {${services}}`);
    return skein(`stack deploy -c ${file} ${flags}${stack}`);
  }

  const find = (name: string) => cluster.store.view.serviceByName(name);
  const reach = (what: string, test: () => unknown) =>
    until(60_000, what, async () => (test() ? true : undefined));

  it("fails for a global service that crashes, and when restart attempts are used up", async () => {
    const global = await skein("service create --name agent --mode global host crash");
    expect(global.err).to.match(
      /service agent: agent\.\w+ failed \d+ times.*\n.*\nThe cluster keeps/,
    );
    const once = await skein("service create --name once --restart-max-attempts 1 host crash");
    expect(once.err).to.include("once.1 failed 2 times").and.not.include("keeps trying");
    expect([global.code, once.code]).to.deep.equal([1, 1]);
    await skein("rm agent");
  });

  it("says that the rollout goes on after a timeout or a signal", async () => {
    const late = await skein("service create --name late --timeout 200ms host slow");
    expect(late.err).to.include(`timed out after 0.2 s with 0 of 1 running\n${GOES_ON}`);
    expect(late.code).to.equal(1);
    const signalOn = { text: "Remedy", signal: "SIGINT" } as const;
    const stopped = await skein("service create --constraint node.id==x host run", { signalOn });
    expect(stopped.err).to.include(`Stopped waiting. ${GOES_ON}`);
    expect(stopped.signal).to.equal("SIGINT");
  });

  it("fails if its update is superseded, though the later one succeeds", async () => {
    const first = skein("service create --name web host slow");
    await reach("web exists", () => find("web"));
    const second = await skein("service update --args run --update-monitor 1ms web");
    expect(second).to.include({ code: 0, out: "web is running: 1 of 1 running\n" });
    expect((await first).err).to.include(`Cannot deploy service web: ${SUPERSEDED}`);
    expect((await first).code).to.equal(1);
  });

  it("fails if its update is rolled back", async () => {
    const flags = "--update-failure-action rollback --rollback-monitor 1ms";
    await skein(`service create -d --name undone ${flags} host run`);
    const { code, err } = await skein("service update --args crash undone");
    expect(err).to.match(/update rolled back due to .*exit \(1\)\).*\nThe previous version runs/s);
    expect(code).to.equal(1);
    const again = await skein("service rollback undone");
    expect(again.err).to.match(/already been rolled back\nTo go to the failed version \d+ anyway/);
    expect([again.code, find("undone")?.spec.task.process.args]).to.deep.equal([1, ["run"]]);
  });

  it("fails if its held change or its job's run is replaced by a later deployment", async () => {
    const file = (job: string, web: string) =>
      `job: {image: host, command: [${job}], deploy: {mode: replicated-job}}, ` +
      `web: {image: host, command: [run, ${web}], ` +
      "depends_on: {job: {condition: service_completed_successfully}}}";
    await deploy("shop", file("done", "a"), "-d ");
    const first = deploy("shop", file("run", "b"));
    await reach("b is held", () => find("shop_web")?.held);
    const second = deploy("shop", file("run", "c"));
    expect((await first).err).to.include(`Cannot deploy service shop_web: ${SUPERSEDED}`);
    await deploy("shop", file("run, again", "c"), "-d ");
    expect((await second).err).to.include(`Cannot deploy service shop_job: ${SUPERSEDED}`);
    expect([(await first).code, (await second).code]).to.deep.equal([1, 1]);
  });

  it("succeeds if a later deployment only adds a service", async () => {
    const web = "web: {image: host, command: [run]}";
    const first = deploy("site", web);
    await reach("the service exists", () => find("site_web"));
    await deploy("site", `${web}, more: {image: host, command: [slow]}`, "-d ");
    expect((await first).code, (await first).err).to.equal(0);
  });

  it("reports an automatic rollback, and a rollback then goes no further", async () => {
    const quick = "deploy: {update_config: {monitor: 1ms}, rollback_config: {monitor: 1ms}}";
    const file = (worker: string) =>
      `web: {image: host, command: [run], ${quick}}, ` +
      `worker: {image: host, command: [${worker}], ${quick}}`;
    await deploy("app", file("run"));
    const { code, err } = await deploy("app", file("crash"));
    expect(err).to.match(/Cannot run service app_worker: .*exit \(1\)/);
    expect(err).to.include("app was rolled back:\n  app_worker is back on its previous version\n");
    expect(err).to.match(/in app-\d+\.yml, and run skein stack deploy again\.\n$/);
    expect(code).to.equal(1);

    const rollback = await skein("stack rollback app");
    expect(rollback.err).to.include("is already back at revision 1");
    expect(rollback.code).to.equal(0);
    const { out } = await skein("stack history app");
    expect(out).to.match(/automatic rollback\n2 .* failed \(app_worker\)\n1 .* succeeded\n/);
  });

  it("follows its deployment through a restart by hand, but not through a rollback", async () => {
    const file = (version: string, monitor: string) =>
      `web: {image: host, command: [run, ${version}], ` +
      `deploy: {update_config: {monitor: ${monitor}}, rollback_config: {monitor: 1ms}}}`;
    await deploy("joined", file("a", "1ms"));
    const restarted = deploy("joined", file("b", "2s"));
    await reach("a trial", () => find("joined_web")?.trial);
    await skein("restart -d joined_web");
    expect((await restarted).code, (await restarted).err).to.equal(0);

    const left = deploy("joined", file("c", "5m"));
    await reach("c is on trial", () => find("joined_web")?.trial?.durationMs === 300_000);
    const scaled = await skein("scale -d joined_web=2");
    expect(scaled.err).to.include("a rollback of it will keep this change");
    const to = find("joined_web")?.history?.[1]?.specIndex;
    await skein(`rollback -d --to ${to} joined_web`);
    expect((await left).err).to.include("joined_web: it was rolled back by hand");
    expect((await left).code).to.equal(1);
  });

  it("joins a rollback that runs, and says so before it undoes one", async () => {
    const quick = "deploy: {update_config: {monitor: 1ms}, rollback_config: {monitor: 1ms}}";
    const file = (version: string) => `web: {image: host, command: [${version}], ${quick}}`;
    const readVersion = () => find("twice_web")?.spec.task.process.args.join();
    for (const version of ["run, a", "run, b"]) await deploy("twice", file(version));
    expect((await skein("stack rollback twice")).err).to.not.include("undoes");
    const undone = await skein("stack rollback twice");
    expect([undone.code, readVersion()]).to.deep.equal([0, "run,b"]);
    expect(undone.err).to.include("The last change of stack twice was a rollback");
    expect((await skein("rollback twice_web")).err).to.include(
      "of service twice_web was a rollback",
    );

    const { start } = cluster;
    cluster.start = () => ({ state: "preparing", message: "preparing" });
    await skein("stack rollback -d --to 2 twice");
    const repeats = [await skein("stack rollback -d twice"), await skein("rollback -d twice_web")];
    cluster.start = start;
    for (const { err } of repeats) expect(err).to.include("still runs, and this command joins it");
    expect(readVersion()).to.equal("run,b");
  });

  it("stops if a later deployment came first, even one that changed nothing", async () => {
    const web = "web: {image: host, command: [run], deploy: {replicas: 0}}";
    const socket = cluster.managers[0]?.socket ?? "";
    const body = { Compose: { services: { web: { image: "host", command: "run" } } } };
    const send = async (started: string) =>
      (await requestApi(socket, `POST /skein/v1/stacks/race?started=${started}`, { body })).status;
    const readClock = async () =>
      Object((await requestApi(socket, "GET /skein/v1/clock")).body).Now;
    for (const round of ["creates the stack", "changes nothing"]) {
      const started = await readClock();
      await deploy("race", web);
      expect(await send(started), round).to.equal(409);
    }
    expect(await send(await readClock())).to.equal(200);
  });

  it("waits for the removal of a job whose task still runs", async () => {
    const none = "web: {image: host, command: [run], deploy: {replicas: 0}}";
    const job = "job: {image: host, command: [run], deploy: {mode: replicated-job}}";
    await deploy("old", `${none}, ${job}`, "-d ");
    const { code, err } = await deploy("old", none, "--accept missing-services --timeout 200ms ");
    expect(err).to.include("waiting for old_job.0 to end");
    expect(code).to.equal(1);
  });
});
