import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { taskId } from "@skein/common/ids";
import { listBundleDirectory } from "@skein/common/system/bundle/list-directory";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { expect } from "chai";
import { createBundleCopy, findBundleCopy } from "./bundle-copy.ts";
import { TaskFiles } from "./task-files.ts";

describe("a task's copy of its bundle", () => {
  const TASK = taskId("t1");
  const COPIED = ["data/db.json", "node_modules/.cache/a", "my_node_modules/a"];
  const LINKED = ["node_modules/a/i", "node_modules/@s/b/i", "ui/node_modules/.pnpm/c/i"];
  let [root, bundle] = ["", ""];
  const openFiles = () => new TaskFiles(join(root, "tasks"));
  const create = () => {
    const owner = process.getuid?.() === 0 ? { uid: 4321, gid: 4321 } : fs.statSync(root);
    return createBundleCopy(bundle, openFiles().directory(TASK), owner);
  };

  beforeEach(async () => {
    root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "skein-copy-")));
    bundle = join(root, "bundle");
    for (const path of [...COPIED, ...LINKED]) {
      fs.mkdirSync(dirname(join(bundle, path)), { recursive: true });
      fs.writeFileSync(join(bundle, path), "packed", { mode: 0o444 });
    }
    fs.symlinkSync("../data", join(bundle, "node_modules/workspace"));
    await openFiles().create(TASK);
  });
  afterEach(() => removeTree(root));

  it("has writable files of its own, and links to the packages", async () => {
    expect(findBundleCopy(openFiles().directory(TASK))).to.equal(undefined);
    const copy = await create();
    const resolve = (path: string) => fs.realpathSync(join(copy, path));
    for (const path of COPIED)
      expect(fs.statSync(resolve(path)).mode & 0o777, path).to.equal(0o644);
    for (const path of LINKED) expect(resolve(path)).to.equal(join(bundle, path));
    expect(resolve("node_modules/workspace")).to.equal(join(copy, "data"));
  });

  it("is new for each run, goes with the task, and never changes the bundle", async () => {
    const before = await listBundleDirectory(bundle);
    fs.writeFileSync(join(await create(), "data/db.json"), "written");
    const copy = await create();
    expect(fs.readFileSync(join(copy, "data/db.json"), "utf8")).to.equal("packed");

    fs.chmodSync(join(copy, "data"), 0o500);
    await openFiles().remove(TASK);
    expect(fs.readdirSync(root)).to.have.members(["bundle", "tasks"]);
    expect(await listBundleDirectory(bundle)).to.deep.equal(before);
  });

  it("is removed by the next worker if copying was interrupted", async () => {
    const { copyFile } = fs.promises;
    fs.promises.copyFile = () => Promise.reject(new Error("ENOSPC"));
    const result = await create().catch(String);
    fs.promises.copyFile = copyFile;
    expect(result).to.include("ENOSPC");
    expect(fs.readdirSync(root)).to.have.length(3);

    await openFiles().remove(TASK);
    expect(fs.readdirSync(root)).to.have.members(["bundle", "tasks"]);
  });
});
