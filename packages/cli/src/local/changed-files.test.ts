import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { expect } from "chai";
import { listChangedFiles, listLostFiles, type TaskChanges } from "./changed-files.ts";

const SQLITE = "SQLite format 3\0rows";

describe("the files that a task has changed", () => {
  let [root, task, source, copy] = ["", "", "", ""];
  const write = (directory: string, files: Record<string, string>): void => {
    for (const [path, text] of Object.entries(files)) {
      fs.mkdirSync(dirname(join(directory, path)), { recursive: true });
      fs.writeFileSync(join(directory, path), text, "latin1");
    }
  };
  const start = (files: Record<string, string>, member = ""): void => {
    for (const directory of [source, copy]) write(directory, files);
    write(task, { "task.json": "{}" });
    fs.symlinkSync(join(copy, member), join(task, "bundle-copy"));
  };
  const list = () => [...listChangedFiles(task).keys()];

  beforeEach(() => {
    root = fs.mkdtempSync(join(tmpdir(), "skein-changes-"));
    [task, source, copy] = [join(root, "t1"), join(root, "app"), join(root, "app.task-t1")];
  });
  afterEach(() => removeTree(root));

  it("are those that it added, edited or deleted", () => {
    start({ "a.json": "[1]", "same.txt": "x", "idle.txt": "x", "pages/old.txt": "x", full: "x" });
    expect(list()).to.deep.equal([]);

    write(copy, { "a.json": "[2]", "same.txt": "x", "uploads/b.png": "x", full: "", empty: "" });
    fs.rmSync(join(copy, "pages"), { recursive: true });
    expect(list()).to.have.members(["a.json", "uploads/b.png", "full", "pages/"]);
  });

  it("leave out caches, text logs and the files of a process", () => {
    start({ "app.js": "", "tmp/cache/old": "x" });
    fs.rmSync(join(copy, "tmp/cache"), { recursive: true });
    const paths = (
      "app/__pycache__/a.pyc .next/cache/a node_modules/.cache/a .parcel-cache/a log/dev.txt " +
      "out.log out.log.1 tmp/pids/server.pid a.lock db.sqlite-shm built/CACHEDIR.TAG built/b/c"
    ).split(" ");
    write(copy, Object.fromEntries(paths.map((path) => [path, "text"])));
    expect(list()).to.deep.equal([]);
  });

  it("include databases anywhere, and names that only resemble a cache or a log", () => {
    start({ ".gitignore": "tmp\nvar\ninstance\n" });
    const files = {
      ...{ "tmp/cache/a": SQLITE, "instance/a.sqlite": SQLITE, "log/a.db": SQLITE },
      ...{ "var/a.db-wal": "\x37\x7f\x06\x82", "db/000003.log": "\x01\0", ".tmp/db/user.db": "{}" },
      ...{ "blog/a.md": "x", "geocaches/a": "x", "cache.json": "x", catalog: "x" },
    };
    write(copy, files);
    expect(list()).to.have.members(Object.keys(files));
  });

  it("are named from the task's directory, and are none without a copy", () => {
    expect(list()).to.deep.equal([]);
    start({ "apps/web/app.js": "" }, "apps/web");
    write(copy, { "apps/web/a.db": "x", "b.db": "x" });
    expect(list()).to.have.members(["a.db", "../../b.db"]);
  });
});

describe("the files that a fault has lost", () => {
  const task = (run: string, files: Record<string, string>, service = "web"): TaskChanges => {
    const names = { id: "t1", name: `${service}.1`, service, node: "worker-1" };
    const changes = Object.entries(files).map(([path, digest]) => [path, { digest }] as const);
    return { ...names, run, files: new Map(changes) };
  };
  const lose = (...after: TaskChanges[]) =>
    listLostFiles([task("a", { db: "1", dist: "2" }), task("b", {})], after).map((t) => t.paths);

  it("are none while the task runs", () => {
    expect(lose(task("a", { db: "3" }))).to.deep.equal([]);
  });

  it("are those that no new task of the service has written alike", () => {
    expect(lose(task("c", { db: "0", dist: "2" }))).to.deep.equal([["db"]]);
    expect(lose(task("b", { db: "1" }), task("c", { dist: "2" }, "api"))).to.deep.equal([
      ["db", "dist"],
    ]);
  });
});
