/** `skein run .` with projects that write files or are built, static sites, and equal names. */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { get, type IncomingMessage } from "node:http";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { ApiClient } from "@skein/cli/api/client";
import { readClusterFile, toSocketPath } from "@skein/cli/local/cluster-file";
import {
  getSnapshotDirectory,
  listProjectSnapshots,
  PROJECT_SNAPSHOT_GRACE_MS,
  pruneProjectSnapshots,
} from "@skein/cli/local/project-snapshots";
import { shellQuote } from "@skein/cli/output/text";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import fc from "fast-check";
import { eventually } from "../support/wait.ts";
import { SHORT_MONITOR, Shell, SKEIN } from "./support/shell.ts";

describe("a project on a local cluster", function () {
  this.timeout(90_000);
  const shell = new Shell();
  const cluster = ["--state-dir", shell.stateDir("one")];

  /** Returns all that the command printed. */
  async function skein(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await shell.skein([...cluster, ...args]);
    expect(code, err).to.equal(0);
    return err + out;
  }

  function writeProject(name: string, files: Readonly<Record<string, string>>): string {
    const directory = join(shell.home, name);
    for (const [path, data] of Object.entries(files)) {
      fs.mkdirSync(dirname(join(directory, path)), { recursive: true });
      fs.writeFileSync(join(directory, path), data);
    }
    return directory;
  }

  /** Unlike `fetch`, it sends the path as it is. */
  async function request(printed: string, path: string) {
    const port = /is running: .*:(\d+)\/$/m.exec(printed)?.[1];
    expect(port, printed).to.be.a("string");
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get({ host: "127.0.0.1", port, path, agent: false }, resolve).on("error", reject);
    });
    return { ...response.headers, status: response.statusCode, body: await text(response) };
  }

  before(() => skein("up", "--detach", "--no-dashboard", "--managers", "1", "--workers", "1"));
  after(() => shell.close());

  for (const [name, options] of Object.entries({ plain: [], mounted: ["-v", "data:/data"] })) {
    it(`writes to a copy that goes with its task: ${name}`, async () => {
      const directory = writeProject(name, {
        "package.json": "{}",
        "db.txt": "packed",
        "node_modules/word/index.js": "module.exports = ' written'",
        "server.js": `require("fs").appendFileSync(__dirname + "/db.txt", require("word"));
          require("http").createServer((_, response) => response.end(__dirname)).listen(3000)`,
      });
      const health = [
        "--health-cmd",
        "grep written db.txt",
        "--health-interval",
        "1s",
        "--health-retries",
        "30",
      ];
      const printed = await skein("run", directory, ...health, ...options);
      expect(printed).to.include("its own copy of the directory");
      expect(await skein("exec", `${name}.1`, "cat", "db.txt")).to.equal("packed written");
      const { body: copy } = await request(printed, "/");
      expect(fs.readdirSync(copy)).to.include("db.txt");

      await skein("rm", name);
      await eventually(30_000, "the copy is deleted", () => {
        expect(fs.existsSync(copy)).to.equal(false);
      });
    });
  }

  it("is planned and updated with a named volume, which keeps its data", async () => {
    const server = (version: string) => `const fs = require("fs");
      fs.appendFileSync(process.env.DATA + "/log", "${version}");
      const page = fs.readFileSync(process.env.DATA + "/log");
      require("http").createServer((_, response) => response.end(page)).listen(process.env.PORT)`;
    const directory = writeProject("kept", { "package.json": "{}", "server.js": server("one") });
    const run = ["run", directory, "-v", "data:/data", "-e", "DATA=/data", ...SHORT_MONITOR];
    await skein(...run);

    writeProject("kept", { "server.js": server("two") });
    const printed = await skein(...run, "--update");
    expect((await request(printed, "/")).body).to.equal("onetwo");
    const plan = await skein("plan", "--service", "kept", "--replicas", "2", "--json");
    expect(JSON.parse(plan)).to.include({ replaced: 0, added: 1, unplaced: 0 });
    await skein("rm", "kept");
  });

  it("builds once, and keeps each build for as long as a rollback can return to it", async () => {
    const directory = writeProject("built", {
      "package.json": '{ "scripts": { "build": "echo $$ | cat word - >page" } }',
      Procfile: "web: node server.js",
      ".env": 'GREETING="private"\nPORT=1\n',
      word: "one",
      "server.js": `const page = process.env.GREETING + require("fs").readFileSync("page");
        require("http").createServer((_, response) => response.end(page)).listen(process.env.PORT)`,
    });
    const run = ["run", directory, "--replicas", "2", "--update", ...SHORT_MONITOR];
    const printed = await skein(...run);
    const { body: first } = await request(printed, "/");
    expect(first).to.match(/^privateone\d+\n$/);
    for (const task of ["built.1", "built.2"])
      expect(await skein("exec", task, "sh", "-c", "printf $GREETING; cat page")).to.equal(first);
    const inspected = await skein("service", "inspect", "built");
    expect(printed + inspected).not.to.include("private");
    const firstVersion = String(JSON.parse(inspected)[0].Version.Index);
    expect(fs.readdirSync(directory)).not.to.include("page");

    // The first build is then neither the current nor the previous version.
    fs.writeFileSync(join(directory, "word"), "two");
    expect((await request(await skein(...run), "/")).body).to.include("two");
    await skein("service", "update", "--label-add", "a=b", "--detach", "built");

    const read = readClusterFile(shell.stateDir("one"));
    if (!read.ok) throw new Error("no cluster file");
    const file = read.value;
    const snapshots = getSnapshotDirectory(shell.stateDir("one"), file.clusterId);
    const api = new ApiClient([toSocketPath(file.api)]);
    const countKept = async (): Promise<number> => {
      await pruneProjectSnapshots(snapshots, api, Date.now() + 2 * PROJECT_SNAPSHOT_GRACE_MS);
      return listProjectSnapshots(snapshots).length;
    };
    expect(await countKept()).to.equal(2);
    await skein("rollback", "built", "--to", firstVersion);
    expect((await request(printed, "/")).body).to.equal(first);

    await skein("rm", "built");
    await eventually(30_000, "the builds are deleted", async () => {
      expect(await countKept()).to.equal(0);
    });
  });

  it("is built with Git below the top of a repository, which stays as it is", async function () {
    if (spawnSync("git", ["--version"]).status !== 0) skip(this, "it needs git");
    const build = "git config core.hooksPath .husky; git tag built; git describe --dirty >page";
    const top = writeProject("repository", {
      "apps/tagged/package.json": JSON.stringify({ scripts: { build, start: "node server.js" } }),
      "apps/tagged/server.js": `const page = require("fs").readFileSync("page");
        require("http").createServer((_, response) => response.end(page)).listen(process.env.PORT)`,
      other: "",
    });
    const sh = async (script: string) => (await shell.run(["sh", "-c", script], { cwd: top })).out;
    await sh(`git init; git config user.name A; git config user.email a@example.com
      git add .; git commit -m one; git tag -am v1 v1`);
    const readFiles = () => sh("find . -type f -exec cksum {} + | sort");
    const before = await readFiles();

    const printed = await skein("run", join(top, "apps/tagged"));
    expect((await request(printed, "/")).body).to.equal("v1\n");
    expect(await readFiles()).to.equal(before);
    await skein("rm", "tagged");
  });

  it("serves a static site, but no dotfile and nothing outside it", async () => {
    const site = { "index.html": "home", "app.js": "", "a b/index.html": "inner" };
    const directory = writeProject("site", { ...site, ".env": "private", ".d/a": "private" });
    fs.symlinkSync(".env", join(directory, "link"));
    const outside = join(writeProject("outside", { a: "private" }), "a");
    const printed = await skein("run", directory);

    expect(await request(printed, "/?a=/.")).to.include({ status: 200, body: "home" });
    expect(await request(printed, "/app.js")).to.include({ "content-type": "text/javascript" });
    expect(await request(printed, "/a%20b?c")).to.include({ status: 302, location: "a%20b/?c" });
    expect(await request(printed, "/a%20b/")).to.include({ body: "inner" });
    const escapes = ["/", "/..", "/%2e%2e"].map((step) => step.repeat(12) + outside);
    for (const path of ["/.env", "/%2eenv", "/.d/a", "/link", "/%", "/%00", ...escapes])
      expect(await request(printed, path), path).to.include({ status: 404 });
    const part = fc.constantFrom("/", "%2f", ".", "%2e", "env", "link", "a%20b", "%", "?", "\\");
    await fc.assert(
      fc.asyncProperty(fc.array(part), async (parts) => {
        expect((await request(printed, `/${parts.join("")}`)).body).not.to.equal("private");
      }),
    );
    await skein("rm", "site");
  });

  it("asks or warns before --watch replaces the service of another directory", async () => {
    const alpha = writeProject("alpha/api", { Procfile: "worker: exec sleep 600" });
    const beta = writeProject("beta/api", { Procfile: "worker: exec sleep 601" });
    const watch = [...cluster, "run", beta, "--watch", "--detach", ...SHORT_MONITOR];
    const warning = `--watch replaces api, which comes from ${alpha}.`;
    await skein("run", alpha, "--detach", "-e", "TOKEN=1");

    const typed = [process.execPath, SKEIN, ...watch].map(shellQuote).join(" ");
    const declined = await shell.run(["sh", "-c", 'echo | script -qec "$0" /dev/null', typed]);
    expect(declined.out).to.include(warning).and.include("[y/N]");
    expect(declined.code).to.equal(1);

    const options = { signalOn: { text: "Watching", signal: "SIGINT" } } as const;
    expect((await shell.skein(watch, options)).err)
      .to.include(warning)
      .and.include("unsets TOKEN");
    expect((await shell.skein(watch, options)).err)
      .to.include("Watching")
      .and.not.include("Warning");
  });
});
