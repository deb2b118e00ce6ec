/** Tests which files of a context are sent to a node that keeps them. */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { expect } from "chai";
import { readBuildContext } from "./context.ts";

describe("the stamps of a build context", () => {
  const { now } = Date;
  let directory: string;
  beforeEach(() => {
    directory = fs.mkdtempSync(join(tmpdir(), "skein-context-"));
    for (const name of ["a", "b"]) fs.writeFileSync(join(directory, name), "1");
    Date.now = () => now() + 60_000;
  });
  afterEach(() => {
    Date.now = now;
    fs.rmSync(directory, { recursive: true });
  });

  async function send(kept: ReadonlySet<unknown>) {
    const isKey = (name: string): boolean => name === "key";
    const context = readBuildContext({ directory, inline: "FROM scratch" }, kept, isKey);
    const input = await buffer(context.archive());
    const tar = (...args: string[]) => execFileSync("tar", args, { input }).toString();
    const stamps = new Map<string, string>(JSON.parse(tar("-xOf", "-", ".skein-stamps")));
    const names = tar("-tf", "-").split("\n");
    const files = names.filter((name) => /^\w/.test(name));
    return { files, kept: new Set(stamps.values()) };
  }

  it("leaves out the files that the node has, and still lists them", async () => {
    const { files, kept } = await send(new Set());
    expect(files).to.deep.equal(["a", "b"]);
    expect(await send(kept)).to.deep.include({ files: [], kept });
  });

  it("sends a file that changed but has its old size and mtime", async () => {
    const path = join(directory, "a");
    fs.utimesSync(path, 1, 1);
    const { ctimeMs } = fs.statSync(path);
    const { kept } = await send(new Set());
    while (fs.statSync(path).ctimeMs === ctimeMs) {
      fs.writeFileSync(path, "2");
      fs.utimesSync(path, 1, 1);
    }
    expect((await send(kept)).files).to.deep.equal(["a"]);
  });

  it("gives no stamp to a file that could change again within the same tick", async () => {
    Date.now = () => fs.statSync(join(directory, "a")).ctimeMs + 2000;
    expect((await send(new Set())).kept.size).to.equal(0);
  });

  it("sends a key file in every build", async () => {
    fs.writeFileSync(join(directory, "key"), "1");
    const { kept } = await send(new Set());
    expect((await send(kept)).files).to.deep.equal(["key"]);
  });
});
