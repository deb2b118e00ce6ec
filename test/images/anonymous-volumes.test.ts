/** The data in an image's `VOLUME` outlives its task, and the printed commands bring it back. */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { listAt, numberAt, textAt } from "@skein/cli/api/json-path";
import { containerId } from "@skein/common/api/container";
import { taskId } from "@skein/common/ids";
import { killProcess } from "@skein/common/system/process/kill";
import { ANONYMOUS_COPIES_MAX } from "@skein/worker/limits";
import { expect } from "chai";
import { NOBODY, needRootless } from "../kernel/rootless.ts";
import { makeImage } from "../support/image.ts";
import {
  type BuiltRelease,
  buildRelease,
  LAST_RELEASE,
  needRelease,
} from "../support/last-release.ts";
import { LocalCluster, REPOSITORY } from "../support/local-cluster.ts";
import { Machine } from "../support/machine.ts";
import { IS_LONG } from "../support/tier.ts";
import { until } from "../support/wait.ts";
import { needContainerNetworks } from "./busybox.ts";
import { grantIds } from "./support/grant-ids.ts";

const DEADLINE_MS = 60_000;
const KEPT = "kept for a week";
let scratch = "";
let cluster: LocalCluster;

/** Returns all that the command printed. */
async function skein(line: string, ...rest: readonly string[]): Promise<string> {
  const { code, out, err } = await cluster.attempt(...line.split(" "), ...rest);
  expect(code, `${line}: ${err}`).to.equal(0);
  return out + err;
}

function create(name: string, options = "", script = "sleep 600"): Promise<string> {
  const quick = "--stop-grace-period 10ms --restart-delay 10ms --update-monitor 1ms";
  return skein(`service create --name ${name} ${quick}${options} tools:v1 sh -c`, script);
}

const write = (task: string) => skein(`exec ${task} sh -c`, "echo 42 >/data/row");
const waitForProblem = (text: string) => until(DEADLINE_MS, text, () => cluster.reports(text));

async function listCopies(service: string): Promise<readonly string[]> {
  const replies = await Promise.all(
    cluster
      .nodes()
      .map(({ id }) => cluster.request(`GET /skein/v1/machines/${id}?anonymousCopies=1`)),
  );
  return replies
    .flatMap(({ body }) => listAt(body, "anonymousCopies"))
    .flatMap((copy) => (textAt(copy, "mount") === `${service}:/data` ? textAt(copy, "id") : []));
}

const waitForCopy = (service: string) =>
  until(DEADLINE_MS, `${service} has a copy`, async () => (await listCopies(service))[0]);

async function expectKept(service: string): Promise<void> {
  const file = join(cluster.stateDir, `${service}.tar.gz`);
  await skein(`volume backup ${service}.data ${file} --copy ${await waitForCopy(service)}`);
  expect(String(execFileSync("tar", ["-xOf", file, "_data/row"]))).to.equal("42\n");
}

function useCluster(workers: number, uid?: number): void {
  before(async function () {
    needContainerNetworks(this);
    scratch = fs.mkdtempSync(join(tmpdir(), "skein-anonymous-"));
    fs.chmodSync(scratch, 0o755);
    if (uid !== undefined) needRootless(this);
    const granted = uid === undefined ? undefined : grantIds(scratch, this);
    cluster = new LocalCluster("anonymous", uid, granted);
    await cluster.up(1, workers);
    const config = { User: "app", Volumes: { "/data": {} } };
    const { archive } = makeImage(scratch, { owner: 1000, files: { "data/seed": "1" }, config });
    await skein(`image load ${archive}`);
  });
  after(async () => {
    if (LocalCluster.open.has(cluster)) await cluster.down();
    fs.rmSync(scratch, { recursive: true, force: true });
  });
}

describe("an image's VOLUME", function () {
  this.timeout(180_000);
  useCluster(IS_LONG ? 1 : 0, IS_LONG ? NOBODY : undefined);

  it("comes back after an update, by the printed commands", async () => {
    await create("db");
    await write("db.1");
    await waitForProblem("db:/data");
    for (const [replicas, accept] of [
      [0, "lost-files"],
      [2, "empty-replica"],
    ]) {
      const { code, err } = await cluster.attempt("scale", `db=${replicas}`);
      expect(err).to.include("skein.backup.uncovered=/data").and.include(`add --accept ${accept}`);
      expect(code).to.equal(1);
    }
    const warning = await skein("service update --force db");
    expect(warning).to.include(KEPT).and.include("skein volume promote db.data --copy ID");
    await waitForProblem("volume-left-behind");

    const listing = await skein("volume ls");
    expect(listing).to.match(/^db\.data .* retired /m);
    const follow = (text: string) => skein(/: skein (.*)/.exec(text)?.[1] ?? "");
    await follow(await follow(listing));
    expect(await skein("exec db.1 sh -c", "echo 43 >>/data/row; cat /data/row")).to.equal(
      "42\n43\n",
    );
    // The task in between had only the image's files.
    expect(await listCopies("db")).to.deep.equal([]);
  });

  it("counts as changed by a version's program, not by its fill or the old version", async () => {
    const inspect = async () => (await cluster.request("GET /services/app")).body;
    const check = async (index: number): Promise<string> => {
      const query = `service=${textAt(await inspect(), "ID")}&index=${index}`;
      const path = `/skein/v1/machines/${cluster.nodes()[0]?.id}/volume-changes?${query}`;
      return textAt((await cluster.request(`GET ${path}`)).body, "state");
    };
    const hasCrashedTwice = async () => /crash.*crash/s.test(await skein("service logs app"));
    const old = "trap 'echo 1 >/data/last; exit' TERM; sleep 600 & wait";
    const mount = "--mount src=old,dst=/data --constraint node.role==manager";
    await create("app", ` ${mount} --stop-grace-period 5s`, `eval "$STEP"; ${old}`);
    const index = numberAt(await inspect(), "Version", "Index") + 1;
    expect(await check(index)).to.equal("unused");

    const update = "service update -d --update-failure-action continue app";
    const mounts = "--mount-add src=old,dst=/old --mount-add src=filled,dst=/data";
    await skein(
      `${update} ${mounts} --mount-add src=empty,dst=/tmp --env-add`,
      "STEP=echo crash; exit 1",
    );
    await until(DEADLINE_MS, "two crashes", hasCrashedTwice);
    expect(await check(index)).to.equal("untouched");

    await skein(`${update} --env-add`, "STEP=[ -s /old/last ] && : >/old/last; exit 1");
    await until(DEADLINE_MS, "the change is seen", async () => (await check(index)) === "changed");
    await skein("service rm app");
  });
});

describe("the data of a task", function () {
  if (!IS_LONG) return;
  this.timeout(180_000);
  useCluster(0);
  const killTasks = () => cluster.taskPids().forEach((pid) => void killProcess(pid, "SIGKILL"));

  it("is kept by scaling down and by service rm, unless it is a cache", async () => {
    await create("cache");
    await write("cache.1");
    await skein("service update --label-add skein.backup.uncovered=/data cache");
    expect(await skein("service rm cache")).not.to.include(KEPT);

    await create("two", " --replicas 2");
    for (const task of ["two.1", "two.2"]) await write(task);
    await waitForProblem("two:/data");
    expect(await skein("service scale two=1")).to.include(KEPT);
    await expectKept("two");
    expect(await skein("service rm two")).to.include(KEPT);
    await until(DEADLINE_MS, "both are kept", async () => (await listCopies("two")).length === 2);
    expect(await listCopies("cache")).to.deep.equal([]);
  });

  it("survives a prune, replaces no volume, and can be discarded", async () => {
    const [first, second] = await listCopies("two");
    await skein("volume prune --all --yes");
    await skein(`volume promote two.data --copy ${first}`);
    const { err } = await cluster.attempt("volume", "promote", "two.data", `--copy=${second}`);
    const advice = err.trim().replaceAll("FILE", join(scratch, "file")).replace("NAME", "other");
    for (const line of advice.split(/(?: &&|:) skein /).slice(1)) await skein(line);
    await skein(`volume discard two.data --yes --copy ${second}`);
    expect(await skein("volume ls"))
      .to.match(/^other /m)
      .and.not.include("retired");
  });

  it("is kept by stack rm, and comes back as an external volume", async () => {
    const file = join(scratch, "compose.yml");
    const deploy = (volumes: object) => {
      const mounts = Object.keys(volumes).map((name) => `${name}:/data`);
      const db = {
        image: "tools:v1",
        command: "sleep 600",
        stop_grace_period: "10ms",
        volumes: mounts,
      };
      fs.writeFileSync(file, JSON.stringify({ services: { db }, volumes }));
      return skein(`stack deploy -c ${file} app`);
    };
    await deploy({});
    await write("app_db.1");
    await waitForProblem("app_db:/data");
    expect(await skein("stack rm app")).to.include(KEPT);
    await skein(`volume promote app_db.data --copy ${await waitForCopy("app_db")}`);
    await deploy({ "app_db.data": { external: true } });
    expect(await skein("exec app_db.1 cat /data/row")).to.equal("42\n");
    await skein("stack rm app");
  });

  it("is kept by a failed update and its rollback", async () => {
    await create(
      "back",
      " --update-failure-action rollback",
      '[ -z "$BAD" ] && sleep 600; echo 0 >/data/new; exit 1',
    );
    await write("back.1");
    await skein("service update -d --update-monitor 30s --env-add BAD=1 back");
    await until(DEADLINE_MS, "both are kept", async () => (await listCopies("back")).length > 1);
    await expectKept("back");
    await skein("service rm back");
  });

  it("is not displaced by a crash loop", async () => {
    const flag = join(scratch, "flag");
    fs.writeFileSync(flag, "");
    await create(
      "loop",
      ` -v ${flag}:/flag:ro`,
      "echo 0 >/data/new; until [ -s /flag ]; do sleep 0.1; done; exit 1",
    );
    await write("loop.1");
    fs.writeFileSync(flag, "crash");
    const seen = new Set<string>();
    await until(150_000, "it has crashed often", async () => {
      for (const id of await listCopies("loop")) seen.add(id);
      return seen.size > ANONYMOUS_COPIES_MAX + 1;
    });
    await skein("service rm loop");
    expect(await listCopies("loop")).to.have.length(ANONYMOUS_COPIES_MAX);
    await expectKept("loop");
  });

  it("can still be copied out of a completed job", async () => {
    await skein(
      "service create --name job --mode replicated-job tools:v1 sh -c",
      "echo done >/data/row",
    );
    await waitForCopy("job");
    const id = containerId(taskId(textAt((await cluster.tasks("job"))[0], "ID")));
    const { bytes } = await cluster.request(`GET /containers/${id}/archive?path=/data/row`);
    expect(String(bytes)).to.include("done\n");
  });

  it("stays in place for a restart without a leader", async () => {
    await create("alone", "", "cat /data/row; sleep 600");
    await write("alone.1");
    const id = textAt((await cluster.running("alone"))[0], "ID");
    const { name, pids } = await cluster.leader();
    const { manager = expect.fail("no manager") } = pids;
    killProcess(manager, "SIGSTOP");
    killTasks();
    const output = join(cluster.stateDir, name, "tasks", id, "stdout");
    await until(
      DEADLINE_MS,
      "it reads its row",
      () => fs.readFileSync(output, "utf8") === "42\n",
    ).finally(() => killProcess(manager, "SIGCONT"));
    await skein("service rm alone");
    await expectKept("alone");
  });

  it("is kept when every process is killed, and unsynced records are lost", async () => {
    await create("cut");
    await write("cut.1");
    const id = textAt((await cluster.running("cut"))[0], "ID");
    await cluster.kill();
    await until(DEADLINE_MS, "all have ended", () => cluster.leftBehind().length === 0);
    for (const name of [".boot", `${id}/task.json`])
      fs.rmSync(join(cluster.stateDir, "manager-1/tasks", name));
    await cluster.up(1, 0);
    // The node may have restarted the task before it had a leader.
    await skein("service rm cut");
    await expectKept("cut");
  });
});

describe("a server with a task of the last release", function () {
  if (!IS_LONG) return;
  this.timeout(180_000);
  let machine: Machine | undefined;
  let release: BuiltRelease | undefined;
  after(async () => {
    await machine?.remove();
    release?.remove();
  });

  it("keeps its data across a killed worker and swarm leave", async function () {
    needContainerNetworks(this);
    needRelease(this, LAST_RELEASE);
    const server = new Machine(1);
    machine = server;
    release = buildRelease(LAST_RELEASE);
    const run = async (line: string, ...rest: string[]) => {
      const { code, text } = await server.skein(...line.split(" "), ...rest);
      expect(code, text).to.equal(0);
      return text;
    };

    server.root = release.root;
    await (await server.start()).init();
    const { archive } = makeImage(join(release.root, "image"), {
      config: { Volumes: { "/data": {} } },
    });
    await run(`image load ${archive}`);
    await run(
      "service create --name db --stop-grace-period 10ms tools:v1 sh -c",
      "echo 42 >/data/row; sleep 600",
    );
    await server.stopWorker();
    server.root = REPOSITORY;
    await server.start();
    await server.kill();
    await server.start();

    // The node then takes longer to leave than the next command waits for a socket.
    await run("service update --force --stop-signal SIGCONT --stop-grace-period 6s db");
    await run("exec db.1 sh -c", "echo 43 >/data/row");
    // An adopted manager cannot ask its worker to leave.
    expect(await server.skein("swarm", "leave", "--force")).to.include({ code: 1 });
    await server.stopWorker();
    await server.start();
    await run("swarm leave --force");
    await run(`swarm init --advertise-addr ${server.address}`);
    const listing = await until(DEADLINE_MS, "it lists copies", async () => {
      const { text } = await server.skein("volume", "ls");
      return text.includes("retired") ? text : undefined;
    });
    expect(listing.match(/^db\.data /gm), listing).to.have.length(2);
  });
});
