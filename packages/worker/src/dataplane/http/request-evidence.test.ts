import { expect } from "chai";
import {
  FAILURE_REMEMBERED_MS,
  FAILURES_REMEMBERED_MAX,
  GIVEN_UP_AFTER_MS,
  RequestEvidence,
  type RequestIdentity,
  STALLED_AFTER_MS,
  WARM_UP_MS,
} from "./request-evidence.ts";

describe("request evidence", () => {
  let evidence: RequestEvidence;
  let now: number;
  beforeEach(() => {
    evidence = new RequestEvidence();
    now = 0;
  });

  const REQUEST = { service: "web", task: "new", client: "a", method: "GET", target: "/" };
  function send(change: Partial<RequestIdentity> = {}) {
    const request = evidence.begin(now, { ...REQUEST, ...change });
    evidence.sent(now, request);
    return request;
  }
  const respond = (status: number, change?: Partial<RequestIdentity>) =>
    evidence.responded(now, send(change), status);

  function expectCounts(counts: object): void {
    expect(evidence.read(now).get("new")).to.include({
      answered: 0,
      failed: 0,
      stalled: 0,
      ...counts,
    });
  }

  it("ignores 4xx, and 503 while the task warms up", () => {
    for (const status of [101, 200, 304, 404, 429, 503]) respond(status);
    expectCounts({ answered: 3 });
    now = WARM_UP_MS;
    respond(503);
    expectCounts({ answered: 3, failed: 1 });
  });

  it("counts one client's retries once, on whichever task", () => {
    respond(500, { task: "old" });
    for (const target of ["/", "/?try=2"]) respond(500, { target });
    expectCounts({});
    for (const change of [{ client: "b" }, { method: "PUT" }, { target: "/b" }])
      respond(500, change);
    expectCounts({ failed: 3 });
  });

  it("counts each failure of a request that succeeds elsewhere", () => {
    for (let i = 0; i < 3; i += 1) {
      respond(500);
      respond(200, { task: "old" });
    }
    expectCounts({ failed: 3 });
  });

  it("counts a client that gave up, once, but not one that left early or still sent", () => {
    const [early, late] = [send(), send()];
    evidence.clientLeft(GIVEN_UP_AFTER_MS - 1, early);
    evidence.clientLeft(GIVEN_UP_AFTER_MS, evidence.begin(now, REQUEST));
    expectCounts({});
    evidence.clientLeft(GIVEN_UP_AFTER_MS, late);
    evidence.responded(GIVEN_UP_AFTER_MS, late, 200);
    expectCounts({ failed: 1 });
  });

  it("counts a stalled request until its outcome", () => {
    const [hung, repeat, slow, lost] = [
      send(),
      send(),
      send({ client: "b" }),
      send({ client: "c" }),
    ];
    now = STALLED_AFTER_MS - 1;
    expectCounts({});
    now += 1;
    expectCounts({ stalled: 3 });
    for (const request of [hung, lost]) evidence.release(request);
    for (const request of [hung, repeat]) evidence.failed(now, request);
    evidence.responded(now, slow, 200);
    expectCounts({ answered: 1, failed: 1 });
  });

  it("forgets old failures, and tasks that are gone", () => {
    respond(500);
    for (let i = 0; i < FAILURES_REMEMBERED_MAX; i += 1)
      respond(500, { task: "old", target: `/${i}` });
    respond(500);
    now = FAILURE_REMEMBERED_MS;
    expectCounts({ failed: 2 });
    respond(500);
    expectCounts({ failed: 3 });
    evidence.retain(new Set(["old"]));
    expect([...evidence.read(now).keys()]).to.deep.equal(["old"]);
  });
});
