/** The kinds of bad release. The simulator and the test with containers run the same table. */

/** What is wrong with one program of a release. Times count from its start. */
export interface ProgramFault {
  readonly listensAfterMs?: number;
  readonly crashesAfterMs?: number;
  /** It answers with 503 for this long after it begins to listen. Only the simulator has this. */
  readonly warmsUpMs?: number;
  /** It answers with 500 from this long after it began to listen. Only the simulator has this. */
  readonly failsAfterMs?: number;
  /** It answers every request with this status. Only the simulator has this. */
  readonly refusesWith?: 401 | 403 | 404;
  /** It crashes because its heap is full. */
  readonly leaks?: true;
  readonly hasWrongPort?: true;
  readonly failsHealthCheck?: true;
  /** What a visitor's request causes. Health checks are answered anyway. */
  readonly onRequest?: "error" | "hang" | "crash";
  /** The part of the requests that this happens to. The default is all. */
  readonly percent?: number;
}

export type Release = Partial<Record<"web" | "worker" | "migrate", ProgramFault>>;

export const BAD_RELEASES: Readonly<Record<string, Release>> = {
  "answers everything with 500": { web: { onRequest: "error", failsHealthCheck: true } },
  "answers all but its health check with 500": { web: { onRequest: "error" } },
  "answers 30 % with 500": { web: { onRequest: "error", percent: 30 } },
  "never answers": { web: { onRequest: "hang" } },
  "crashes on its first request": { web: { onRequest: "crash" } },
  "crashes after 3 s": { web: { crashesAfterMs: 3000 } },
  "crashes after 15 s": { web: { crashesAfterMs: 15_000 } },
  "runs out of memory": { web: { crashesAfterMs: 8000, leaks: true } },
  "lacks a variable": { web: { listensAfterMs: 1000, crashesAfterMs: 50 } },
  "lacks a variable that it reads after 8 s": {
    web: { listensAfterMs: 9000, crashesAfterMs: 8000 },
  },
  "boots slowly and then crashes": { web: { listensAfterMs: 7000, crashesAfterMs: 10_000 } },
  "listens on the wrong port": { web: { hasWrongPort: true } },
  "has a worker that dies at once": { worker: { crashesAfterMs: 50 } },
  "has a worker that dies after 8 s": { worker: { crashesAfterMs: 8000 } },
  "has a migration that fails": { migrate: { crashesAfterMs: 50 } },
};

/** A release that fails only some requests needs more of them to rule out chance. */
export function getLoad({ web }: Release): { readonly pauseMs: number; readonly lostMax: number } {
  return web?.percent === undefined ? { pauseMs: 250, lostMax: 10 } : { pauseMs: 50, lostMax: 20 };
}

/** A Node.js program with the faults that `$RELEASE` or `release.json` lists for its argument. */
export const FAULTY_APP = `
const role = process.argv[2];
const release = process.env.RELEASE ?? require("fs").readFileSync("release.json");
const { version, [role]: fault = {} } = JSON.parse(release);
const kept = [];
function crash() {
  while (fault.leaks && kept.length < 50) kept.push(Array(1e6).fill(1));
  throw new Error("the cart is broken");
}
process.on("SIGTERM", () => process.exit());
if (fault.crashesAfterMs) setTimeout(crash, fault.crashesAfterMs);
if (role === "worker") setInterval(() => {}, 60000);

let turn = 0;
const server = require("http").createServer((request, response) => {
  const isHit = request.url === "/" ? fault.failsHealthCheck
    : (turn++ * 37) % 100 < (fault.percent ?? 100);
  const effect = isHit && fault.onRequest;
  if (effect === "crash") crash();
  if (effect !== "hang") response.writeHead(effect ? 500 : 200).end(String(version));
});
const listen = () => server.listen(fault.hasWrongPort ? 3001 : 3000, process.env.HOST);
if (role === "web") setTimeout(listen, fault.listensAfterMs);
`;
