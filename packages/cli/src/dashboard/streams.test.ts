import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server, type ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encodeLogBlockFrame } from "@skein/common/api/log-block-frame";
import {
  createLogNotice,
  formatLogFrame,
  type LogLine,
  listOriginAttributes,
  parseLogQuery,
} from "@skein/common/api/log-frame";
import { formatNanoTime } from "@skein/common/api/time";
import { taskId } from "@skein/common/ids";
import { orThrow } from "@skein/common/system/http/reply";
import { pollUntil } from "@skein/common/system/poll";
import type { LogStreamParams } from "@skein/dashboard/calls";
import { decodeLogViewLines } from "@skein/dashboard/model/log-lines";
import { expect } from "chai";
import { ApiClient } from "../api/client.ts";
import { type DashboardStream, openLogStream } from "./streams.ts";
import type { ClusterWatch } from "./watch.ts";

const STAMP = { taskId: taskId("t1"), atNs: "1000000000" };
const ORIGIN = listOriginAttributes({ nodeId: "n1", serviceId: "s1", taskId: "t1" });

function line(number: number, text = `line ${number}`): LogLine {
  const bytes = Buffer.from(`${text}\n`);
  return { kind: "line", ...STAMP, stream: "stderr", line: bytes, offset: number * bytes.length };
}

function block(text: string, offset: number, skipped: readonly number[]): Uint8Array {
  const origin = { stream: "stdout", taskId: "t1", nodeId: "n1" } as const;
  const time = formatNanoTime(STAMP.atNs);
  return encodeLogBlockFrame(
    { kind: "block", ...origin, time, offset, skipped },
    Buffer.from(text),
  );
}

function toBlock({ kind: _kind, atNs, line: bytes, ...fields }: LogLine): Uint8Array {
  const time = formatNanoTime(atNs);
  return encodeLogBlockFrame({ kind: "block", ...fields, nodeId: "n1", time }, bytes);
}

/** How a manager responds to one request. `write` resolves when the lines have left. */
type Manager = (write: (...lines: LogLine[]) => Promise<void>, to: ServerResponse) => unknown;

describe("dashboard: a log stream", () => {
  let directory = "";
  let server: Server;
  let stream: DashboardStream;
  let leader = "";
  let shown: string[] = [];
  /** The queries of the requests for blocks. */
  let blockQueries: URLSearchParams[] = [];

  async function open(params: Partial<LogStreamParams>, ...managers: Manager[]): Promise<void> {
    server.on("request", (request, response) => {
      const [path, search] = request.url?.split("?") ?? [];
      const query = new URLSearchParams(search);
      const wantsBlocks = path === "/skein/v1/logs";
      if (wantsBlocks) blockQueries.push(query);
      const format = (each: LogLine): Uint8Array =>
        wantsBlocks ? toBlock(each) : formatLogFrame(each, ORIGIN, orThrow(parseLogQuery(query)));
      const write = async (...lines: LogLine[]): Promise<void> => {
        const frames = Buffer.concat(lines.map(format));
        await new Promise((resolve) => response.write(frames, resolve));
      };
      managers.shift()?.(write, response);
    });
    const watch = {
      api: () => new ApiClient([join(directory, "api")]),
      state: () => ({ cluster: { leader }, nodes: {}, tasks: [{ id: "t1", key: "web.1" }] }),
    } as unknown as ClusterWatch;
    const send = async (output: string, status?: string): Promise<void> => {
      if (status !== undefined) shown.push(`[${status}]`);
      for (const { text, isNotice } of decodeLogViewLines(output)) {
        shown.push(isNotice ? `! ${text}` : text);
      }
    };
    stream = await openLogStream({ object: "web", ...params }, { watch, send });
  }

  function waitFor(text: string): Promise<boolean> {
    const options = { timeoutMs: 5000, intervalMs: 5, isDone: Boolean };
    return pollUntil(async () => shown.includes(text), options);
  }

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), "skein-log-"));
    [leader, shown, blockQueries] = ["m1", [], []];
    server = createServer().listen(join(directory, "api"));
    await once(server, "listening");
  });
  afterEach(() => {
    stream.close();
    server.close().closeAllConnections();
    rmSync(directory, { recursive: true });
  });

  it("continues an access log after the loss of the leader and of the majority", async () => {
    await open(
      { access: true },
      (write, to) => write(line(0), line(1)).then(() => waitFor("line 1").then(() => to.destroy())),
      (_write, to) => to.writeHead(503).end("no leader"),
      (write) => write(line(0), line(1), line(2)),
    );
    await waitFor("line 2");
    expect(shown.join()).to.equal("[following],line 0,line 1,[waiting],[following],line 2");
  });

  it("leaves a frozen leader for the new one, and marks what was lost", async () => {
    await open(
      { access: true },
      (write) => write(line(0)),
      (write) => write(line(2)),
    );
    await waitFor("line 0");
    leader = "m2";
    await waitFor("line 2");
    expect(shown.slice(-2).join()).to.match(/^! lines may be missing here.*,line 2$/);
  });

  it("ends a search before it follows, and filters no notice", async () => {
    const lost = createLogNotice("lost", "9 bytes were not kept", STAMP);
    const posing = line(0, "skein: incomplete log stream: says the task");
    const silent = "Error grabbing logs: for the following reasons: node w1 is not available: cut";
    await open(
      { search: "MARK", since: 0 },
      async (write, to) => {
        await write(lost, posing, line(10, "mark 1"));
        to.end(encodeLogBlockFrame({ kind: "incomplete", message: silent }));
      },
      (write) => write(lost, line(10, "mark 1"), line(11, "mark 2")),
    );
    await waitFor("mark 2");
    expect(shown).to.deep.equal([
      ...["! 9 bytes were not kept", "mark 1", "! node w1 is not available: cut"],
      ...["[following]", "mark 2"],
    ]);
  });

  it("leaves a search to the nodes, and continues it without a gap or a repetition", async () => {
    await open(
      { search: "a mark that is longer than its pattern", since: 0 },
      (_write, to) => to.end(block("a mark that is longer than its pattern\n", 0, [100, 61])),
      (_write, to) => {
        to.write(block("a mark that is longer than its pattern\n", 0, [100, 0]));
        to.write(
          block("a mark that is not\nA MARK THAT IS LONGER THAN ITS PATTERN\n", 139, [99, 0, 0]),
        );
      },
    );
    await waitFor("A MARK THAT IS LONGER THAN ITS PATTERN");
    expect(shown.map((text) => text.slice(0, 11))).to.eql([
      "a mark that",
      "[following]",
      "A MARK THAT",
    ]);
    const patterns = blockQueries.map((query) => new RegExp(query.get("grep") ?? "^$"));
    expect(patterns.map((pattern) => pattern.test("a mark that is"))).to.eql([true, true]);
  });

  it("ends with the reason if there is no such log", async () => {
    await open({}, (_write, to) => to.writeHead(404).end("service web not found"));
    await stream.ended;
    expect(shown.join()).to.equal("! Cannot show the logs of web: service web not found");
  });
});
