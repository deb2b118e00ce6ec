import { execFileSync } from "node:child_process";
import { mkdtemp, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import { expect } from "chai";
import { ACCESS_WRITE_MS, openAccessLogs } from "./access-logs.ts";

describe("access logs", () => {
  it("keeps logging after a write that took longer than the flush interval", async () => {
    const directory = await mkdtemp(join(tmpdir(), "skein-access-"));
    const path = join(directory, "web.log");
    // A write to a pipe waits until somebody opens it to read.
    execFileSync("mkfifo", [path]);
    const logs = openAccessLogs({ directory, log: silentLog, metrics: noMetrics });
    logs.write("web", "first\n");
    await new Promise((resolve) => setTimeout(resolve, 2 * ACCESS_WRITE_MS));
    logs.write("web", "second\n");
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
