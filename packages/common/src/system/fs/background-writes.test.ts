import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { expect } from "chai";
import { type Log, silentLog } from "../../io/log.ts";
import {
  flushBackgroundWrites,
  readSavedFile,
  saveFile,
  tryWrite,
  writeInBackground,
} from "./background-writes.ts";

describe("writes in the background", () => {
  let root = "";
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-background-"));
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it("wait behind one that hangs, and only the latest content of a file is written", async () => {
    const path = join(root, "file");
    let release = (): void => undefined;
    writeInBackground(
      "hung",
      silentLog,
      () =>
        new Promise<void>((resolve) => {
          release = resolve;
        }),
    );
    for (const content of ["a", "b"]) saveFile(path, content, silentLog);
    await turn();
    expect([existsSync(path), String(readSavedFile(path))]).to.deep.equal([false, "b"]);
    release();
    await flushBackgroundWrites();
    expect(readFileSync(path, "utf8")).to.equal("b");
    saveFile(path, undefined, silentLog);
    await flushBackgroundWrites();
    expect(readdirSync(root)).to.deep.equal([]);
  });

  it("log a failure, and go on", async () => {
    const lines: string[] = [];
    const log: Log = { write: (_level, message) => lines.push(message) };
    saveFile(join(root, "missing/file"), "a", log);
    saveFile(join(root, "file"), "a", log);
    await flushBackgroundWrites();
    expect([lines, readdirSync(root)]).to.deep.equal([["cannot save a file"], ["file"]]);
  });

  it("can be tried without leaving a file", async () => {
    expect(await tryWrite(root)).to.equal(undefined);
    expect(await tryWrite(join(root, "missing"))).to.include("ENOENT");
    expect(readdirSync(root)).to.deep.equal([]);
  });
});
