import { serviceId } from "@skein/common/ids";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import { Balancer } from "../balancer.ts";
import { ENTRY_HISTORY_MS, EntryEvidence } from "./entry-evidence.ts";
import { GIVEN_UP_AFTER_MS, STALLED_AFTER_MS } from "./request-evidence.ts";

const WEB: ServiceRoute = {
  serviceId: serviceId("s1"),
  name: "web",
  ports: [{ publishedPort: 8080, targetPort: 3000 }],
  backends: [],
};

describe("evidence per port and domain", () => {
  let balancer: Balancer;
  let entries: EntryEvidence;
  let now: number;
  let clients: number;
  beforeEach(() => {
    [balancer, entries, now, clients] = [new Balancer(), new EntryEvidence(), 0, 0];
    serve(WEB);
  });

  function serve(...routes: ServiceRoute[]): void {
    balancer.replace(routes, instant(now));
    entries.serve(now, balancer.routes());
  }

  function send({ port = 8080, host = "a", client = `client${clients++}` } = {}) {
    const head = { method: "GET", target: "/", host };
    const route = balancer.find(port, head) ?? expect.fail("no route");
    const request = entries.begin(now, route.key, client, head) ?? expect.fail("no entry");
    entries.sent(now, request);
    return request;
  }
  const respond = (status: number, visit?: Parameters<typeof send>[0]) =>
    entries.responded(now, send(visit), status, false);
  const read = () => entries.read(now)[0];

  it("counts a refusal of a page that has succeeded, once for each client", () => {
    respond(404);
    respond(200);
    for (const status of [401, 403, 404, 429]) respond(status);
    for (let retry = 0; retry < 3; retry += 1) respond(404, { client: "bot" });
    expect(read()).to.include({ answered: 1, failed: 0, denied: 2, missing: 2 });
    expect(read()?.minutes).to.deep.equal({ requests: 1, failures: 0, denied: 2, missing: 2 });
  });

  it("reports a port with the protocol auto only once a task has spoken HTTP", () => {
    entries.failed(now, send());
    expect(entries.read(now)).to.deep.equal([]);

    respond(404);
    expect(read()).to.include({ service: "web", port: 8080, answered: 0, failed: 1 });
  });

  it("ignores early 503s and one client's repeats", () => {
    entries.responded(now, send(), 503, true);
    expect(read()).to.include({ failed: 0 });

    respond(503, { client: "a" });
    entries.failed(now, send({ client: "a" }));
    respond(302);
    expect(read()).to.include({ answered: 1, failed: 1 });
  });

  it("counts a stall until its outcome, and a client that gave up", () => {
    respond(200);
    const [stalled, impatient, fickle] = [send(), send(), send()];
    entries.clientLeft(now, fickle);
    entries.release(fickle);
    entries.clientLeft(GIVEN_UP_AFTER_MS, impatient);
    now = STALLED_AFTER_MS;
    expect(read()).to.include({ failed: 1, stalled: 1 });

    entries.failed(now, stalled);
    entries.failed(now, stalled);
    expect(read()).to.include({ failed: 2, stalled: 0 });
  });

  it("tallies the last minutes and the last seconds", () => {
    for (; now < 2 * ENTRY_HISTORY_MS; now += 1000) respond(200);
    respond(500);
    expect(read()).to.deep.include({
      answered: 600,
      minutes: { requests: 291, failures: 1 },
      seconds: { requests: 11, failures: 1 },
    });

    now += 20_000;
    expect(read()?.seconds).to.deep.equal({ requests: 0, failures: 0 });
    now += ENTRY_HISTORY_MS;
    expect(read()).to.deep.include({ failed: 1, minutes: { requests: 0, failures: 0 } });
  });

  it("has one row for each stated domain, whatever clients send", () => {
    serve({ ...WEB, domain: { hosts: ["a.example", "*.b.example"], targetPort: 3000 } });
    for (const host of ["x.b.example", "Y.b.example:443"]) respond(200, { port: 443, host });
    for (const port of [80, 443]) entries.failed(now, send({ port, host: "a.example" }));

    const rows = entries.read(now).map((it) => [it.port, it.host, it.answered, it.failed]);
    expect(rows).to.deep.equal([
      [443, "a.example", 0, 2],
      [443, "*.b.example", 2, 0],
    ]);
  });

  it("keeps a row while its service has the port", () => {
    respond(200);
    serve({ ...WEB, ports: [{ publishedPort: 8080, targetPort: 4000 }] });
    expect(read()).to.include({ answered: 1 });

    serve();
    serve(WEB);
    expect(read()).to.equal(undefined);
  });

  it("keeps the row of a host-mode port for the next task, but not for good", () => {
    const labels = {
      ...WEB,
      ports: [],
      ingress: { ...DEFAULT_INGRESS, protocol: "http" as const },
    };
    const task = (slot: number): ServiceRoute => ({
      ...WEB,
      serviceId: serviceId(`s1.${slot}`),
      hostMode: true,
    });
    serve(labels, task(1));
    respond(200);
    serve(labels);
    serve(labels, task(2));
    respond(200);
    serve(labels);
    expect(read()).to.include({ answered: 2 });

    now += ENTRY_HISTORY_MS;
    expect(read()).to.equal(undefined);
  });
});
