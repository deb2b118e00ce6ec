/** Each command that retires a copy prints commands that read it and bring it back. */
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { needRestic } from "../support/s3-server.ts";
import { until } from "../support/wait.ts";
import { useCluster } from "./support/suite.ts";

describe("a retired copy", function retired() {
  this.timeout(180_000);
  this.bail(true);
  const cluster = useCluster(1, 2);
  const getPath = (...names: string[]) => join(cluster().stateDir, ...names);
  const findRow = async () => JSON.parse(await cluster().skein("volume", "ls", "--json"))[0];
  const findWord = async () => getPath((await findRow()).node, "volumes/data/_data/word");
  const write = async (word: string) => writeFileSync(await findWord(), word);

  async function volume(line: string): Promise<string> {
    const words = line.replace("FILE", getPath("file")).split(" ");
    const { code, out, err } = await cluster().attempt("volume", ...words);
    if (code !== 0) throw new Error(`${line}: ${err}`);
    return `${out}${err}`;
  }

  function runPrinted(text: string, purpose: string, flag = ""): Promise<string> {
    const line = new RegExp(`To ${purpose}.*: skein volume (.*)`).exec(text)?.[1];
    return volume(`${line ?? expect.fail(text)}${flag}`);
  }

  async function expectBack(text: string, word: string, noun = "it"): Promise<string> {
    await runPrinted(text, `read ${noun}`, " --force");
    expect(String(execFileSync("tar", ["-xOf", getPath("file"), "_data/word"]))).to.equal(word);
    expect(String(execFileSync("tar", ["-tf", getPath("file")]))).not.to.contain("sequence");
    const next = await runPrinted(text, `bring ${noun} back`, " --yes");
    expect(readFileSync(await findWord(), "utf8")).to.equal(word);
    return next;
  }

  before("a service with an automatic standby (needs root and restic)", async function start() {
    needRoot(this);
    needRestic(this);
    const flags = "--constraint node.role==worker --label skein.snapshot.max-pause=60s";
    const run = `run --name db -v data:/data ${flags} -- sleep 999`;
    await cluster().skein(...run.split(" "));
    await write("saved");
    writeFileSync(getPath("pass"), "a passphrase for a test");
    await cluster().skein(
      "backup",
      "--to",
      getPath("offsite"),
      "--passphrase-file",
      getPath("pass"),
    );
    expect(await volume("snapshot data")).to.match(
      /^Took a snapshot .* at (\S+): .*\nSaved .* \1 /,
    );
  });

  it("comes back after a detached restore, and after a promotion", async () => {
    await write("newer");
    const text = await volume("restore --at now --yes --detach data");
    await until(60_000, "the restore ends", async () => !(await findRow()).set.operation);
    await write("restored");
    const next = await expectBack(text, "newer");
    expect(next).to.contain("Promoted the retired copy").and.not.contain("1970");
    await expectBack(next, "restored");
  });

  it("comes back after a move, unless its files are gone", async () => {
    await write("before");
    const text = await volume("move data");
    await write("after");
    const { node } = await findRow();
    const next = await expectBack(text, "before");
    rmSync(getPath(node, "volumes/data"), { recursive: true });
    expect(await runPrinted(next, "bring it back", " --yes").catch(String)).to.contain("are gone");
  });

  it("comes back after the restore of a file, as does the standby", async () => {
    await write("standby");
    await volume("snapshot --standby-only data");
    await cluster().skein("scale", "db=0");
    await write("last");
    const other = (await findRow()).node === "worker-1" ? "worker-2" : "worker-1";
    const text = await until(60_000, "a restore", () =>
      volume(`restore --replace --node ${other} data FILE`),
    );
    await expectBack(text, "last", "them");
    await expectBack(text, "standby");
  });

  it("comes back after it was forgotten", async () => {
    await write("forgotten");
    await expectBack(await volume("forget data"), "forgotten", "them");
    await cluster().skein("scale", "db=1");
    expect(await cluster().skein("exec", "db.1", "cat", "/data/word")).to.equal("forgotten");
  });
});
