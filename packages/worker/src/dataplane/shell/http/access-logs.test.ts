import { execFileSync } from "node:child_process";
import { mkdtemp, open, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import { expect } from "chai";
import { ACCESS_WRITE_MS, openAccessLogs } from "./access-logs.ts";

describe("access logs", () => {
  it("adopt a log without an owner, and start empty for the name's next service", async () => {
    const directory = await mkdtemp(join(tmpdir(), "skein-access-"));
    const read = (path: string) => readFile(join(directory, path), "utf8").catch(() => "");
    await writeFile(join(directory, "web.log"), "before the upgrade\n");
    const logs = openAccessLogs({ directory, log: silentLog, metrics: noMetrics });
    logs.write("web", "id1", "first\n");
    logs.write("web", undefined, "after its routes\n");
    logs.write("web", "id2", "second\n");
    logs.close();
    while ((await read("web.log")) !== "second\n") await sleep(5);
    const removed = await read("removed/web.id1/web.log");
    expect(removed).to.equal("before the upgrade\nfirst\nafter its routes\n");
    expect(await read("web.id")).to.equal("id2");
    await rm(directory, { recursive: true });
  });

  it("keeps logging after a write that took longer than the flush interval", async () => {
    const directory = await mkdtemp(join(tmpdir(), "skein-access-"));
    const path = join(directory, "web.log");
    // A write to a pipe waits until somebody opens it to read.
    execFileSync("mkfifo", [path]);
    const logs = openAccessLogs({ directory, log: silentLog, metrics: noMetrics });
    logs.write("web", "id1", "first\n");
    await new Promise((resolve) => setTimeout(resolve, 2 * ACCESS_WRITE_MS));
    logs.write("web", "id1", "second\n");
    await new Promise((resolve) => setTimeout(resolve, 2 * ACCESS_WRITE_MS));
    const pipe = await open(path, "r+");
    const read = async () => (await pipe.read()).buffer;
    expect(String(await read())).to.match(/^first\n/);
    expect(String(await read())).to.match(/^second\n/);
    logs.close();
    await pipe.close();
    await rm(directory, { recursive: true });
  });
});
