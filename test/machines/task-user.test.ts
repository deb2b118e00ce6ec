/**
 * When Skein runs as root, a task without a configured user can access its own resources, but none
 * of the node's or another service's.
 */
import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { type Headers, pack } from "tar-stream";
import { whyNotRootless } from "../kernel/rootless.ts";
import { Machine } from "../support/machine.ts";
import { taskDirectory } from "../support/task-directory.ts";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 30_000;
const NOBODY = 65_534;
const SLEEP = "exec sleep 3000";
/** Tries to access the given socket, process and paths, and prints the outcome of each. */
const THIEF = `
const fs = require("fs"), net = require("net"), found = {};
const attempt = (what, how) => {
  try { how(); found[what] = "open"; } catch (error) { found[what] = error.code; }
};
const [socket, pid, ...paths] = process.argv.slice(1);
for (const path of paths) {
  const isFile = () => !fs.statSync(path).isDirectory();
  attempt(path, () => isFile() ? fs.readFileSync(path) : fs.readdirSync(path));
}
attempt("memory", () => fs.openSync("/proc/" + pid + "/mem", "r+"));
attempt("environment", () => fs.readFileSync("/proc/" + pid + "/environ"));
attempt("signal", () => process.kill(Number(pid), "SIGCONT"));
const say = (how) => { found.socket = how; console.log("found " + JSON.stringify(found)); };
net.connect(socket, () => say("open")).on("error", (error) => say(error.code));
setInterval(() => {}, 1000);
`;

interface Container {
  readonly Id: string;
  readonly Names: readonly string[];
}

describe("a task's own user", function () {
  this.timeout(90_000);
  const machine = new Machine(1);
  const directory = taskDirectory("own");
  let secret = "";

  before(async function () {
    if (process.getuid?.() !== 0) {
      skip(this, "an ordinary user has no other users to give to its tasks");
    }
    await machine.start();
    expect((await machine.init()).status).to.equal(200);
    await until(DEADLINE_MS, "an authority", async () => {
      return (await machine.request("GET /swarm")).status === 200;
    });
    const body = { Name: "pw", Labels: {}, Data: Buffer.from("plover").toString("base64") };
    secret = ((await machine.request("POST /secrets/create", { body })).body as { ID: string }).ID;
  });
  after(async () => {
    await machine.remove();
    rmSync(directory, { recursive: true, force: true });
  });

  it("cannot reach keys, sockets, state, nor another service's secrets and processes", async () => {
    const Secrets = [
      { SecretID: secret, SecretName: "pw", File: { Name: "pw", UID: "0", GID: "0", Mode: 0o444 } },
    ];
    const script = `echo "dir=$SKEIN_SECRETS_DIR pid=$$ pw=$(cat $SKEIN_SECRETS_DIR/pw)"; ${SLEEP}`;
    await create("owner", ["/bin/sh", "-c", script], { Secrets });
    const output = await line("owner", "pw=plover"); // The owner can read its secret.
    const [, directory = "", pid = ""] = /dir=(\S+) pid=(\d+)/.exec(output) ?? [];
    const identity = join(machine.directory, "identity");
    const keys = readdirSync(identity).map((name) => join(identity, name));
    expect(keys.some((path) => /store-.*\.key$/.test(path))).to.equal(true);
    const paths = [
      ...keys,
      machine.directory,
      join(machine.directory, "manager"),
      `${directory}/pw`,
    ];
    const command = [process.execPath, "-e", THIEF, machine.socket, pid, ...paths];
    const tried = [...paths, "memory", "environment", "socket"];
    await create("thief", command);
    const found = JSON.parse((await line("thief", "found ")).replace("found ", ""));
    const outcome = (how: string) => Object.fromEntries(tried.map((what) => [what, how]));
    expect(found).to.deep.equal({ ...outcome("EACCES"), signal: "EPERM" });
    // As root, the same program can access everything, which proves that the paths are right.
    await create("root", command, { User: "root" });
    const open = JSON.parse((await line("root", "found ")).replace("found ", ""));
    expect(open).to.deep.equal({ ...outcome("open"), signal: "open" });
  });

  it("is used by docker cp: no file outside, no setuid bit, no device", async () => {
    const outside = join(directory, "outside");
    const inside = join(directory, "inside");
    for (const path of [outside, inside]) mkdirSync(path, { mode: 0o755 });
    chmodSync(inside, 0o777);
    const script = `ln -s ${outside} conf; echo "user $(id -u)"; ${SLEEP}`;
    await create("copied", ["/bin/sh", "-c", script], { Dir: inside });
    const uid = Number((await line("copied", "user ")).replace("user ", ""));
    const { Id } = await containerOf("copied");
    const put = async (header: Headers) => {
      const archive = pack();
      archive.entry(header, "");
      archive.finalize();
      const query = { path: ".", noOverwriteDirNonDir: "true" };
      const text = await readText(archive);
      return (await machine.request(`PUT /containers/${Id}/archive`, { query, text })).status;
    };
    expect(await put({ name: "tool", mode: 0o4755 })).to.equal(200);
    const tool = statSync(join(inside, "tool"));
    expect({ uid: tool.uid, setuid: tool.mode & 0o4000 }).to.deep.equal({ uid, setuid: 0 });
    expect(await put({ name: "conf/app.ini" })).to.equal(500);
    const device = { name: "null", type: "character-device", devmajor: 1, devminor: 3 } as const;
    expect(await put(device)).to.equal(500);
    expect(readdirSync(outside)).to.deep.equal([]);
    expect(readdirSync(inside)).to.have.members(["conf", "tool"]);
  });

  it("is the same in every deployment, so that volumes stay usable, and are shared", async () => {
    const Mounts = [{ Type: "volume", Source: "kept", Target: "/kept" }];
    const says = 'echo "user $(id -u):$(id -g) $(wc -l </kept/log)"';
    const script = `echo again >>/kept/log; ${says}; ${SLEEP}`;
    await create("db", ["/bin/sh", "-c", script], { Mounts });
    const [, user = "", own = ""] = /user ((\d+):\d+) 1/.exec(await line("db", "user ")) ?? [];
    expect(Number(own)).to.be.greaterThan(65_535);
    const container = await containerOf("db");
    const shown = await machine.request(`GET /containers/${container.Id}/json`);
    expect((shown.body as { Config: { User: string } }).Config.User).to.equal(user);
    await machine.request("DELETE /services/db");
    await create("db", ["/bin/sh", "-c", script], { Mounts });
    expect(await line("db", "user ")).to.equal(`user ${user} 2`);
    await create("backup", ["/bin/sh", "-c", script], { Mounts });
    const other = await line("backup", "user ");
    expect(other).to.match(/ 3$/).and.not.include(user);
  });

  it("is alone in reading its bundle", async () => {
    const source = join(directory, "bundled");
    mkdirSync(source);
    writeFileSync(join(source, ".env"), "plover");
    expect((await machine.skein("bundle", "push", "app", source)).code).to.equal(0);
    const run = async (name: string, settings = {}) => {
      const script = `echo "$(cat $PWD/.env) $PWD $(id -u)"; cd /; ${SLEEP}`;
      await create(name, ["/bin/sh", "-c", script], { Image: "bundle:app", ...settings });
      const [, path = "", uid] = (await line(name, "plover ")).split(" ");
      return { path, uid: Number(uid) };
    };
    const { path } = await run("as-root", { User: "root" });
    const canRead = (uid: number, gid = uid) =>
      spawnSync("cat", [join(path, ".env")], { uid, gid }).status === 0;
    expect(canRead(NOBODY)).to.equal(false);

    const tasks = await Promise.all([run("first"), run("second", { ReadOnly: true })]);
    const expectOnlyTasks = () => {
      expect(tasks.map(({ uid }) => canRead(uid))).to.deep.equal([true, true]);
      expect([canRead(NOBODY), canRead(NOBODY, 0)]).to.deep.equal([false, false]);
    };
    expectOnlyTasks();

    await run("switches", { User: "root:1234" });
    expect(canRead(1234)).to.equal(true);
    const body = { User: "4321", Cmd: ["cat", ".env"], AttachStdout: true };
    const { Id } = await containerOf("first");
    const exec = await machine.request(`POST /containers/${Id}/exec`, { body });
    const output = await machine.request(`POST /exec/${Object(exec.body).Id}/start`, { body: {} });
    expect(String(output.bytes)).to.include("plover");
    expectOnlyTasks();
  });

  it("listens at a low port that its service publishes", async () => {
    const program = 'require("net").createServer().listen(80, () => console.log("listens"))';
    writeFileSync(join(directory, "low.js"), program, { mode: 0o644 });
    const EndpointSpec = { Ports: [{ TargetPort: 80, Protocol: "tcp" }] };
    await create("low", [process.execPath, "low.js"], { Dir: directory }, { EndpointSpec });
    await line("low", "listens");
  });

  it("is refused a directory that only root may enter, with the remedy", async () => {
    const closed = join(directory, "closed");
    mkdirSync(closed, { mode: 0o700 });
    writeFileSync(join(closed, "app.js"), `console.log("here"); setInterval(() => 0, 1000)`);
    await create("app", [process.execPath, "app.js"], { Dir: closed });
    const error = await until(DEADLINE_MS, "a refusal", async () => {
      const tasks = (await machine.request("GET /tasks")).body as readonly {
        Status: { Err?: string };
      }[];
      return tasks.map(({ Status }) => Status.Err ?? "").find((text) => text.includes(closed));
    });
    expect(error).to.match(
      /closed is not accessible to the service's own user \d+; use --user root or --bundle$/,
    );
    await create("roots", [process.execPath, "app.js"], { Dir: closed, User: "root" });
    await line("roots", "here");
  });

  it("skips a PATH directory that only root may enter", async () => {
    const shims = join(directory, "shims");
    mkdirSync(shims, { mode: 0o700 });
    writeFileSync(join(shims, "sh"), "", { mode: 0o755 });
    await create("shimmed", ["sh", "-c", "echo found; sleep 99"], { Env: [`PATH=${shims}:/bin`] });
    await line("shimmed", "found");
  });

  it("is mentioned by docker info", async () => {
    const { Warnings } = (await machine.request("GET /info")).body as {
      Warnings: readonly string[];
    };
    expect(Warnings.join()).to.include("each service runs as its own user");
  });

  /** Polls, because a task can print before its node lists it as running. */
  it("may be named on a worker without root, if it is the worker's", async function () {
    const problem = whyNotRootless();
    if (problem !== "") skip(this, problem);
    const address = machine.address.replace(/\d+$/, "2");
    const rootless = await new Machine(2, { address, inside: [], uid: NOBODY }).start();
    try {
      await rootless.init();
      const run = "run --name own --user nobody -v data:/data --workdir / --health-cmd true";
      const ran = await rootless.skein(...run.split(" "), "--", "sleep", "3000");
      expect(ran.code, ran.text).to.equal(0);
      expect((await rootless.skein("exec", "own.1", "id", "-u")).text).to.equal(`${NOBODY}\n`);
    } finally {
      await rootless.remove();
    }
  });

  function containerOf(service: string): Promise<Container> {
    return until(DEADLINE_MS, "its container", async () => {
      const { body } = await machine.request("GET /containers/json");
      const prefix = `/${service}.`;
      return (body as readonly Container[]).find(({ Names }) => Names[0]?.startsWith(prefix));
    });
  }

  async function create(
    Name: string,
    Command: readonly string[],
    container: object = {},
    rest: object = {},
  ): Promise<void> {
    const ContainerSpec = { Image: "host", Command, StopGracePeriod: 100_000_000, ...container };
    const body = { Name, TaskTemplate: { ContainerSpec }, ...rest };
    const created = await machine.request("POST /services/create", { body });
    expect(created.status, String(created.message)).to.equal(201);
  }

  function line(service: string, part: string): Promise<string> {
    return until(DEADLINE_MS, `a line of ${service} with ${part}`, async () => {
      const query = { stdout: "1", stderr: "1" };
      const { bytes } = await machine.request(`GET /services/${service}/logs`, { query });
      const lines = bytes.toString("latin1").split("\n");
      const found = lines.find((one) => one.includes(part));
      return found?.slice(found.indexOf(part.startsWith("pw=") ? "dir=" : part));
    });
  }
});
