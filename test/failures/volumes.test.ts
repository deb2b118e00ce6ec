/** A service stays with its volume, and follows it when it is moved. */
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { listAt, textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { until } from "../support/wait.ts";
import { useCluster } from "./support/suite.ts";

/** A move keeps times to the microsecond. */
const FILL =
  "head -c 20000000 /dev/urandom >big; chmod 640 big; ln big hard; ln -s big soft; " +
  "touch -h -d @1700000000.123456 big soft";
const LOOK = "cd /data; sha256sum big; stat -c '%N %a %u %g %h %y' *";

describe("a service with a local volume", function volumes() {
  this.timeout(120_000);
  const cluster = useCluster(1, 2);
  const inside = (script: string) => cluster().skein("exec", "db.1", "sh", "-c", script);
  const shows = (text: string, ...command: string[]) =>
    until(30_000, text, async () => (await cluster().attempt(...command)).out.includes(text));
  const run = (name: string, ...flags: string[]) => {
    const mount = ["--mount", `type=volume,source=${name}data,target=/data`];
    const placement = ["--constraint", "node.role==worker"];
    return cluster().skein(
      "run",
      "--name",
      name,
      ...mount,
      ...placement,
      ...flags,
      "--",
      "sleep",
      "999",
    );
  };
  const refusal = async (...args: string[]) => (await cluster().attempt("volume", ...args)).err;
  const backup = () => join(cluster().stateDir, "dbdata.tar.gz");
  const on = (name: string) => ({ node: cluster().node(name) });
  const findDirectory = async (volume: string, node: string) =>
    textAt((await cluster().request(`GET /volumes/${volume}`, on(node))).body, "Mountpoint");
  const waitsBecause = (reason: string) =>
    until(30_000, reason, async () => JSON.stringify(await cluster().tasks("db")).includes(reason));
  const stop = async () => {
    await cluster().skein("scale", "--detach", "db=0");
    await until(30_000, "db has stopped", async () => (await cluster().tasks("db")).length === 0);
  };
  const expectFiles = async () => {
    await until(30_000, "db runs", async () => (await cluster().running("db")).length === 1);
    expect(await until(30_000, "db runs a command", () => inside(LOOK))).to.equal(files);
  };
  const discardRetired = async (volume: string) => {
    const { body } = await cluster().request("GET /skein/v1/volume-sets");
    const sets = listAt(body, "sets").filter((set) => listAt(set, "volumes").includes(volume));
    for (const copy of sets.flatMap((set) => listAt(set, "retired"))) {
      await cluster().skein("volume", "discard", volume, "--copy", textAt(copy, "id"), "--yes");
    }
  };
  let files: string;

  before("data on worker-1", async () => {
    await cluster().skein("node", "update", "--availability", "pause", "worker-2");
    await Promise.all([run("db"), run("cache", "--label", "skein.placement.volumes=failover")]);
    await cluster().skein("node", "update", "--availability", "active", "worker-2");
    files = await inside(`cd /data; ${FILL}; ${LOOK}`);
    expect(files).to.contain("'hard' 640");
  });

  it("waits for its node, while a failover service names the node that has its data", async () => {
    await cluster().skein("partition", "worker-1", "/", "rest");
    await until(30_000, "cache has moved", () => cluster().reports("without its data"));
    await shows("cache.1 runs on worker-2 without its data", "status");
    await shows("db.1 waits for worker-1, which is down", "status");
    await shows(
      "may only be partitioned, and still run cache.1, db.1\n  Run: skein heal\n",
      "status",
    );
    await shows("may still run", "service", "ps", "cache");
    await cluster().skein("heal");
    const found = await until(30_000, "db runs a command", () => inside(LOOK));
    expect(found, "the files of db").to.equal(files);
  });

  it("is not moved if its running service would not follow it", async () => {
    // The leader gives other reasons until it has heard from the volume's node again.
    await until(30_000, "the service is named as the reason", async () =>
      (await refusal("move", "cachedata", "worker-2")).includes("does not stay with its volumes"),
    );
    expect(await cluster().skein("volume", "ls")).to.match(/cachedata +cache.1 +worker-1/);
  });

  it("does not replace the target's empty volume unasked while it runs", async () => {
    await cluster().request("POST /volumes/create", {
      ...on("worker-2"),
      body: { Name: "dbdata" },
    });
    expect(await refusal("move", "dbdata", "worker-2")).to.contain("use --replace");
    expect(await cluster().skein("volume", "ls")).to.match(/dbdata +db.1 +worker-1/);
  });

  it("follows its volume off a drained node, and finds the same files", async () => {
    await cluster().skein("node", "update", "--availability", "drain", "worker-1");
    await waitsBecause("drain");
    expect(await refusal("move", "dbdata", "worker-2")).to.contain("use --replace");
    await cluster().skein("volume", "move", "--replace", "dbdata", "worker-2");
    await until(30_000, "db runs", async () => (await cluster().running("db")).length === 1);
    expect(await inside(LOOK)).to.equal(files);
    expect(await cluster().skein("volume", "ls")).to.match(/dbdata +db.1 +worker-2/);
    const original = await findDirectory("dbdata", "worker-1");
    expect(readFileSync(join(original, "big"))).to.have.length(20_000_000);
    await discardRetired("dbdata");
    expect(existsSync(original)).to.equal(false);
  });

  it("is backed up, and restored on another node with the same files", async () => {
    const file = backup();
    expect(await refusal("backup", "dbdata", file)).to.match(/^Cannot back up .*: it is in use/);
    await cluster().skein("volume", "backup", "--live", "dbdata", file);
    expect(await refusal("restore", "--replace", "dbdata", file)).to.contain("it is in use");
    await inside("cd /data; rm hard; touch later");
    await cluster().skein("scale", "db=0");
    await until(30_000, "only the volume's existence is in the way", async () =>
      (await refusal("restore", "dbdata", file)).includes("already exists; use --replace"),
    );
    writeFileSync(`${file}.cut`, readFileSync(file).subarray(0, -1));
    expect(await refusal("restore", "--replace", "dbdata", `${file}.cut`)).to.contain("damaged");
    const elsewhere = ["restore", "--node", "worker-1", "dbdata", file];
    expect(await refusal(...elsewhere)).to.contain("it already exists on worker-2");
    await cluster().skein("volume", ...elsewhere, "--replace");
    expect(await cluster().skein("volume", "ls")).to.match(/dbdata +db.1 +worker-1/);
    await cluster().skein("volume", "move", "--replace", "dbdata", "worker-2");
    await discardRetired("dbdata");
    await cluster().skein("scale", "db=1");
    expect(await until(30_000, "db runs a command", () => inside(LOOK))).to.equal(files);
  });

  it("is left alone by a rebalance that moves several other services", async () => {
    const names = ["first", "second"];
    const flags = ["--detach", "--replicas", "2", "--constraint", "node.role==worker"];
    const spread = (nodes: number) =>
      until(30_000, `each service is on ${nodes} nodes`, async () => {
        const all = await Promise.all(names.map((name) => cluster().running(name)));
        const nodesOf = (tasks: readonly unknown[]) =>
          new Set(tasks.map((task) => Object(task).NodeID));
        return all.every((tasks) => tasks.length === 2 && nodesOf(tasks).size === nodes);
      });
    for (const name of names)
      await cluster().skein("run", "--name", name, ...flags, "--", "sleep", "999");
    await spread(1);
    await cluster().skein("node", "update", "--availability", "active", "worker-1");
    expect(await cluster().skein("rebalance", "--apply")).not.to.contain("db.1");
    await spread(2);
  });

  it("stops warning when the volume is forgotten", async () => {
    await cluster().skein("volume", "forget", "cachedata");
    expect((await cluster().attempt("status")).out).not.to.contain("without its data");
  });

  it("lists each copy with its state, size and users", async () => {
    await shows("cache.1", "volume", "ls");
    const table = await cluster().skein("volume", "ls");
    expect(table).to.match(/^cachedata +- +worker-1 +retired +\d+ kB$/m);
    expect(table).to.match(/^dbdata +db.1 +worker-2 +ready +20 MB$/m);
    const rows = JSON.parse(await cluster().skein("volume", "ls", "--json"));
    expect(rows).to.have.length(2);
    expect(rows[1]).to.include({
      volume: "dbdata",
      slot: "db.1",
      node: "worker-2",
      state: "ready",
    });
    const [copy] = JSON.parse(await cluster().skein("volume", "inspect", "dbdata"));
    const identity = join(await findDirectory("dbdata", "worker-2"), "../identity");
    expect(copy).to.deep.include({
      identity: readFileSync(identity, "utf8").trim(),
      usedBy: ["db"],
    });
  });

  it("stops first although the update asks to start first", async () => {
    const trap = "trap 'sleep 0.5; echo stop >>.log; exit' TERM";
    const script = `${trap}; cd /data; echo start >>.log; sleep 999 & wait`;
    const flags = [
      "--update-order",
      "start-first",
      "--update-monitor",
      "1ms",
      "-v",
      "dbdata:/data",
    ];
    await cluster().skein("run", "--name", "writer", ...flags, "--", "sh", "-c", script);
    const log = join(await findDirectory("dbdata", "worker-2"), ".log");
    const read = () => readFileSync(log, "utf8").trim().split("\n");
    await until(30_000, "the first start", () => read().includes("start"));
    const { err } = await cluster().attempt("service", "update", "--detach", "--force", "writer");
    expect(err).to.match(/stops first.*skein.update.volumes=shared/);
    await until(30_000, "the second start", () => read().length === 3);
    expect(read()).to.deep.equal(["start", "stop", "start"]);
    await cluster().skein("rm", "writer");
  });

  it("keeps an idle service's volume and a retired copy in a prune", async () => {
    await stop();
    await until(30_000, "only the service is in the way", async () =>
      (await refusal("rm", "dbdata")).includes("it is named by service db\nWith --force"),
    );
    for (const name of ["worker-1", "worker-2"]) {
      await cluster().request("POST /volumes/create", { ...on(name), body: { Name: "spare" } });
      const filters = encodeURIComponent('{"all":["1"]}');
      const { body } = await cluster().request(`POST /volumes/prune?filters=${filters}`, on(name));
      expect(body, name).to.deep.include({ VolumesDeleted: ["spare"] });
    }
  });

  it("prunes unused volumes on all nodes, but only with consent", async () => {
    const create = (node: string, Name: string) =>
      cluster().request("POST /volumes/create", { ...on(node), body: { Name } });
    await Promise.all([create("worker-1", "one"), create("worker-2", "two")]);
    const anonymous = textAt((await create("worker-2", "")).body, "Name");
    expect(await cluster().skein("volume", "prune", "--yes")).to.contain(`Deleted: ${anonymous}`);
    const asked = await refusal("prune", "--all");
    expect(asked.match(/deletes .* for/g)).to.deep.equal([
      "deletes one on worker-1 for",
      "deletes two on worker-2 for",
    ]);
    expect(asked).to.contain("To confirm, add --yes.");

    await create("worker-1", "late");
    const path = `/skein/v1/machines/self/prune?name=late&filters={"all":["1"]}`;
    const { body } = await cluster().request(`POST ${path}`, on("worker-1"));
    expect(body).to.deep.include({ VolumesDeleted: ["late"] });
    const other = await cluster().request("POST /skein/v1/machines/other/prune", on("worker-1"));
    expect(other.status).to.equal(503);

    const pruned = await cluster().skein("volume", "prune", "--all", "--yes", "--json");
    expect(JSON.parse(pruned)).to.deep.equal({ removed: ["one", "two"] });
    expect(await cluster().skein("volume", "prune", "--all")).to.contain("Deleted: nothing");
  });

  it("moves a volume that no service has used, or says how else to move it", async () => {
    const create = async (body: object) =>
      textAt(
        (await cluster().request("POST /volumes/create", { ...on("worker-1"), body })).body,
        "Name",
      );
    const fill = async (name: string) =>
      writeFileSync(join(await findDirectory(name, "worker-1"), "file"), name);
    const read = async (name: string, node: string) =>
      readFileSync(join(await findDirectory(name, node), "file"), "utf8");
    const move = (name: string) => ["move", "--from", "worker-1", name, "worker-2"];

    await fill(await create({ Name: "filled" }));
    const anonymous = await create({});
    await fill(anonymous);
    await create({ Name: "empty" });
    const DriverOpts = { type: "none", o: "bind", device: cluster().stateDir };
    await create({ Name: "bound", DriverOpts });

    await cluster().skein("volume", ...move("filled"));
    for (const node of ["worker-1", "worker-2"])
      expect(await read("filled", node)).to.equal("filled");
    await discardRetired("filled");
    expect(await refusal(...move("bound"))).to.contain("copy them yourself");

    for (const name of ["empty", anonymous]) {
      const advice = (await refusal(...move(name))).match(/(?<=^ +skein ).*/gm) ?? [];
      expect(advice).to.have.length(2);
      const file = join(cluster().stateDir, `${name}.tar.gz`);
      for (const line of advice) await cluster().skein(...line.split(" ").slice(0, -1), file);
    }
    expect(await read(anonymous, "worker-2")).to.equal(anonymous);
    expect(await cluster().skein("volume", "ls", "--all")).not.to.contain("missing");

    for (const name of ["empty", anonymous]) {
      for (const node of ["worker-1", "worker-2"])
        await cluster().skein("volume", "rm", "--node", node, name);
    }
    await cluster().skein("volume", "rm", "filled", "bound");
  });

  it("shows the size of each node's volumes", async () => {
    expect(await cluster().skein("system", "df")).to.match(
      /^NODE +TASKS +CONTAINERS +VOLUMES .* FREE +LEVEL\n[^]*^worker-2 +\d+ kB +\d+ kB +2\d MB /m,
    );
  });

  it("removes only the copy that is named, and none in use", async () => {
    expect(await refusal("rm", "cachedata")).to.contain("it is on worker-1 (retired), worker-2");
    expect(await refusal("rm", "-f", "--node", "worker-2", "cachedata")).to.contain("it is in use");
    const directory = await findDirectory("cachedata", "worker-1");
    expect(existsSync(directory)).to.equal(true);
    await cluster().skein("volume", "rm", "--node", "worker-1", "cachedata");
    expect(existsSync(directory)).to.equal(false);
    expect(await cluster().skein("volume", "ls")).not.to.contain("worker-1");
  });

  it("waits while its directory is missing, until that is back", async () => {
    const directory = dirname(await findDirectory("dbdata", "worker-2"));
    const aside = join(cluster().stateDir, "aside");
    renameSync(directory, aside);
    await cluster().skein(
      "service",
      "update",
      "--detach",
      "--replicas=1",
      "--restart-delay=0s",
      "db",
    );
    await waitsBecause("its directory is missing there");
    expect(await cluster().skein("volume", "ls")).to.match(/dbdata +db.1 +worker-2 +missing/);
    expect(existsSync(directory)).to.equal(false);
    renameSync(aside, directory);
    await expectFiles();
  });

  it("is restored where its files were deleted, and a one-off command finds them", async () => {
    await stop();
    rmSync(await findDirectory("dbdata", "worker-2"), { recursive: true });
    await cluster().skein("volume", "restore", "dbdata", backup());
    expect(await cluster().skein("service", "run", "db", "sh", "-c", LOOK)).to.equal(files);
    await cluster().skein("scale", "--detach", "db=1");
    await expectFiles();
  });

  it("waits after its node is removed, until it is restored on another", async () => {
    const { code, err } = await cluster().attempt("node", "rm", "--force", "worker-2");
    expect(code).to.equal(0);
    expect(err).to.contain("Volume dbdata was on worker-2. Tasks of db wait for it.");
    expect(err).to.contain("Volume cachedata was on worker-2. No service waits for it.");
    await waitsBecause("the node was removed");
    await cluster().skein("volume", "restore", "--node", "worker-1", "dbdata", backup());
    await expectFiles();
    await cluster().skein("volume", "rm", "--force", "--node", "worker-2", "cachedata");
    expect(await cluster().skein("volume", "ls")).not.to.contain("worker-2");
  });

  it("starts empty after docker volume rm", async () => {
    await stop();
    expect((await cluster().request("DELETE /volumes/dbdata", on("worker-1"))).status).to.equal(
      204,
    );
    await cluster().skein("scale", "db=1");
    expect(await inside("ls -A /data")).to.equal("");
  });

  it("warns of a second replica on its directory", async () => {
    const { err } = await cluster().attempt("scale", "--detach", "db=2");
    expect(err).to.contain("volume dbdata. Replicas that run on one node write to it at once");
  });

  it("runs a command in its second replica while the first waits for its node", async () => {
    const skein = (line: string) => cluster().skein(...line.split(" "));
    await skein("node update --availability pause manager-1");
    await skein("run --name pair --replicas-max-per-node 1 -v pairdata:/data -- sleep 999");
    await skein("node update --availability active manager-1");
    await skein("scale --accept empty-replica pair=2");
    expect(await skein("exec pair printenv SKEIN_TASK_SLOT")).to.equal("1\n");

    await skein("partition worker-1 / rest");
    await shows("pair.1 waits for worker-1, which is down", "status");
    expect(await skein("exec pair printenv SKEIN_TASK_SLOT")).to.equal("2\n");
    await skein("heal");
  });
});
