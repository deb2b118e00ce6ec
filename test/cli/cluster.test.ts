/** A first-time user on a running cluster: pasted commands work, and errors give a reason. */

import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { fieldAt, listAt, textAt } from "@skein/cli/api/json-path";
import { type LauncherRequest, sendLauncherRequest } from "@skein/cli/local/control";
import { getLauncherSocketPath } from "@skein/cli/local/paths";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { withoutRootNotice } from "../support/closed-clone.ts";
import { findFreePort } from "../support/free-port.ts";
import { serveRegistry } from "../support/image-registry.ts";
import { pause, until, within } from "../support/wait.ts";
import type { CommandResult, RunOptions } from "./support/shell.ts";
import {
  lines,
  listener,
  makeDirectory,
  ROOT,
  SHORT_MONITOR,
  Shell,
  SKEIN,
  waitForExit,
} from "./support/shell.ts";

interface HttpResponse {
  readonly status: number;
  readonly message: string;
}

describe("a local cluster", function () {
  this.timeout(60_000);
  const shell = new Shell();
  const stateDir = shell.stateDir("one");
  const socket = join(stateDir, "skein.sock");
  let ready = "";

  function skein(args: readonly string[], options?: RunOptions): Promise<CommandResult> {
    return shell.skein(["--state-dir", stateDir, ...args], options);
  }

  async function done(args: readonly string[], options?: RunOptions): Promise<string> {
    const result = await skein(args, options);
    expect(result.code, `skein ${args.join(" ")}: ${result.err}`).to.equal(0);
    return result.out;
  }

  function shows(pattern: RegExp, args: readonly string[]): Promise<string> {
    return shell.shows(pattern, ["--state-dir", stateDir, ...args]);
  }

  async function refused(args: readonly string[], reason: RegExp): Promise<void> {
    const result = await skein(args);
    // The error comes last: its cause, then at most two lines with remedies.
    const error = /^Cannot .*(\n[A-Z].*){0,2}(?=\n(?![^]))/m.exec(result.err)?.[0];
    expect(error, result.err).to.match(reason);
    expect(result.code, result.err).to.equal(1);
    expect(result.out).to.equal("");
  }

  async function remove(service: string): Promise<void> {
    expect((await requestApi(socket, `DELETE /services/${service}`)).status).to.equal(200);
  }

  /** Calls the API directly, bypassing the CLI. */
  function post(path: string, body: string): Promise<HttpResponse> {
    const headers = { "content-type": "application/json" };
    return new Promise((resolve, reject) => {
      const call = request({ socketPath: socket, method: "POST", path, headers }, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (chunk: string) => {
          text += chunk;
        });
        response.on("end", () => {
          const message = textAt(JSON.parse(text), "message");
          resolve({ status: response.statusCode ?? 0, message });
        });
      });
      call.on("error", reject);
      call.end(body);
    });
  }

  before(async () => {
    // Run `up` twice at once: one creates the cluster, the other waits and attaches.
    const up = ["up", "--detach", "--managers", "2", "--workers", "1"];
    const both = await Promise.all([skein(up), skein(up)]);
    expect(both.map((result) => `${result.code} ${result.err}`).join("")).to.match(
      /is already running/,
    );
    expect(both.map((result) => result.code)).to.deep.equal([0, 0]);
    ready = both.find((result) => result.err === "")?.out ?? "";
  });
  after(() => shell.close());

  it("prints example commands that work when pasted", async function () {
    expect(ready).to.match(/^Ready: 2 managers and 1 worker in \d+\.\d s\.$/m);
    expect(ready).to.match(/2 managers: majority 2, survives no failure, the same as 1; 3/);
    const pasted = lines(ready).filter((line) => /^ {2}\S/.test(line));
    expect(pasted).to.have.length(6);
    // Two managers cannot lose one, so the example kills a worker instead.
    expect(pasted.filter((line) => line.includes("kill"))).to.deep.equal(["  skein kill worker-1"]);
    const result = await shell.run(["bash", "-e", "-c", pasted.join("\n")]);
    expect(result.code, result.err).to.equal(0);
    expect(result.out).to.match(/web is running: 3 of 3 running, http:\/\/127.0.0.1:\d+\//);
    expect(result.out).to.match(/Hello from web\.\d/);
    expect(result.out).to.match(/^killed worker-1 \(1 process, \d+ processes of its tasks\)$/m);
    await done(["start", "worker-1"]);
    await remove("web");
  });

  it("attaches a second up, unless its options conflict", async () => {
    const again = await skein(["up"]);
    expect(again.err).to.match(/^Cluster default is already running \(launcher pid \d+\)\.\n$/);
    expect(again.code).to.equal(0);
    await refused(["up", "--detach", "--workers", "0"], /it has 1 worker, and cannot shrink/);
    await refused(["up", "--cluster", "other"], /belongs to cluster default, not other/);
  });

  it("lists managers first, each by name", async () => {
    const listed = lines(await done(["node", "ls"]));
    const names = listed.map((line) => line.split(/ +/)[1]);
    expect(names).to.deep.equal(["HOSTNAME", "manager-1", "manager-2", "worker-1"]);
    const status = await done(["status"]);
    const rows = lines(status).map((line) => line.split(/ +/)[0]);
    expect(rows.slice(2, 5)).to.deep.equal(["manager-1", "manager-2", "worker-1"]);
  });

  it("shows the logs of one replica, by its name or its task's short id", async () => {
    const script = ["--", "sh", "-c", "echo $SKEIN_TASK_SLOT $SKEIN_TASK_ID; exec sleep 600"];
    await done(["run", "--name", "pair", "--replicas", "2", "--restart-delay", "0s", ...script]);
    await done(["kill", "pair.2"]);
    await shows(/^(2 \w+\n){2}$/, ["logs", "--raw", "pair.2"]);

    const line = await done(["logs", "--raw", "pair.1"]);
    expect(line).to.match(/^1 \w+\n$/);
    expect(await done(["logs", "--raw", line.slice(2, 14)])).to.equal(line);

    await refused(["logs", "pair.3"], /task pair\.3 not found/);
    await refused(["logs", "--access", "pair.1"], /only a service has an access log/);
    await remove("pair");
  });

  it("runs a program of the caller's directory, wherever that is", async () => {
    const here = makeDirectory(shell.home, "my app");
    writeFileSync(join(here, "hello.js"), "setInterval(() => console.log(process.cwd()), 50)");
    // An INIT_CWD inherited from npm must not override the caller's directory.
    const options = { cwd: here, env: { INIT_CWD: ROOT } };
    await done(["run", "--name", "mine", "--", "node", "hello.js"], options);
    const logs = await shows(/^mine\.1@worker-1 \| /, ["logs", "--tail", "1", "mine"]);
    expect(logs).to.contain(here);
    await remove("mine");
  });

  it("ships a bundled directory to the nodes that run it", async () => {
    const app = makeDirectory(shell.home, "app");
    const port = await findFreePort();
    const write = (word: string): void => {
      const program = `require("http").createServer((_, r) => r.end("${word}")).listen(3000)`;
      writeFileSync(join(app, "server.js"), program);
    };
    write("one");
    writeFileSync(join(app, "notes"), "not for others");
    writeFileSync(join(app, ".skeinignore"), "notes\n");
    const run = ["run", "--name", "app", "--replicas", "2", "-p", `${port}:3000`, "--bundle", app];
    await done([...run, ...SHORT_MONITOR, "--", "node", "server.js"]);
    expect(await curl(port)).to.equal("one");
    expect(await done(["bundle", "ls"])).to.match(/^app +[0-9a-f]{12} .* service app$/m);
    await refused(["bundle", "rm", "app"], /bundle app: it is used by service app/);
    await refused(
      ["bundle", "push", "app", "/no/such"],
      /bundle app: \/no\/such is not a directory/,
    );

    write("two");
    await done(["service", "update", "--bundle", app, "app"]);
    expect(await curl(port)).to.equal("two");
    await done(["service", "rollback", "app"]);
    expect(await curl(port)).to.equal("one");

    // The task runs in a read-only copy that holds only the packed files.
    const script = "ls -A; touch x 2>/dev/null || echo read-only; exec sleep 1000";
    await done([
      "run",
      "--name",
      "look",
      "--bundle",
      app,
      "--user",
      "nobody",
      "--",
      "sh",
      "-c",
      script,
    ]);
    await shows(/ server.js\n.* read-only\n$/, ["logs", "look"]);
    await done(["service", "rm", "app", "look"]);
    expect(lines(await done(["bundle", "ls"]))).to.have.length(1);
  });

  it("runs the project in a directory, as does the command that it prints", async () => {
    const cwd = makeDirectory(shell.home, "My Shop");
    const write = (word: string): void => {
      const body = `"${word} " + require("fs").readFileSync(".env")`;
      const server = `require("http").createServer((_, r) => r.end(${body}))`;
      writeFileSync(join(cwd, "server.js"), `${server}.listen(process.env.PORT)`);
    };
    await refused(["run", cwd], /it has no Dockerfile.*\nAdd one, .* --bundle '.*' -- PROGRAM$/);
    expect(await done(["ls"])).not.to.include("My-Shop");
    write("one");
    writeFileSync(join(cwd, "package.json"), "{}");
    writeFileSync(join(cwd, ".env"), "A=1");
    mkdirSync(join(cwd, ".venv/bin"), { recursive: true });
    writeFileSync(join(cwd, ".venv/pyvenv.cfg"), "");
    symlinkSync("/usr/bin/python3", join(cwd, ".venv/bin/python"));
    const typo = await skein(["run", ".", "--replica", "2"], { cwd });
    expect([typo.code, typo.err.includes("unknown option '--replica'")]).to.deep.equal([2, true]);

    const first = await skein(["run", "--update", ".", "--quiet", ...SHORT_MONITOR], { cwd });
    expect(first.err).to.match(/^Warning: \.\/\.env .* unencrypted$/m);
    expect(first.err).to.match(/^Warning: \.\/\.venv is left out/m);
    const port = Number(/^My-Shop is running: .*:(\d+)\/$/m.exec(first.out)?.[1]);
    expect(await curl(port), first.err).to.equal("one A=1");

    write("two");
    const [, printed] = /^Running: skein (.*)$/m.exec(first.err) ?? [];
    const paste = ["sh", "-c", `"$0" "$1" ${printed}`, process.execPath, SKEIN];
    const pasted = await shell.run(paste, { cwd });
    expect(pasted.err).to.include("My-Shop exists: 1 setting changed");
    expect(pasted.out).to.equal(first.out);
    expect(await curl(port)).to.equal("two A=1");
    await remove("My-Shop");
  });

  it("runs an edit of a large bundle that keeps its file's size and mtime", async () => {
    const app = makeDirectory(shell.home, "large");
    const write = (word: string): void => {
      writeFileSync(join(app, "main.sh"), `echo ${word} $(cat f299 | wc -c); exec sleep 1000`);
      utimesSync(join(app, "main.sh"), 1, 1);
    };
    write("one");
    for (let at = 0; at < 300; at += 1) writeFileSync(join(app, `f${at}`), "x".repeat(1000));
    // A younger file has no stamp, and would be sent in any case.
    const isStamped = () => statSync(join(app, "f299")).ctimeMs + 3000 < Date.now();
    await until(10_000, "the files have stamps", isStamped);
    const flags = ["--name", "large", "--bundle", app, ...SHORT_MONITOR];
    await done(["run", ...flags, "--", "sh", "main.sh"]);

    write("two");
    await done(["service", "update", "--bundle", app, "large"]);
    await shows(/^two 1000$/m, ["logs", "--raw", "large"]);
    await remove("large");
  });

  it("runs a service of a bundle that was pushed by name", async () => {
    const app = makeDirectory(shell.home, "tick");
    writeFileSync(join(app, "tick.sh"), "#!/bin/sh\nwhile echo tick; do sleep 1; done");
    chmodSync(join(app, "tick.sh"), 0o755);
    expect(await done(["bundle", "push", "tick", app])).to.match(/^bundle:tick is [0-9a-f]{12} /);
    expect(await done(["bundle", "push", "tick", app])).to.match(/, unchanged$/m);
    await refused(
      ["bundle", "push", "tick", `${app}/no`],
      /bundle tick: \S+\/no is not a directory/,
    );
    await done(["service", "create", "--name", "tick", "bundle:tick", "./tick.sh"]);
    await shows(/ tick$/m, ["logs", "--tail", "1", "tick"]);
    const missing = /missing.js is not in bundle tick; push the directory that contains it/;
    const create = ["service", "create", "--name", "bad", "bundle:tick", "node", "missing.js"];
    await refused(create, missing);
    await refused(
      ["service", "create", "bundle:none", "x"],
      /bundle none not found\nRun: skein bundle/,
    );
    await done(["service", "rm", "tick", "bad"]);
    expect(await done(["bundle", "rm", "tick"])).to.equal("tick\n");
  });

  it("fails early if the command does not exist", async () => {
    const reason =
      /bad\.1 was rejected \(no-such-program is not on worker-\d: no such program in PATH; check /;
    const run = refused(["run", "--name", "bad", "--", "no-such-program"], reason);
    await within(15_000, "the command fails", run);
    await refused(["run", "--name", "img", "no-such:1"], /run: skein service create no-such:1$/);
    await remove("img");
    expect(await done(["service", "ps", "bad"])).to.match(
      /Rejected .* no-such-program|no-such-program/,
    );
    await remove("bad");
  });

  it("shows the output of a program that keeps failing", async () => {
    // Under load Node.js may take so long to start that the task counts as running.
    const program = "echo no DB_URL >&2; exit 3";
    const result = await skein(["run", "--name", "crash", "--", "sh", "-c", program]);
    expect(result.code).to.equal(1);
    expect(result.err).to.match(/^ {2}no DB_URL$/m);
    expect(result.err).to.match(
      /Cannot run service crash: crash\.1 failed 3 times \(.*exit \(3\)\)/,
    );
    await remove("crash");
  });

  it("names the port a program listens on when it is not the target port", async () => {
    const program = 'require("http").createServer().listen(4321, "0.0.0.0")';
    await refused(
      ["run", "--name", "port", "-p", "3000", "--", "node", "-e", program],
      /port\.1 listens on \S+:4321, not on 3000: -p (\d+):4321\n.*--publish-add \1:4321 port/,
    );
    await remove("port");
  });

  it("updates an existing service only with run --update", async () => {
    await done(["run", "--name", "again", "--replicas", "2", "--", "sleep", "100"]);
    const again = ["run", "--name", "again", "--", "sleep", "200"];
    await refused(again, /exists\nUse skein run --update, choose another --name, or .* rm again$/m);
    const result = await skein(["run", "--update", ...again.slice(1)]);
    expect(result.err).to.match(/^again exists: 1 setting changed, 2 tasks replaced/);
    expect(result.out).to.equal("again is running: 2 of 2 running\n");
    await remove("again");
  });

  it("does not show the old tasks' output as that of a new task that never started", async () => {
    const program = ["--", "sh", "-c", "echo old words; exec sleep 100"];
    await done([
      "run",
      "--name",
      "talks",
      "--replicas",
      "2",
      "--rollback-monitor",
      "1ms",
      ...program,
    ]);
    const running = async () =>
      lines(await done(["ps", "-q", "-f", "desired-state=running", "talks"]));
    const before = await running();
    const result = await skein(["run", "--update", "--name", "talks", "--", "node", "nope.js"]);
    expect(result.err).to.match(/update paused .*nope\.js is not on worker-\d: no such file in /);
    expect(result.err).not.to.match(/^ {2}old words$/m);
    // The way back keeps the task that the update never reached.
    await done(["service", "rollback", "talks"]);
    expect((await running()).filter((id) => before.includes(id))).to.have.length(1);
    expect(await skein(["rm", "nobody", "talks"])).to.include({ code: 1, out: "talks\n" });
  });

  it("rolls out a changed file with --watch, and follows a link to the next version", async () => {
    const current = join(shell.home, "current");
    const publish = (word: string): void => {
      mkdirSync(join(shell.home, word));
      writeFileSync(join(shell.home, word, "word"), `${word}\n`);
      rmSync(current, { force: true });
      symlinkSync(word, current);
    };
    publish("first");
    const run = ["run", "--watch", "--name", "edited", "--user", String(process.getuid?.())];
    const program = [...SHORT_MONITOR, "--", "sh", "-c", "cat word; exec sleep 100"];
    const command = [process.execPath, SKEIN, "--state-dir", stateDir, ...run, ...program];
    const watching = shell.start(command, { cwd: current, env: { PWD: current } });
    const over = waitForExit(watching);
    try {
      // This saves the file while the command still waits for the first task to settle.
      await shows(/first/, ["logs", "edited"]);
      writeFileSync(join(current, "word"), "changed\n");
      await shows(/changed/, ["logs", "edited"]);
    } finally {
      watching.kill("SIGINT");
      await over;
    }
    publish("second");
    await done(["restart", "edited"]);
    await shows(/second/, ["logs", "edited"]);
    await remove("edited");
  });

  it("treats a program with a schedule as a job", async () => {
    const result = await done([
      "run",
      "--name",
      "nightly",
      "--schedule",
      "0 3 * * *",
      "--",
      "date",
    ]);
    expect(result).to.equal("nightly is scheduled: 0 3 * * * (UTC)\n");
    expect(await done(["ls"])).to.match(/nightly +.*, next in /);
    await remove("nightly");
  });

  it("holds a deployment whose migration fails, and rolls it back", async function () {
    this.timeout(180_000);
    const file = join(makeDirectory(shell.home, "gated"), "compose.json");
    const deploy = (version: string) => {
      const common = {
        image: "host",
        working_dir: "/",
        environment: { VERSION: version },
        secrets: ["key"],
      };
      const migrate = {
        ...common,
        command: ["sh", "-c", `echo schema ${version}; test ${version} = 1`],
        deploy: { mode: "replicated-job", restart_policy: { condition: "none" } },
      };
      const depends_on = { migrate: { condition: "service_completed_successfully" } };
      const web = { ...common, command: "sleep 600", depends_on };
      const secrets = { key: { content: `key-${version}` } };
      writeFileSync(file, JSON.stringify({ services: { migrate, web }, secrets }));
      return skein(["stack", "deploy", "-c", file, "gated"]);
    };
    const first = await deploy("1");
    expect(first.code, first.err).to.equal(0);
    const second = await deploy("2");
    expect(second.code, second.err).to.equal(1);
    expect(second.err)
      .to.include("  schema 2\n")
      .and.include("previous version of gated_web keeps");
    expect(await done(["stack", "diff", "gated"])).to.include("~ secret key changed");
    const script = 'echo "$VERSION $(cat "$SKEIN_SECRETS_DIR/key")"; echo note >&2; exit 7';
    const once = await skein(["service", "run", "gated_web", "--", "sh", "-c", script]);
    expect([once.code, once.out, once.err]).to.deep.equal([7, "1 key-1\n", "note\n"]);
    expect(await done(["stack", "rollback", "gated"])).to.include(
      "gated_migrate restored: not run",
    );
    expect(await done(["ls"])).not.to.match(/-run-|held/);
    await done(["stack", "rm", "gated"]);
  });

  it("executes a program in a task", async () => {
    await done(["run", "--name", "beside", "-e", "A=1", "--", "sleep", "100"]);
    const result = await skein(["exec", "beside.1", "sh", "-c", "echo $A; echo no >&2; exit 3"]);
    expect(result).to.deep.include({ out: "1\n", err: "no\n", code: 3 });
    await refused(["exec", "beside.7", "true"], /beside\.7/);
    const byService = await done(["exec", "-it", "beside", "sh", "-c", "echo $SKEIN_TASK_SLOT"]);
    expect(byService).to.equal("1\n");
    await done(["scale", "-d", "beside=0"]);
    await until(30_000, "the service has no task to run a command in", async () => {
      const { err } = await skein(["exec", "beside", "true"]);
      return err.includes("the service has no running task") ? true : undefined;
    });
    await remove("beside");
  });

  it("completes the names of services and nodes, and shows the server's version", async () => {
    await done(["run", "-d", "--name", "tabbed", "--replicas", "0", "--", "sleep", "100"]);
    const complete = (...words: readonly string[]): Promise<string> =>
      done(["__complete", "--", "--state-dir", stateDir, ...words]);
    expect(await complete("logs", "-f", "tab")).to.equal("tabbed\tservice\n");
    expect(await complete("node", "ps", "manager-1")).to.equal("manager-1\tnode\n");
    expect(await done(["version"])).to.match(/^Client: (\S+)\nServer: \1\n$/);
    await remove("tabbed");
  });

  it("keeps the logs of deleted tasks, and merges several services by time", async () => {
    const job = ["--mode", "replicated-job", "--restart-condition", "none"];
    const script = ["--", "sh", "-c", 'echo "run $RUN"; echo noise; sleep 1'];
    const stack = ["--label", "com.docker.stack.namespace=nightly"];
    for (const [name, run] of [
      ["dump", "1"],
      ["upload", "2"],
    ] as const) {
      await done(["run", "-d", "--name", name, ...job, ...stack, "-e", `RUN=${run}`, ...script]);
      await shows(/Complete +Complete /, ["ps", name]);
    }
    const between = new Date().toISOString();
    await done(["service", "update", "-d", "--env-add", "RUN=3", "dump"]);
    const all = /^dump\.\S+ +\| run 1\nupload\.\S+ +\| run 2\ndump\.\S+ +\| run 3\n$/;
    await shows(all, ["logs", "--since", "1h", "-i", "--grep", "^RUN", "nightly"]);
    expect(await done(["ps", "nightly"])).to.match(/ dump\.[^]* upload\./);
    await done(["rm", "dump", "upload"]);
    await shows(/^run 1\nnoise\nrun 2\nnoise\n$/, [
      "logs",
      "--raw",
      "--until",
      between,
      "upload",
      "dump",
    ]);
  });

  it("searches a long tail, and lines that are not ASCII", async () => {
    const script = "seq 150000; printf 'caf\\303\\251 7\\r\\n'; exec sleep 600";
    await done(["run", "-d", "--name", "long", "--", "sh", "-c", script]);
    await shows(/^long\.1@\S+ \| café 7\n$/, ["logs", "-i", "--grep", "É 7$", "long"]);
    const found = await done(["logs", "--raw", "-n", "110001", "--grep", "^\\d*0000$", "long"]);
    expect(lines(found)).to.deep.equal(Array.from({ length: 11 }, (_, at) => `${at + 5}0000`));
    await remove("long");
  });

  it("follows logs until their task, or their service, has gone", async () => {
    const end = ["--restart-condition", "none"];
    await done(["run", "-d", "--name", "once", ...end, "--", "sh", "-c", "echo one; sleep 1"]);
    const [task = ""] = lines(await shows(/./, ["ps", "-q", "once"]));
    expect(await done(["logs", "--raw", "-f", task])).to.equal("one\n");
    const follow = ["--state-dir", stateDir, "logs", "--raw", "-f", "once"];
    const child = shell.start([process.execPath, SKEIN, ...follow]);
    const followed = waitForExit(child);
    if (child.stdout !== null) await once(child.stdout, "data");
    await remove("once");
    expect(await followed).to.deep.include({ code: 0, out: "one\n" });
  });

  it("names the killed nodes after healing the network", async () => {
    await done(["kill", "worker-1"]);
    expect(await done(["heal"])).to.match(/^healed: .*\n.*run: skein start worker-1$/m);
    await done(["start", "worker-1"]);
  });

  it("refuses a service whose image cannot be pulled", async () => {
    const mirror = await serveRegistry();
    await done(["image", "registries", "--mirror", `http://${mirror.address}`]);
    await refused(
      ["service", "create", "--name", "x", "nginx"],
      /Cannot pull image nginx: .*\nCheck the name/,
    ).finally(mirror.close);
    expect(await done(["service", "ls", "-q"])).to.equal("");
  });

  it("names the process that holds a port, on 127.0.0.1 or 0.0.0.0", async () => {
    for (const host of ["127.0.0.1", "0.0.0.0"]) {
      const port = await findFreePort();
      const foreign = await listener(host, port);
      const args = ["service", "create", "--name", "x", "-p", `${port}:3000`, "host", "true"];
      await refused(args, new RegExp(`port ${port}: it is in use on .* by pid ${process.pid} \\(`));
      foreign.close();
    }
  });

  it("merges the access logs of the nodes by time, and hides them from a successor", async () => {
    const port = await findFreePort();
    const flags = ["-p", `${port}:3000`, "--label", "skein.http.access-log=json"];
    const program = ["--", "node", join(ROOT, "examples/hello/server.js")];
    await done(["run", "--name", "visited", ...flags, ...program]);
    const nodes = listAt(JSON.parse(await done(["node", "inspect", "manager-1", "worker-1"])));
    const hosts = nodes.map((node) => textAt(node, "Status", "Addr"));
    for (const [at, host] of [...hosts, ...hosts].entries()) {
      await until(20_000, `${host} serves`, async () => {
        const response = await fetch(`http://${host}:${port}/visit-${at}`).catch(() => undefined);
        return (await response?.text())?.startsWith("Hello") || undefined;
      });
      // Two requests of one millisecond have no order.
      const servedAt = Date.now();
      await until(1000, "the clock moves", async () => Date.now() > servedAt || undefined);
    }
    await shows(/visit-0[^]*visit-1[^]*visit-2[^]*visit-3/, ["logs", "--access", "visited"]);
    await remove("visited");

    await done(["run", "--name", "visited", "-d", "--", "sleep", "1000"]);
    expect(await done(["logs", "--access", "visited"])).to.not.include("visit-");
    await remove("visited");
  });

  it("refuses names that are taken or unknown", async () => {
    await done(["run", "--name", "one", "-d", "--", "sleep", "1000"]);
    await refused(
      ["run", "--name", "one", "--", "sleep", "1"],
      /service one already exists\n.*skein service rm one/,
    );
    await remove("one");
    await refused(["service", "scale", "none=2"], /service none not found\nRun: skein service ls/);
    await refused(["service", "ps", "none"], /service none not found/);
    await refused(["stack", "ps", "none"], /stack none not found/);
    await refused(["logs", "none"], /service none not found|no such/);
    await refused(["node", "inspect", "none"], /node none not found\nRun: skein node ls/);
    await refused(["node", "rm", "worker-1"], /is not down/);
    await refused(
      ["kill", "nobody"],
      /no such node or task.*\nChoose one of manager-1, manager-2, worker-1/,
    );
    await refused(["start", "nobody"], /no such node/);
    await refused(["partition", "manager-1", "/", "mars"], /node mars not found/);
  });

  it("shows the traffic of a published port, summed over all nodes", async () => {
    const port = await findFreePort();
    await done(["run", "--name", "seen", "-p", `${port}:3000`, "--", "node", hello()]);
    let isOver = false;
    const top = done(["service", "top", "--once", "--every", "2s", "seen"]).finally(() => {
      isOver = true;
    });
    let asked = 0;
    while (!isOver) {
      expect((await fetch(`http://127.0.0.1:${port}/`)).status).to.equal(200);
      asked += 1;
      await pause(20);
    }
    const [, service = "", , task = ""] = lines(await top);
    expect(service).to.match(/^seen +[1-9][\d,.]* +0 +0 +≤ /);
    expect(task).to.match(/^seen\.1 +worker-1 +[1-9][\d,.]* +0 +\d$/);
    expect(asked).to.be.above(0);
    await remove("seen");
    await refused(["service", "top", "--once", "nobody"], /service nobody not found/);
  });

  it("pauses, cuts off, kills and starts nodes through the launcher", async () => {
    const send = async (request: LauncherRequest): Promise<string> => {
      const response = await sendLauncherRequest(getLauncherSocketPath(stateDir), request, 30_000);
      return `${response?.ok} ${response?.message}`;
    };
    const states = async (): Promise<string> => {
      const states = JSON.parse((await send({ do: "nodes" })).replace("true ", ""));
      return ["manager-1", "manager-2", "worker-1"].map((name) => states[name]).join(" ");
    };
    const node = "worker-1";
    expect(await send({ do: "pause", node })).to.equal("true paused worker-1");
    expect(await states()).to.equal("running running frozen");
    expect(await send({ do: "resume", node })).to.equal("true resumed worker-1");
    await send({ do: "cut", groups: [[node], ["manager-1", "manager-2"]] });
    expect(await states()).to.equal("running running cut");
    await send({ do: "cut", groups: [] });
    expect(await send({ do: "kill", node })).to.match(/^true killed worker-1 \(/);
    await until(10_000, "it is gone", async () => (await states()).endsWith("killed"));
    expect(await send({ do: "resume", node })).to.equal(
      "false it is not running\nRun: skein start worker-1",
    );
    expect(await send({ do: "start", node })).to.equal("true started worker-1 (worker)");
    expect(await states()).to.equal("running running running");
    expect(await send({ do: "kill", node: "mars" })).to.equal("false there is no node mars");
  });

  it("changes a service: scale, update, rollback, remove", async () => {
    // A short monitor period keeps the updates quick.
    const run = ["run", "--name", "s", "-e", "A=1", "--update-monitor", "1ms"];
    await done([...run, "--rollback-monitor", "1ms", "--", "sleep", "1000"]);
    expect(await done(["service", "scale", "s=2"])).to.match(/s is running: 2 of 2/);
    await done(["service", "update", "--env-add", "B=2", "--label-add", "x=y", "s"]);
    const inspected = (): Promise<unknown> =>
      done(["service", "inspect", "s"]).then((text) => listAt({ all: JSON.parse(text) }, "all")[0]);
    const container = ["Spec", "TaskTemplate", "ContainerSpec", "Env"];
    expect(fieldAt(await inspected(), ...container)).to.deep.equal(["A=1", "B=2"]);
    await done(["service", "rollback", "s"]);
    expect(fieldAt(await inspected(), ...container)).to.deep.equal(["A=1"]);
    expect(await done(["service", "rm", "s"])).to.equal("s\n");
  });

  it("runs a task on a manager that it asks for, and says why while that is drained", async () => {
    expect(await done(["node", "ls"])).to.match(/manager-2 +ready +reserved/);
    await done(["node", "update", "--availability", "drain", "manager-2"]);
    const run = ["run", "--name", "m", "--constraint", "node.hostname==manager-2"];
    const child = shell.start([SKEIN, "--state-dir", stateDir, ...run, "--", "sleep", "1000"]);
    const exited = once(child, "exit");
    let err = "";
    child.stderr?.on("data", (chunk) => (err += chunk));
    const reason = /manager-2 could run it, but is drained\n.*--availability active manager-2\n/;
    await until(30_000, "the reason", () => reason.test(err));
    await done(["node", "update", "--availability", "pause", "manager-2"]);
    expect((await exited)[0], err).to.equal(0);
    await remove("m");
  });

  it("keeps configs", async () => {
    const file = join(shell.home, "motd");
    writeFileSync(file, "hello");
    const id = (await done(["config", "create", "-l", "a=b", "motd", file])).trim();
    expect(await done(["config", "ls"])).to.match(/motd/);
    const [config] = listAt({ all: JSON.parse(await done(["config", "inspect", "motd"])) }, "all");
    expect(textAt(config, "ID")).to.equal(id);
    expect(Buffer.from(textAt(config, "Spec", "Data"), "base64").toString()).to.equal("hello");
    await refused(["config", "create", "motd", file], /motd already exists/);
    writeFileSync(file, Buffer.alloc(1_100_000));
    await refused(["config", "create", "big", file], /is larger than 1024000 bytes/);
    await done(["config", "rm", "motd"]);
  });

  it("prints only JSON with --json, and no colours without a terminal", async () => {
    await done(["run", "--name", "j", "-d", "--", "sleep", "1000"]);
    const commands = [
      ["status"],
      ["env"],
      ["node", "ls"],
      ["node", "ps", "worker-1"],
      ["service", "ls"],
      ["service", "ps", "j"],
      ["service", "inspect", "j"],
      ["service", "scale", "j=1"],
      ["config", "ls"],
      ["up"],
      ["node", "update", "--label-add", "a=b", "worker-1"],
      ["service", "rm", "j"],
      ["start", "worker-1"],
    ];
    for (const args of commands) {
      const result = await skein([...args, "--json"], { env: { FORCE_TTY: "1" } });
      expect(result.code, `${args.join(" ")}: ${result.err}`).to.equal(0);
      expect(() => JSON.parse(result.out), `${args.join(" ")}: ${result.out}`).to.not.throw();
    }
    expect(await done(["status"])).to.not.include("\u001b");
  });

  it("is found by what skein env prints", async () => {
    const env = await done(["env"]);
    const script = `${env}\nskein status | head -1; skein pause worker-1; skein resume worker-1`;
    const result = await shell.run(["bash", "-c", script], { cwd: shell.home });
    expect(result.err).to.equal("");
    expect(lines(result.out).slice(1)).to.deep.equal(["paused worker-1", "resumed worker-1"]);
  });

  it("refuses malformed, oversized and stale requests, each with its own status", async () => {
    const bad = await post("/services/create", '{"Name":');
    const big = await post("/services/create", `"${"x".repeat(3_000_000)}"`);
    const deep = await post("/services/create", "[".repeat(100_000));
    const unknown = await post("/skein/v1/status?verbose=1", "");
    expect([bad.status, deep.status]).to.deep.equal([400, 400]);
    expect(big.status).to.equal(413);
    expect(big.message).to.match(/longer than \d+ bytes/);
    expect(unknown.status).to.be.oneOf([400, 404]);
    const created = await post("/services/create", JSON.stringify(spec("stale")));
    expect(created.status).to.equal(201);
    const first = await post("/services/stale/update?version=1", JSON.stringify(spec("stale")));
    expect(first.message).to.match(/update out of sequence/);
    await remove("stale");
  });

  it("keeps two clusters apart, and names the one that holds a port", async () => {
    const other = shell.stateDir("two");
    const port = await findFreePort();
    await done(["run", "--name", "web", "-p", `${port}:3000`, "--", "node", hello()]);
    const up = ["up", "-d", "--managers", "1", "--workers", "0", "--state-dir", other];
    expect((await shell.skein([...up, "--cluster", "two"])).code).to.equal(0);
    const run = ["run", "--state-dir", other, "--name", "web", "-p"];
    const taken = await shell.skein([...run, `${port}:3000`, "--", "node", hello()]);
    expect(taken.err).to.contain(`of the local cluster in ${stateDir}`);
    const second = await findFreePort();
    const runs = await shell.skein([...run, `${second}:3000`, "--", "node", hello()]);
    expect(withoutRootNotice(runs.err)).to.equal("");
    const a = await curl(port);
    const b = await curl(second);
    expect([a, b].map((text) => text.startsWith("Hello from web"))).to.deep.equal([true, true]);
    const indexes = [stateDir, other].map((directory) =>
      fieldAt(JSON.parse(readFileSync(join(directory, "cluster.json"), "utf8")), "index"),
    );
    expect(indexes[0]).to.not.equal(indexes[1]);
    await shell.skein(["down", "--purge", "--state-dir", other]);
    expect(await curl(port)).to.match(/^Hello from web/);
  });

  it("deletes a killed node's secrets, and leaves none after down", async () => {
    const other = shell.stateDir("secrets");
    const small = ["--managers", "1", "--workers", "1", "--state-dir", other];
    expect((await shell.skein(["up", "-d", ...small])).code).to.equal(0);
    const own = (args: readonly string[]) => shell.skein(["--state-dir", other, ...args]);
    const value = join(other, "value.txt");
    writeFileSync(value, "kestrel");
    await own(["secret", "create", "pw", value]);
    const script = 'echo "in $SKEIN_SECRETS_DIR"; exec sleep 1000';
    const run = await own(["run", "--name", "s", "--secret", "pw", "--", "sh", "-c", script]);
    expect(withoutRootNotice(run.err)).to.equal("");
    const result = /^in (\S+)$/m;
    const out = await shell.shows(result, ["--state-dir", other, "logs", "--raw", "s"]);
    const files = result.exec(out)?.[1] ?? "";
    expect(readdirSync(files)).to.deep.equal(["pw"]);
    await own(["kill", "worker-1"]);
    expect(existsSync(join(files, ".."))).to.equal(false);
    await own(["down"]);
    expect(existsSync(join(files, "../.."))).to.equal(false);
  });

  it("does not count nodes that were removed when it comes up again", async () => {
    const other = shell.stateDir("secrets");
    const own = (args: readonly string[]) => shell.skein(["--state-dir", other, ...args]);
    expect((await own(["up", "-d"])).out).to.match(/^Ready: 1 manager and 1 worker in/);
    expect((await own(["node", "rm", "--force", "worker-1"])).err).to.equal("");
    const started = await own(["start", "worker-1"]);
    expect(started.err).to.match(/^Cannot start worker-1: it was removed from the cluster/);
    await own(["down"]);
    expect((await own(["up", "-d"])).out).to.match(/^Ready: 1 manager and 0 workers in/);
    await own(["down", "--purge"]);
  });

  async function curl(port: number): Promise<string> {
    return (await shell.run(["curl", "-s", "-m", "5", `http://127.0.0.1:${port}/`])).out;
  }
});

function hello(): string {
  return join(ROOT, "examples/hello/server.js");
}

function spec(name: string): object {
  return {
    Name: name,
    TaskTemplate: { ContainerSpec: { Image: "host", Args: ["sleep", "1000"] } },
  };
}
