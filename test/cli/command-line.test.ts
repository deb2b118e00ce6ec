/** Command-line errors that are reported without a cluster. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { IS_CLOSED } from "../support/closed-clone.ts";
import {
  type CommandResult,
  lines,
  makeDirectory,
  Shell,
  SKEIN,
  waitForExit,
} from "./support/shell.ts";

/** Expects one line on stderr, with no stack trace or repeated prefix, and nothing on stdout. */
function expectError(result: CommandResult, reason: RegExp, code = 1): void {
  expect(result.out).to.equal("");
  const [cause, ...remedies] = lines(result.err);
  expect(cause).to.match(/^Cannot /);
  expect(remedies, result.err).to.have.length.at.most(2);
  for (const remedy of remedies) expect(remedy).to.match(/^[A-Z][a-z]+[: ]/);
  expect(result.err.trimEnd()).to.match(reason);
  expect(result.err).to.not.match(/Cannot [^]*Cannot |\bat .*:\d+:\d+|Error:/);
  expect(result.code).to.equal(code);
}

describe("a command line", function () {
  this.timeout(20_000);
  const shell = new Shell();
  after(() => shell.close());

  const misused: readonly { readonly args: readonly string[]; readonly reason: RegExp }[] = [
    {
      args: ["frobnicate"],
      reason: /^Cannot run skein: unknown command 'frobnicate'\nRun: skein --help$/,
    },
    {
      args: ["history", "web"],
      reason: /'history'\nUse skein service history SERVICE, or skein stack history STACK\.$/,
    },
    {
      args: ["up", "--foo"],
      reason: /^Cannot run skein up: unknown option '--foo'\nRun: skein up --help$/,
    },
    {
      args: ["volume", "create", "data"],
      reason: /'create'\nTasks create their volumes\.$/,
    },
    {
      args: ["--cluster", "two", "secret", "ps"],
      reason: /secret: unknown command 'ps'\nDid you mean ls\?$/,
    },
    { args: ["services"], reason: /'services'\nRun: skein ls$/ },
    { args: ["up", "--manager", "3"], reason: /'--manager'\nDid you mean --managers\?$/ },
    {
      args: ["up", "--managers", "three"],
      reason: /'three' is invalid. it must be a non-negative integer/,
    },
    { args: ["up", "--restart-after", "10"], reason: /a duration such as 10s/ },
    { args: ["kill"], reason: /^Cannot run skein kill: missing required argument 'node\|task'/ },
    { args: ["run", "-p", "99999:1", "--", "x"], reason: /99999 is not a port/ },
    {
      args: ["service", "update", "--env", "A=1", "web"],
      reason: /unknown option '--env'\nUse --env-add <NAME=value>\.$/,
    },
    { args: ["node", "update", "--availability", "gone", "x"], reason: /active, pause, drain/ },
    { args: ["node", "update", "--wait", "x"], reason: /--wait needs --availability drain/ },
    { args: ["status", "extra"], reason: /too many arguments/ },
  ];
  for (const { args, reason } of misused) {
    it(`skein ${args.join(" ")}`, async () => expectError(await shell.skein(args), reason, 2));
  }

  const refused: readonly { readonly args: readonly string[]; readonly reason: RegExp }[] = [
    {
      args: ["up", "--managers", "0"],
      reason: /at least one manager\nUse --managers 1, or 3 for fault tolerance\.$/,
    },
    { args: ["up", "--managers", "300"], reason: /303 nodes are too many: at most 250/ },
    { args: ["status"], reason: /there is no cluster in .*\nRun: skein up$/ },
    { args: ["import", "nosuch.js"], reason: /import nosuch.js: no such file$/ },
    { args: ["down"], reason: /there is no cluster in / },
    { args: ["doctor", "--host", "/nosuch"], reason: /nosuch \(--host\): socket not found/ },
    { args: ["kill", "worker-1"], reason: /there is no cluster in / },
    { args: ["service", "ls", "--cluster", "two"], reason: /no cluster in .*skein\/two/ },
    { args: ["up", "--state-dir", "/proc/skein"], reason: /\/proc\/skein cannot be used/ },
    { args: ["status", "--state-dir", "/x", "--host", "/y"], reason: /cannot be used together/ },
    {
      args: ["status", "--host", "tcp://127.0.0.1:1"],
      reason: /no client certificate found for tcp:.*\n.*skein context/,
    },
    { args: ["status", "--host", "/nowhere/skein.sock"], reason: /socket not found/ },
    { args: ["config", "create", "a", "/nowhere/file"], reason: /cannot be read \(ENOENT\)/ },
    { args: ["config", "create", "a", "/dev/zero"], reason: /larger than 1024000 bytes\nStore/ },
    { args: ["replay", "/dev/zero"], reason: /not an incident file/ },
    { args: ["replay", "/nowhere/file"], reason: /no such file/ },
    { args: ["build", "--print", "-f", "/dev/zero", "."], reason: /zero is larger than/ },
    { args: ["service", "scale", "web"], reason: /web=5/ },
  ];
  for (const { args, reason } of refused) {
    it(`skein ${args.join(" ")}`, async () => expectError(await shell.skein(args), reason));
  }

  for (const args of [[], ["help"], ["--help"]]) {
    it(`${["skein", ...args].join(" ")} shows one screen of help`, async () => {
      const { code, out } = await shell.skein(args);
      const rows = out.trimEnd().split("\n");
      expect(rows).to.have.length.at.most(40);
      expect(rows.filter((row) => row.length > 80)).to.deep.equal([]);
      expect(out).to.match(/^Examples.*\n {2}skein run \.\n[^]*^Add a machine/m);
      expect(code).to.equal(0);
    });
  }

  it("lists every command and global option with help --all", async () => {
    const { code, out } = await shell.skein(["help", "--all"]);
    expect(out).to.match(/--state-dir[^]*^ {2}force-new-cluster [^]*^Add a machine/m);
    expect(code).to.equal(0);
  });

  it("of the manager program has help, and names the command that starts it", async () => {
    const program = new URL("../../packages/manager/dist/skein-manager.mjs", import.meta.url);
    const run = (...args: readonly string[]) =>
      waitForExit(shell.start([process.execPath, fileURLToPath(program), ...args]));
    expect(await run("--help"))
      .to.include({ code: 0 })
      .and.property("out")
      .match(/^Usage: /);
    expectError(await run("--state-dir", shell.home), /has no node.json\nRun skein up/);
  });

  it("says how to name a stack whose directory's name does not do", async () => {
    const cwd = makeDirectory(shell.home, "가게");
    writeFileSync(join(cwd, "compose.yml"), "services: {web: {image: host, command: [x]}}");
    expectError(await shell.skein(["deploy"], { cwd }), /stack 가게: .*\n.*skein deploy myapp/);
  });

  it("reports a missing cluster even without a home directory", async () => {
    const env = { HOME: "" };
    const result = await shell.skein(["status", "--state-dir", shell.stateDir("none")], { env });
    expectError(result, /there is no cluster in/);
  });

  it("neither starts in nor purges a directory of unrelated files", async () => {
    const directory = makeDirectory(shell.home, "foreign");
    writeFileSync(join(directory, "notes.txt"), "mine");
    for (const more of [[], ["--detach"]]) {
      const up = await shell.skein(["up", ...more, "--state-dir", directory]);
      expectError(up, /contains unrelated files \(notes.txt\)/);
    }
    const down = await shell.skein(["down", "--purge", "--state-dir", directory]);
    expectError(down, /there is no cluster in/);
    const { out } = await shell.run(["ls", "-A", directory]);
    expect(out).to.equal("notes.txt\n");
  });

  it("names a state directory it may not write to", async function () {
    needRoot(this);
    if (IS_CLOSED) skip(this, "it needs a clone that other users can read");
    const directory = makeDirectory(shell.home, "closed");
    await shell.run(["chmod", "711", shell.home]);
    const up = await shell.skein(["up", "--state-dir", directory], { uid: 12_345 });
    expectError(up, /closed cannot be used \(EACCES: permission denied\)\nUse another --state-dir/);
  });
});

describe("an --env-file among the arguments", function () {
  this.timeout(20_000);
  const shell = new Shell();
  after(() => shell.close());

  // Node.js would stop at the missing file, and at the missing script that the other one preloads.
  const args = ["--env-file", join(shell.home, "app.env"), "--env-file=/missing/.env"];
  before(() => writeFileSync(join(shell.home, "app.env"), "NODE_OPTIONS=--require /missing.js\n"));

  const link = join(shell.home, "a link");
  const entries = {
    "bin/skein": [SKEIN],
    "a link to bin/skein, as npm and skein install create": [link],
  };
  before(() => symlinkSync(SKEIN, link));

  for (const [name, entry] of Object.entries(entries)) {
    it(`is left to Skein by ${name}`, async () => {
      const { err } = await shell.run([...entry, "service", "create", "host", "node", ...args]);
      expect(err).to.match(/^Cannot create service.*there is no cluster/m);
    });
  }

  // To run one could install the clone's dependencies again.
  it("is left to Skein by the scripts of package.json", () => {
    const { scripts } = JSON.parse(readFileSync("package.json", "utf8"));
    for (const name of ["up", "skein"]) expect(scripts[name]).to.match(/^node -- /);
  });

  it("is left to Skein by bin/skein-worker", async () => {
    const { err } = await shell.run([`${SKEIN}-worker`, "--check-options", ...args]);
    expect(err).to.match(/^Cannot .*--env-file/);
  });
});

describe("a Docker that is not Skein", function () {
  this.timeout(20_000);
  const shell = new Shell();
  const requests: string[] = [];
  let docker: Server;
  let socket: string;
  before((done) => {
    socket = join(shell.home, "docker.sock");
    docker = createServer((request, response) => {
      requests.push(`${request.method} ${request.url}`);
      const version = { Platform: { Name: "Docker Engine - Community" }, Version: "28.2.2" };
      response.setHeader("content-type", "application/json");
      response.end(JSON.stringify(version));
    });
    docker.listen(socket, done);
  });
  after(async () => {
    docker.close();
    await shell.close();
  });

  for (const variable of ["DOCKER_HOST", "SKEIN_HOST"]) {
    it(`is rejected when set in ${variable}, after only a version request`, async () => {
      requests.length = 0;
      const env = { [variable]: `unix://${socket}` };
      const result = await shell.skein(["service", "create", "host", "sleep", "1"], { env });
      expectError(result, new RegExp(`${variable} is .*Docker Engine - Community, not Skein`));
      expect(requests).to.deep.equal(["GET /version"]);
    });
  }

  describe("in DOCKER_HOST, beside a default local cluster that does not run,", () => {
    const state = join(shell.home, "state");
    const stateDir = join(state, "skein", "default");
    const api = `unix://${stateDir}/skein.sock`;
    const stopped = { schema: 1, name: "default", index: 1, clusterId: "c", api, nodes: [] };
    const remedy = 'export SKEIN_HOST="$DOCKER_HOST"';

    function attempt(file: string, command: readonly string[], DOCKER_HOST = `unix://${socket}`) {
      requests.length = 0;
      mkdirSync(stateDir, { recursive: true });
      writeFileSync(join(stateDir, "cluster.json"), file);
      return shell.run(command, { env: { XDG_STATE_HOME: state, DOCKER_HOST } });
    }

    const files = {
      "was stopped": JSON.stringify(stopped),
      // No process can have this pid.
      "crashed, or its machine rebooted": JSON.stringify({
        ...stopped,
        launcher: { pid: 2 ** 30 },
      }),
      "has a damaged file": "{",
    };
    for (const [name, file] of Object.entries(files)) {
      it(`gets no request if the cluster ${name}`, async () => {
        const result = await attempt(file, [SKEIN, "rm", "web"]);
        expectError(result, /cluster default is down|cluster.json is damaged/);
        expect(result.err).to.include("skein up").and.include(remedy);
        expect(requests).to.deep.equal([]);
      });
    }

    it("gets no request from the library", async () => {
      const program = 'require("./packages/cli/dist/library.cjs").connect()';
      const { err } = await attempt(files["was stopped"], [process.execPath, "-e", program]);
      expect(err).to.include("cluster default is down").and.include(remedy);
      expect(requests).to.deep.equal([]);
    });

    it("is asked after the suggested command", async () => {
      await attempt(files["was stopped"], ["sh", "-c", `${remedy}; "$0" rm web`, SKEIN]);
      expect(requests).to.deep.equal(["GET /version"]);
    });

    it("is not suggested if the variable names the local cluster", async () => {
      const result = await attempt(files["was stopped"], [SKEIN, "rm", "web"], api);
      expectError(result, /cluster default is down\nRun: skein up$/);
    });
  });

  it("is rejected by skein kill, which needs a local cluster", async () => {
    const result = await shell.skein(["kill", "worker-1", "--host", `unix://${socket}`]);
    expectError(result, /not a local cluster\nUse --cluster or --state-dir/);
  });
});
