import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { Worker } from "node:worker_threads";
import { expect } from "chai";
import { skip } from "../skip.testing.ts";
import { killProcess } from "./kill.ts";
import {
  listChildPids,
  listThreadChildren,
  readProcessStartTime,
  readProcessStat,
} from "./process-stat.ts";

/** A program that listens and has a thread whose memory takes a moment to free. */
const PROGRAM = `
const thread = "globalThis.kept = Buffer.alloc(40 << 20, 1); setInterval(() => 0, 1000)";
new (require("worker_threads").Worker)(thread, { eval: true }).once("online", () => {
  const server = require("net").createServer();
  server.listen(0, "127.0.0.1", () => console.log(server.address().port));
});
`;

describe("a process's kernel status", () => {
  it("has a start time while it lives", () => {
    expect(readProcessStartTime(process.pid)).to.be.above(0);
    expect(readProcessStartTime(2 ** 30)).to.equal(undefined);
    expect(readProcessStat(process.pid)?.isOver).to.equal(false);
  });

  it("lists a child that another thread has started", async function () {
    if (listThreadChildren(process.pid) === undefined) {
      skip(this, "it needs a kernel that lists children in /proc");
    }
    const start = `const { pid } = require("child_process").spawn("sleep", ["60"]);
      require("worker_threads").parentPort.postMessage(pid);`;
    const thread = new Worker(start, { eval: true, execArgv: [] });
    const [pid] = await once(thread, "message");
    try {
      expect(listChildPids(process.pid)).to.include(pid);
      expect(listThreadChildren(process.pid)).not.to.include(pid);
    } finally {
      killProcess(pid, "SIGKILL");
      await once(thread, "exit");
    }
  });

  it("has ended when its ports are free, not when its first thread is gone", async () => {
    for (let round = 0; round < 8; round += 1) {
      const child = spawn(process.execPath, ["-e", PROGRAM], {
        stdio: ["ignore", "pipe", "ignore"],
      });
      const port = Number((await once(child.stdout, "data"))[0]);
      child.kill("SIGKILL");
      // Busy-wait, because a turn of the event loop would reap the child.
      while (readProcessStartTime(child.pid ?? 0) !== undefined);
      const next = createServer().listen(port, "127.0.0.1");
      await once(next, "listening");
      next.close();
    }
  });
});
