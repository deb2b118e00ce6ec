import { Readable } from "node:stream";
import { encodeStreamFrame } from "@skein/common/api/log-frame";
import { fail, ok } from "@skein/common/result";
import { expect } from "chai";
import type { ApiClient } from "../../api/client.ts";
import { pickErrorLine, waitForLastOutput } from "./last-output.ts";

describe("the error line in a program's output", () => {
  const rows = {
    "Node.js": {
      output: [
        "/srv/app.js:2",
        'throw new Error("no database");',
        "^",
        "",
        "Error: no database",
        "    at Object.<anonymous> (/srv/app.js:2:7)",
        "    at node:internal/main/run_main_module:28:49",
        "",
        "Node.js v20.20.2",
      ],
      line: "Error: no database",
    },
    Python: {
      output: [
        "Traceback (most recent call last):",
        '  File "/srv/app.py", line 1, in <module>',
        "    import flask",
        "ModuleNotFoundError: No module named 'flask'",
      ],
      line: "ModuleNotFoundError: No module named 'flask'",
    },
    Go: {
      output: ["panic: no port", "", "goroutine 1 [running]:", "main.main()", "exit status 2"],
      line: "panic: no port",
    },
    "a program of few words": {
      output: ["starting", "cannot bind 8080"],
      line: "cannot bind 8080",
    },
    "one without a word": { output: [], line: "" },
  };
  for (const [name, { output, line }] of Object.entries(rows)) {
    it(`is found for ${name}`, () => expect(pickErrorLine(output)).to.equal(line));
  }
});

describe("waiting for a task's last output", () => {
  const respond = (stream: "stderr" | "system-error", text: string) => {
    const frames = [Buffer.from(encodeStreamFrame(stream, Buffer.from(`${text}\n`)))];
    return ok(Object.assign(Readable.from(frames), { statusCode: 200 }));
  };
  const output = () => respond("stderr", "com.docker.swarm.task.id=t Address already in use");
  const silentNode = () =>
    respond("system-error", "Error grabbing logs: for the following reasons: pi is silent");
  const timeout = () => fail({ status: 0, message: "request timed out" });

  async function read(...responses: unknown[]) {
    const api = { call: async () => ok([]), stream: async () => responses.shift() };
    const { write } = process.stderr;
    let printed = "";
    process.stderr.write = (text: string | Uint8Array) => {
      printed += String(text);
      return true;
    };
    try {
      return { lines: await waitForLastOutput(api as unknown as ApiClient, "web", "t"), printed };
    } finally {
      process.stderr.write = write;
    }
  }

  it("asks again if the manager or the node is too slow", async () => {
    const expected = { lines: ["Address already in use"], printed: "" };
    expect(await read(timeout(), silentNode(), output())).to.deep.equal(expected);
  });

  it("says that the log could not be read, and why", async () => {
    expect(await read(timeout(), timeout(), silentNode())).to.deep.equal({
      lines: [],
      printed:
        "The log could not be read: pi is silent\nTo see why the task ended, run: skein logs t\n",
    });
    const { printed } = await read(silentNode(), timeout(), timeout());
    expect(printed).to.match(/^The log could not be read: .*\(request timed out\)\nTo see why/);
  });
});
