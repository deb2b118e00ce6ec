/** An ordinary user's project: where its tasks run, and what becomes of the files they write. */
import fs from "node:fs";
import { dirname, join } from "node:path";
import { listLostFiles, readTaskChanges } from "@skein/cli/local/changed-files";
import { readClusterFile } from "@skein/cli/local/cluster-file";
import { WRITABLE_ENTRIES_MAX } from "@skein/common/bundle/limits";
import { expect } from "chai";
import { eventually } from "../../support/wait.ts";
import { SHORT_MONITOR, Shell } from "../support/shell.ts";

/** A request's query is a note to store. */
const SERVER = `const fs = require("fs");
  require("http").createServer((request, response) => {
    const note = request.url.split("?")[1];
    if (note) fs.appendFileSync("storage/notes", note);
    const notes = fs.readFileSync("storage/notes", "utf8");
    response.end(JSON.stringify({ notes, directory: __dirname, mail: process.env.MAIL }));
  }).listen(process.env.PORT);`;
const APP = { "package.json": "{}", "server.js": SERVER, "storage/notes": "seed" };
const BUILT = { ...APP, "package.json": '{ "scripts": { "build": "true" } }' };

describe("the files of a project's tasks", function () {
  this.timeout(180_000);
  const shell = new Shell();
  const stateDir = shell.stateDir(".local/state");
  const uid = process.getuid?.() === 0 ? 7391 : undefined;
  const copies = join(fs.realpathSync(shell.home), "skein-tasks");

  const attempt = (...args: readonly string[]) =>
    shell.skein(["--state-dir", stateDir, ...args], { cwd: shell.home, ...(uid && { uid }) });

  async function skein(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await attempt(...args);
    expect(code, err).to.equal(0);
    return err + out;
  }

  const run = (...args: readonly string[]) => skein("run", ...SHORT_MONITOR, ...args);

  function writeProject(name: string, files: Readonly<Record<string, string>>): string {
    for (const [path, data] of Object.entries(files)) {
      fs.mkdirSync(dirname(join(shell.home, name, path)), { recursive: true });
      fs.writeFileSync(join(shell.home, name, path), data);
    }
    return `./${name}`;
  }

  async function visit(printed: string, note = "") {
    const url = /http:\/\/127\S+$/m.exec(printed)?.[0];
    const response = await fetch(`${url}?${note}`, { headers: { connection: "close" } });
    return (await response.json()) as { notes: string; directory: string; mail?: string };
  }

  function readChanges() {
    const file = readClusterFile(stateDir);
    return readTaskChanges(stateDir, file.ok ? file.value.nodes : []);
  }

  before(async () => {
    if (uid !== undefined) fs.chownSync(shell.home, uid, uid);
    await skein("up", "--detach", "--managers", "1", "--workers", "2");
  });
  after(async () => {
    await attempt("down", "--purge");
    await shell.close();
  });

  for (const [name, files] of Object.entries({ bundle: APP, snapshot: BUILT })) {
    it(`are kept for all replicas of a ${name} by the printed advice`, async () => {
      const project = writeProject(name, files);
      const first = await run("--replicas", "3", project);
      expect((await visit(first)).directory).not.to.include("/.");
      const [, advice = ""] = /To keep the data.*add: (.*)/.exec(first) ?? [];
      const options = advice.replace("NAME", name).replace("DIRECTORY", "storage").split(" ");

      const printed = await run("--replicas", "3", project, ...options);
      expect((await visit(printed, "+milk")).notes).to.equal("seed+milk");
      const before = readChanges();
      writeProject(name, { "storage/notes": "edited" });
      await run("--replicas", "3", project, ...options);

      const pages = [];
      for (let count = 0; count < 9; count += 1) pages.push(await visit(printed));
      expect(new Set(pages.map(({ directory }) => directory)).size).to.be.above(1);
      expect([...new Set(pages.map(({ notes }) => notes))]).to.deep.equal(["seed+milk"]);
      expect(listLostFiles(before, readChanges())).to.deep.equal([]);
      expect(await skein("exec", `${name}.1`, "cat", "storage/notes")).to.equal("seed+milk");
      expect(fs.readFileSync(join(shell.home, name, "storage/notes"), "utf8")).to.equal("edited");
      await skein("rm", name);
    });
  }

  it("are writable only in the volume with --read-only", async () => {
    const options = ["--read-only", "-v", "locked:storage", "-v", "fresh:./var/new"];
    const printed = await run(writeProject("locked", APP), ...options);
    expect((await visit(printed, "+milk")).notes).to.equal("seed+milk");
    await skein("exec", "locked.1", "touch", "var/new/file");
    expect((await attempt("exec", "locked.1", "touch", "file")).err).to.include("Read-only");
    await skein("rm", "locked");
  });

  it("are writable in a large project, and are named when a restart discards them", async () => {
    const pages = Array.from({ length: WRITABLE_ENTRIES_MAX }, (_, at) => [`pages/${at}`, ""]);
    const printed = await run(writeProject("wiki", { ...APP, ...Object.fromEntries(pages) }));
    expect(printed).to.match(/^Copying .*wiki$/m);
    await visit(printed, "+milk");

    const before = readChanges();
    await skein("restart", "wiki");
    await eventually(30_000, "the old task has ended", () => {
      const lost = listLostFiles(before, readChanges());
      expect(lost.map(({ name, paths }) => [name, ...paths])).to.deep.equal([
        ["wiki.1", "storage/notes"],
      ]);
    });
    await skein("rm", "wiki");
  });

  it("start in the directory of a build by the suggested command", async () => {
    const build = "mv src build; mv build/app.js build/server.js";
    const manifest = { scripts: { start: "node server.js", build } };
    const files = { "src/app.js": SERVER, "src/storage/notes": "built" };
    const project = writeProject("nested", { ...files, "package.json": JSON.stringify(manifest) });
    const { code, err } = await attempt("run", "-p", "127.0.0.1::3000", project);
    expect(code).to.equal(1);

    const [, script = ""] = /run: skein .* \.\/nested -- sh -c '(.*)'$/m.exec(err) ?? [];
    const printed = await run("-p", "127.0.0.1::3000", project, "--", "sh", "-c", script);
    expect((await visit(printed)).notes).to.equal("built");
    await skein("rm", "nested");
  });

  it("come back with their volume after the copies were deleted, and go with a purge", async () => {
    const procfile = { Procfile: "web: node server.js", ".env": "export MAIL=$none # not here" };
    const printed = await run(
      writeProject("kept", { ...BUILT, ...procfile }),
      "-v",
      "kept:storage",
    );
    const { directory, mail } = await visit(printed, "+milk");
    expect(mail).to.equal("$none");

    await skein("down");
    expect(dirname(dirname(directory))).to.equal(copies);
    fs.rmSync(copies, { recursive: true });
    await skein("up", "--detach");
    await eventually(60_000, "the app serves again", async () => {
      expect((await visit(printed)).notes).to.equal("seed+milk");
    });

    await skein("down", "--purge");
    expect(fs.existsSync(copies)).to.equal(false);
  });
});
