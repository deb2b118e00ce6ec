/** Builds runs for the tests of the stored reports. */
import fc from "fast-check";
import type { ChaosTask, PlannedFault } from "../plan.ts";
import type { Timeline } from "./lanes.ts";
import type { FaultSpan, WatchedSample } from "./progress.ts";
import type { RecordedRow, RunRecord } from "./record.ts";

const ROUND_MS = 24_000;

export const HOSTILE_TEXT = fc.string({
  unit: fc.oneof(
    fc.constantFrom("<b>", "</pre>", "</title>", '" x="', "'", "&", "<!--", "]]>", "\n", "\uffff"),
    fc.constantFrom("\0", "\u001b", "\ud800", "\udc00"),
    fc.string({ unit: "binary", maxLength: 1 }),
  ),
});

export function buildRecord(more: Partial<RunRecord> = {}): RunRecord {
  const texts = { name: "web", headline: "1 passed", ending: ["1 passed"] };
  return { ...texts, verdict: "passed", startedAt: 0, durationMs: 1500, rows: [], ...more };
}

export function buildTimeline(more: Partial<Timeline> = {}): Timeline {
  const none = { samples: [], spans: [], lost: new Set<string>(), staleReads: [] };
  return { ...none, origin: 0, slowMs: 1000, ...more };
}

/** Every round cuts off the next replica. Each third one loses what that has acknowledged. */
export function buildLongRun(replicas: number, rounds: number): readonly [RunRecord, Timeline] {
  const spans = Array.from({ length: rounds }, (_, at): FaultSpan => {
    const name = `kv.${(at % replicas) + 1}`;
    const task: ChaosTask = { id: name, name, service: "kv", node: "worker-1" };
    const fault: PlannedFault = {
      kind: "cut-node",
      service: "kv",
      target: task.node,
      tasks: [task],
    };
    return { fault, startedAt: at * ROUND_MS + 3000, endedAt: at * ROUND_MS + 15_000 };
  });

  const samples: WatchedSample[] = [];
  const lost = new Set<string>();
  for (let count = 0; count * 50 < rounds * ROUND_MS; count += 1) {
    const [startedAt, id, replica] = [count * 50, `id-${count}`, `kv.${(count % replicas) + 1}`];
    const round = Math.floor(startedAt / ROUND_MS);
    const sinceMs = (startedAt % ROUND_MS) - 3000;
    const isInFault = sinceMs >= 0 && sinceMs < 12_000;
    const isCutOff = isInFault && spans[round]?.fault.tasks[0]?.name === replica;
    const isLost = isCutOff && round % 3 === 1;
    const isElecting = isInFault && sinceMs < 1500;
    const fails = isCutOff ? !isLost : isElecting && round % 2 === 0;
    const tookMs = isElecting && !fails ? 2500 : 3 + ((count * 7919) % 41);
    if (isLost) lost.add(id);
    const error = fails ? "the write exited with 1" : undefined;
    samples.push({
      startedAt,
      endedAt: startedAt + tookMs,
      id,
      replica,
      isExpected: isCutOff && fails,
      error,
    });
  }

  const rows = spans.map(
    (_, at): RecordedRow => ({
      verdict: at % 3 === 1 ? "failed" : "passed",
      cells: [
        "cut-node:kv",
        "worker-1",
        "0/480",
        "none",
        at % 3 === 1 ? "lost writes" : "recovered",
      ],
      details: at % 3 === 1 ? ["Repeat: skein chaos kv --only cut-node:kv"] : [],
      period: { from: at * ROUND_MS, to: (at + 1) * ROUND_MS - 1 },
    }),
  );
  const record = buildRecord({
    name: "kv",
    verdict: "failed",
    durationMs: rounds * ROUND_MS,
    rows,
  });
  return [record, buildTimeline({ samples, spans, lost })];
}
