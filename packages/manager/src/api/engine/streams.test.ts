import { readFileSync } from "node:fs";
import type { ApiEvent } from "@skein/common/api/engine-event";
import { formatEventLine, matchesEventFilters } from "@skein/common/api/engine-event";
import type { LogLine } from "@skein/common/api/log-frame";
import {
  formatLogFrame,
  listOriginAttributes,
  parseContainerLogQuery,
  parseLogQuery,
} from "@skein/common/api/log-frame";
import { logIndex, taskId } from "@skein/common/ids";
import { expect } from "chai";
import { serviceSpec } from "../../store/testing.ts";
import type { RowChange } from "../../store/view.ts";
import { changeToEvent, changeToEvents } from "./event.ts";

function fixture(name: string) {
  const url = new URL(`../../../../../test/fixtures/engine-api/${name}.json`, import.meta.url);
  return JSON.parse(readFileSync(url, "utf8"));
}

interface RecordedStream {
  readonly from: string;
  readonly query: Readonly<Record<string, string>>;
  readonly frames: readonly (readonly [stream: number, payload: string])[];
}

/** The tasks in these tests have no slot, so there is no reason or node name to look up. */
const NAMES = { taskReason: () => undefined, nodeName: () => undefined };

describe("log-frame", () => {
  const recorded: readonly RecordedStream[] = fixture("logs");
  for (const { from, query, frames } of recorded) {
    it(`frames lines as dockerd does: ${from}`, () => {
      const parsed = parseLogQuery(new URLSearchParams(query));
      if (!parsed.ok) throw new Error(parsed.error.message);
      for (const [stream, payload] of frames) {
        const { origin, line } = takeApart(stream, payload);
        const frame = Buffer.from(formatLogFrame(line, listOriginAttributes(origin), parsed.value));
        expect([...frame.subarray(0, 4)]).to.deep.equal([stream, 0, 0, 0]);
        expect(frame.readUInt32BE(4)).to.equal(frame.length - 8);
        expect(frame.subarray(8).toString()).to.equal(payload);
      }
    });
  }

  it("ends every line, and escapes what would break the details apart", () => {
    const line: LogLine = {
      kind: "line",
      taskId: taskId("t"),
      stream: "stderr",
      atNs: "1",
      line: Buffer.from("no end"),
    };
    const query = parseLogQuery(new URLSearchParams({ stderr: "1", details: "1" }));
    if (!query.ok) throw new Error(query.error.message);
    const origin = { nodeId: "a b", serviceId: "c,d", taskId: "e=f" };
    expect(
      Buffer.from(formatLogFrame(line, listOriginAttributes(origin), query.value))
        .subarray(8)
        .toString(),
    ).to.equal(
      "com.docker.swarm.node.id=a%20b,com.docker.swarm.service.id=c%2Cd," +
        "com.docker.swarm.task.id=e%3Df no end\n",
    );
  });

  it("reads a container's tail as all lines unless it is a count", () => {
    const tails = ["-1", "x", "all", "0", "7"].map((tail) => {
      const parsed = parseContainerLogQuery(new URLSearchParams({ stdout: "1", tail }));
      return parsed.ok ? parsed.value.tail : parsed.error.message;
    });
    expect(tails).to.deep.equal([undefined, undefined, undefined, 0, 7]);
  });

  const invalid = [
    { query: "", message: "Bad parameters: you must choose at least one stream" },
    { query: "stdout=0", message: "Bad parameters: you must choose at least one stream" },
    { query: "stdout=1&tail=x", message: 'tail value must be a positive integer or "all"' },
    {
      query: "stdout=1&since=soon",
      message: 'invalid value for "since": failed to parse value as time or duration: "soon"',
    },
  ];
  for (const { query, message } of invalid) {
    it(`refuses ${query || "no stream"}`, () => {
      const parsed = parseLogQuery(new URLSearchParams(query));
      expect(parsed.ok ? undefined : parsed.error.message).to.equal(message);
    });
  }
});

/** Parses a recorded payload back into its line and origin. */
function takeApart(stream: number, payload: string): { line: LogLine; origin: Origin } {
  const match =
    /^(\S+Z )?(?:\S*node\.id=(\w+),\S*service\.id=(\w+),\S*task\.id=(\w+) )?(.*)$/s.exec(payload);
  const [, time, nodeId = "", serviceId = "", task = "", text = ""] = match ?? [];
  const fraction = /\.(\d{9})Z/.exec(time ?? "")?.[1] ?? "";
  const atNs =
    time === undefined ? "0" : `${Math.floor(Date.parse(time.trim()) / 1000)}${fraction}`;
  return {
    origin: { nodeId, serviceId, taskId: task },
    line: {
      kind: "line",
      taskId: taskId("t"),
      stream: stream === 1 ? "stdout" : "stderr",
      atNs,
      line: Buffer.from(text),
    },
  };
}

interface Origin {
  readonly nodeId: string;
  readonly serviceId: string;
  readonly taskId: string;
}

describe("event", () => {
  interface Recorded {
    readonly Type: "service" | "config" | "node";
    readonly Action: "create" | "update" | "remove";
    readonly Actor: { readonly ID: string; readonly Attributes: Record<string, string> };
    readonly time: number;
    readonly timeNano: number;
  }
  const recorded: readonly Recorded[] = fixture("events");
  for (const sent of recorded) {
    it(`writes what dockerd writes: ${sent.Type} ${sent.Action}`, () => {
      const event: ApiEvent = {
        type: sent.Type,
        action: sent.Action,
        id: sent.Actor.ID,
        attributes: sent.Actor.Attributes,
        at: Math.floor(sent.timeNano / 1e6),
      };
      const line = formatEventLine(event);
      const { timeNano: _ours, ...written } = JSON.parse(line);
      const { timeNano: _theirs, ...theirs } = sent;
      expect(written).to.deep.equal(theirs);
      // The value exceeds 2^53, so compare the text: parsing would lose digits.
      expect(line).to.include(`"timeNano":${event.at}000000}`);
    });
  }

  const service = (replicas: number, removed?: boolean) => ({
    spec: serviceSpec("web", { mode: { kind: "replicated", replicas } }),
    updatedAt: 5000,
    ...(removed === true ? { removed } : {}),
  });
  const change = (partial: Partial<RowChange>): RowChange => ({
    index: logIndex(1),
    table: "service",
    id: "s1",
    action: "update",
    ...partial,
  });

  it("reports what changed", () => {
    const event = changeToEvent(change({ before: service(1), after: service(2) }), 9);
    expect(event?.attributes).to.deep.equal({
      name: "web",
      "replicas.new": "2",
      "replicas.old": "1",
    });
    expect(event?.at).to.equal(5000);
  });

  it("reports a removal once: when the user removed it, not when its last task ended", () => {
    const marked = changeToEvent(change({ before: service(1), after: service(1, true) }), 9);
    expect(marked).to.deep.include({ action: "remove", attributes: { name: "web" } });
    expect(changeToEvent(change({ action: "remove", before: service(1, true) }), 9)).to.equal(
      undefined,
    );
  });

  it("has no row event for tasks, slots or the cluster", () => {
    for (const table of ["task", "slot", "cluster"] as const) {
      expect(changeToEvent(change({ table }), 9)).to.equal(undefined);
    }
  });

  it("reports every step of a container, even those that its status skipped", () => {
    const task = (state: string, exitCode?: number) => ({
      ...{ id: "t1", nodeId: "n1", serviceId: "s1", serviceName: "web", slot: 1, ports: [] },
      ...{ createdAt: 1, spec: { process: { image: "host", labels: {} } } },
      status: { state, at: 7000, message: "", ...(exitCode === undefined ? {} : { exitCode }) },
    });
    const row = (before: unknown, after: unknown) =>
      changeToEvents(change({ table: "task", id: "t1", before, after }), 9, NAMES)
        .filter(({ type }) => type === "container")
        .map(({ action, at }) => [action, at]);
    expect(row(undefined, task("assigned"))).to.deep.equal([]);
    expect(row(task("assigned"), task("running"))).to.deep.equal([
      ["create", 7000],
      ["start", 7000],
    ]);
    expect(row(task("running"), task("failed", 3))).to.deep.equal([["die", 7000]]);
    expect(row(task("running"), task("running"))).to.deep.equal([]);
    expect(row(task("failed", 3), undefined)).to.deep.equal([["destroy", 9]]);
  });

  it("filters by kind, action, object and scope", () => {
    const event = changeToEvent(change({ before: service(1), after: service(2) }), 9);
    if (event === undefined) throw new Error("no event");
    const rows: readonly (readonly [string, string, boolean])[] = [
      ["type", "service", true],
      ["type", "node", false],
      ["event", "update", true],
      ["service", "web", true],
      ["service", "s1", true],
      ["node", "web", false],
      ["scope", "swarm", true],
      ["scope", "local", false],
      ["container", "web", false],
    ];
    for (const [key, value, expected] of rows) {
      expect(matchesEventFilters(event, new Map([[key, [value]]])), `${key}=${value}`).to.equal(
        expected,
      );
    }
  });
});
