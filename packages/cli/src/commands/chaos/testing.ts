/** Builds observations for the tests of the verdict. */
import type { TaskExit, Tolerance, Traffic, Trial } from "./outcome.ts";
import type { PageResponse } from "./visit.ts";

export const STRICT: Tolerance = {
  outageMsMax: undefined,
  allowsCrashes: false,
  allowsDuplicates: false,
  allowsDiscardedDatabases: false,
  allowsStaleReads: true,
};
export const CRASH: TaskExit = {
  service: "web",
  isCrash: true,
  error: "exit 1",
  line: "Error: lost",
};

/** A request every 500 ms: `.` succeeds, `x` fails, `s` takes 3 s, and `?` has not ended. */
export function parseTraffic(text: string): Traffic {
  const samples = [...text].map((mark, at) => ({
    startedAt: at * 500,
    ...(mark !== "?" && { endedAt: at * 500 + (mark === "s" ? 3000 : 10) }),
    ...(mark === "x" && { error: "500" }),
  }));
  return { samples, now: text.length * 500, slowMs: 1000 };
}

/**
 * Has a line of writes for each replica, and for the balanced URL under the name "". Besides the
 * marks above, `r` fails and `h` hangs where that is expected. On the cut side, `c` succeeds and
 * `H` hangs.
 */
export function parseReplicaTraffic(lanes: Readonly<Record<string, string>>): Traffic {
  const plain: Readonly<Record<string, string>> = { r: "x", h: "?", H: "?", c: "." };
  const samples = Object.entries(lanes).flatMap(([name, text]) =>
    parseTraffic(text.replace(/./g, (mark) => plain[mark] ?? mark)).samples.map((sample, at) => ({
      ...sample,
      isWrite: true,
      replica: name || undefined,
      mayFail: text.charAt(at) in plain,
      isCutOff: "cH".includes(text.charAt(at)),
    })),
  );
  const traffic = parseTraffic(Object.values(lanes)[0] ?? "");
  return { ...traffic, samples: samples.sort((a, b) => a.startedAt - b.startedAt) };
}

export function buildTrial(traffic: string, more: Partial<Trial> = {}): Trial {
  return {
    fault: { kind: "kill-task", service: "web", target: "web.1", tasks: [] },
    overlaps: [],
    discarded: [],
    tasks: [],
    traffic: parseTraffic(traffic),
    isRecovered: true,
    hasFailedOver: true,
    pending: undefined,
    exits: [],
    ...more,
  };
}

export function buildResponse(status: number, more: Partial<PageResponse> = {}): PageResponse {
  const url = new URL("http://127.0.0.1:8080/shop/");
  return { url, status, headers: {}, html: undefined, location: undefined, ...more };
}
