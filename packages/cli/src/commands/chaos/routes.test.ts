import { fail, ok } from "@skein/common/result";
import { expect } from "chai";
import { mergeWriteChecks } from "./comparison.ts";
import { findEntry, usesPrintedUrl } from "./find-routes.ts";
import type { Trial } from "./outcome.ts";
import { listUnreached, type Reach } from "./reach.ts";
import {
  type Entry,
  findSilentReplica,
  findWriteError,
  isEveryRouteTried,
  planWrites,
  type Route,
} from "./routes.ts";
import { buildTrial, parseReplicaTraffic } from "./testing.ts";

function observe(lanes: Record<string, string>) {
  const routes = Object.keys(lanes).map((name) => ({ replica: name || undefined, address: name }));
  return [parseReplicaTraffic(lanes).samples, routes] as const;
}

describe("the writes without a fault", () => {
  it("work if some replica takes all of its own", () => {
    expect(findWriteError(...observe({ "": ".x", a: "..", b: "xx" }))).to.equal(undefined);
    expect(findWriteError(...observe({ a: "?", b: "x" }))).to.equal(undefined);
    expect(findWriteError(...observe({ a: "..", b: ".x" }))).to.equal("500");
    expect(findWriteError(...observe({ a: "x", b: "x" }))).to.equal("500");
    expect(findWriteError(...observe({ "": "..x" }))).to.equal("500");
    expect(findWriteError([], [])).to.equal(undefined);
  });

  it("go on until the balanced URL could have met a standby", () => {
    expect(isEveryRouteTried(...observe({ "": ".....", a: "..", b: ".." }))).to.equal(true);
    expect(isEveryRouteTried(...observe({ "": ".....", a: "..", b: "x" }))).to.equal(false);
    expect(isEveryRouteTried(...observe({ "": "x", a: "..", b: "x" }))).to.equal(true);
    expect(isEveryRouteTried(...observe({ a: "..", b: "??" }))).to.equal(false);
  });

  it("keep a standby, and drop a balanced URL that fails", () => {
    const { plan, balancedError } = planWrites(...observe({ "": ".x", a: "..", b: "xx" }));
    expect(plan.routes.map(({ replica }) => replica)).to.eql(["a", "b"]);
    expect([plan.hasStandbys, balancedError]).to.eql([true, "500"]);
    expect(planWrites(...observe({ "": "..", a: ".." })).plan.routes).to.have.length(2);
  });
});

describe("the recovery of replicas", () => {
  const findSilent = (lanes: Record<string, string>, hasStandbys = false) => {
    const [samples, routes] = observe(lanes);
    return findSilentReplica(samples, { routes, hasStandbys });
  };

  it("needs a write through each, if each took writes before", () => {
    expect(findSilent({ a: "rr.", b: "..." })).to.equal(undefined);
    expect(findSilent({ a: "..r", b: "..." })).to.equal("a takes no writes: 500");
    expect(findSilent({ a: ".ch", b: "..." })).to.equal("a takes no writes");
    expect(findSilent({ a: "..r", b: "..." }, true)).to.equal(undefined);
  });
});

describe("the port that a command uses", () => {
  const entries = ["db", "web"].map((service): Entry => {
    const replicas = [1, 2].map((n) => ({
      replica: `${service}.${n}`,
      address: `${service}.${n}`,
    }));
    return { service, balanced: { replica: undefined, address: service }, replicas };
  });
  const useAddress = (works: string) => async (route: Route) => ({
    output: route.address === works ? ok("") : fail(`failed at ${route.address}`),
    isOnRoute: route.address === route.replica,
  });
  const useUrl = (service: string) => async (route: Route) => ({
    output: ok(""),
    isOnRoute: route.replica?.startsWith(service) === true,
  });

  it("is the first on one of whose replicas it works", async () => {
    expect(await findEntry(entries, useAddress("db.2"))).to.eql(ok(entries[0]));
    expect(await findEntry(entries, useAddress("web.2"))).to.eql(ok(entries[1]));
    expect(await findEntry(entries, useUrl("web"))).to.eql(ok(entries[1]));
    expect(await findEntry(entries, useUrl("other"))).to.eql(ok(undefined));
    expect(await findEntry([], useUrl("other"))).to.eql(ok(undefined));
    expect(await findEntry(entries, useAddress("none"))).to.eql(fail("failed at db.1"));
  });

  it("is found although another client makes a run uncertain", async () => {
    const uncertain = { output: ok(""), isOnRoute: false, isUncertain: true };
    expect(await findEntry(entries, async () => uncertain)).to.eql(ok(entries[0]));
    for (const entry of entries) {
      const runs = [uncertain];
      const attempt = async (route: Route) => runs.pop() ?? useUrl(entry.service)(route);
      expect(await usesPrintedUrl(entry, attempt)).to.equal(true);
    }
  });

  it("is the printed one if the command ignores its address", async () => {
    for (const entry of entries) {
      expect(await usesPrintedUrl(entry, useUrl(entry.service))).to.equal(true);
      expect(await usesPrintedUrl(entry, useAddress(`${entry.service}.2`))).to.equal(false);
    }
  });
});

describe("what the writes and the lists did not reach", () => {
  const tasks = ["a", "b"].map((name) => ({ id: name, name, service: "db", node: `w-${name}` }));
  const fault = {
    kind: "cut-node",
    service: "db",
    target: "w-a",
    tasks: tasks.slice(0, 1),
  } as const;
  const all = { writeService: "db", listService: "db", published: ["db"], listed: ["a", "b"] };
  const list = (
    lanes: Record<string, string>,
    reach: Partial<Reach>,
    more: Partial<Trial> = {},
  ) => {
    const trial = buildTrial("", { fault, tasks, traffic: parseReplicaTraffic(lanes), ...more });
    return listUnreached("db", { ...all, remedy: "", ...reach }, [trial]).map(({ cause }) => cause);
  };

  it("is nothing if every replica had both, also if the cut side hung", () => {
    expect(list({ a: ".H", b: ".." }, {})).to.eql([]);
  });

  it("names a replica", () => {
    const writes = { ...mergeWriteChecks([]), unchecked: ["b"] };
    expect(list({ a: ".c", b: "rr" }, {}, { writes })).to.eql([
      "b acknowledged no write",
      "the data of b was not checked after every fault",
    ]);
    expect(list({ a: ".c" }, {})).to.eql(["no write is known to have reached b"]);
  });

  it("names all that the balanced URL cannot show", () => {
    expect(list({ "": ".." }, { writeService: undefined, listService: undefined })).to.eql([
      "the writes may not reach every replica",
      "its replicas were not listed one by one",
      "no write went to the side that was cut off (w-a)",
    ]);
  });
});
