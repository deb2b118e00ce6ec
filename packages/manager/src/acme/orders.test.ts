import { secretId } from "@skein/common/ids";
import { type AcmeSettings, readAcmeSettings } from "@skein/common/model/acme-settings";
import { getCertificateSecretName } from "@skein/common/model/domain";
import { expect } from "chai";
import type { Command } from "../store/command.ts";
import { COMMAND_VERSION } from "../store/command-version.ts";
import { createCluster, createService, serviceSpec } from "../store/testing.ts";
import { CertificateOrders } from "./orders.ts";
import { explainDomains, findDomainProblems } from "./problems.ts";
import {
  type AcmeResult,
  type AcmeStep,
  type AcmeWrite,
  type HostCheck,
  isAuthorityRequest,
  type OrderRequest,
} from "./protocol.ts";
import * as records from "./records.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const HOST = "shop.example";
const PRIVATE: AcmeSettings = { directory: "https://ca.test/dir", ca: undefined, email: undefined };
const DONE = { kind: "done" } as const;
const WRONG: HostCheck = { verdict: "wrong", reason: "it leads elsewhere" };
const NOT_FOUND = { kind: "failed", reason: "not found", isTemporary: false, status: 404 } as const;
const OUTAGE = { kind: "failed", reason: "cannot reach it", isTemporary: true } as const;

interface Order {
  readonly host: string;
  status: "pending" | "validating" | "ready" | "processing" | "valid" | "invalid";
}

/** A real store, a model of an authority, and a leader that can be replaced after any step. */
class World {
  readonly bench = createCluster();
  readonly orders: Order[] = [];
  readonly steps: AcmeStep[] = [];
  readonly failedAt: number[] = [];
  settings = PRIVATE;
  wall = 1_000_000;
  check: HostCheck = { verdict: "ok" };
  validates = true;
  lifetimeMs = 90 * DAY;
  intercept: (step: AcmeStep) => AcmeResult | undefined = () => undefined;
  /** The leader is replaced after it has performed a step, but before it has the result. */
  isDeposed: (step: number) => boolean = () => false;
  #leader = new CertificateOrders();

  constructor(...hosts: readonly string[]) {
    for (const host of hosts) this.deploy(host);
  }

  apply(command: Command): void {
    expect(this.bench.say(command, { version: COMMAND_VERSION, wall: this.wall })).to.equal(
      "accepted",
    );
  }

  deploy(host: string, labels = {}): void {
    const domain = { hosts: [host], targetPort: 80 };
    this.apply(createService(host, serviceSpec(host, { labels, domain })));
  }

  service(host = HOST) {
    return this.bench.store.view.serviceByName(host) ?? expect.fail("no service");
  }

  run(durationMs: number): void {
    const end = this.wall + durationMs;
    const context = () => ({
      view: this.bench.store.view,
      settings: this.settings,
      wall: this.wall,
    });
    for (let busy = 0; ; busy += 1) {
      if (busy >= 1000) expect.fail("too many steps without a pause");
      const step = this.#leader.next(context());
      if (step.kind === "wait") {
        this.wall = Math.max(this.wall, Math.min(step.until ?? end, end));
        if (this.wall >= end) return;
        busy = 0;
        continue;
      }
      const result = this.intercept(step) ?? this.#perform(step);
      if (this.isDeposed(this.steps.push(step))) this.#leader = new CertificateOrders();
      else this.#leader.finished(context(), step, result);
    }
  }

  /** Replaces the leader. */
  elect(): void {
    this.#leader = new CertificateOrders();
  }

  explain(): string {
    return explainDomains(this.bench.store.view, this.service(), this.wall).join("\n");
  }

  count(kind: AcmeStep["kind"]): number {
    return this.steps.filter((step) => step.kind === kind).length;
  }

  certificate(host = HOST) {
    return records.readCertificateRecord(this.bench.store.view, host);
  }

  problems(host = HOST): readonly string[] {
    return findDomainProblems(this.bench.store.view, this.service(host)).map(
      ({ problem }) => problem,
    );
  }

  secrets(): readonly string[] {
    return this.bench.store.view.secrets.list().map(({ spec }) => spec.name);
  }

  put(name: string, labels: Readonly<Record<string, string>>): void {
    const old = this.bench.store.view.secretByName(name);
    const spec = { name, labels, data: { key: "k", box: new Uint8Array(1) } };
    const base = { secretId: secretId(name), spec };
    if (old === undefined) this.apply({ kind: "create-secret", ...base });
    else this.apply({ kind: "update-secret", ...base, version: old.version, isOther: true });
  }

  #perform(step: AcmeStep): AcmeResult {
    if (step.kind === "check-host") return { kind: "checked", check: this.check };
    if (isAuthorityRequest(step)) return step.kind === "fetch-renewal" ? DONE : this.#answer(step);
    this.#write(step);
    return DONE;
  }

  #write(step: AcmeWrite): void {
    if (step.kind === "create-account") {
      this.put(records.ACCOUNT_SECRET_NAME, records.formatAccountLabels("thumb"));
    } else if (step.kind === "save-order") {
      this.put(records.getOrderSecretName(step.host), records.formatOrderLabels(step.record));
    } else if (step.kind === "save-certificate" || step.kind === "save-renewal") {
      this.put(getCertificateSecretName(step.host), records.formatCertificateLabels(step.record));
    } else this.apply({ kind: "remove-secret", secretId: secretId(step.name) });
  }

  #answer(step: OrderRequest): AcmeResult {
    const { host } = step;
    if (step.kind === "place-order") {
      return { kind: "placed", url: String(this.orders.push({ host, status: "pending" }) - 1) };
    }
    const { url } = step;
    const order = this.orders[Number(url)] ?? expect.fail("no such order");
    if (step.kind === "fetch-order") return this.#describe(order, url);
    if (step.kind === "fetch-authorization") {
      const status = order.status === "validating" ? "processing" : order.status;
      const error = order.status === "invalid" ? { reason: "connection\nrefused" } : undefined;
      const own = order.status === "validating" ? "pending" : order.status;
      return { kind: "authorization", status: own, challenge: { url, status }, error };
    }
    const from = { "accept-challenge": "pending", finalize: "ready", download: "valid" }[step.kind];
    expect(order.status, step.kind).to.equal(from);
    if (step.kind === "download") {
      return { kind: "certificate", chain: "PEM", expiresAt: this.wall + this.lifetimeMs };
    }
    expect(records.readOrderRecord(this.bench.store.view, host)?.url, "A2").to.equal(url);
    const running = this.orders.filter(({ status }) => !/^(pending|valid|invalid)$/.test(status));
    expect(
      running.filter((other) => other !== order),
      "A1",
    ).to.deep.equal([]);
    order.status = step.kind === "finalize" ? "processing" : "validating";
    return DONE;
  }

  /** The authority's work takes until the order has been read once. */
  #describe(order: Order, url: string): AcmeResult {
    const status = order.status === "validating" ? "pending" : order.status;
    if (order.status === "processing") order.status = "valid";
    if (order.status === "validating" && this.steps.at(-1)?.kind === "fetch-authorization") {
      order.status = this.validates ? "ready" : "invalid";
      if (!this.validates) this.failedAt.push(this.wall);
      return this.#describe(order, url);
    }
    const certificate = status === "valid" ? url : undefined;
    const urls = { authorization: url, finalize: url, certificate };
    return { kind: "order", status, ...urls, error: undefined };
  }
}

describe("certificate orders", () => {
  for (const days of [3, 365]) {
    it(`are repeated at once if they failed under a clock ${days} days ahead`, () => {
      const world = new World(HOST);
      world.wall += days * DAY;
      world.validates = false;
      world.run(40_000);
      expect(world.failedAt).to.have.length(1);
      world.wall -= days * DAY;
      world.validates = true;
      world.run(MINUTE);
      expect(world.certificate()).not.to.equal(undefined);
    });
  }

  it("do not wait for an order that hangs since the clock was ahead", () => {
    const world = new World(HOST);
    const isHung = (step: AcmeStep) => step.kind === "fetch-order" && step.host === HOST;
    world.intercept = (step) => (isHung(step) ? NOT_FOUND : undefined);
    world.wall += 365 * DAY;
    world.run(40_000);
    world.wall -= 365 * DAY;
    world.deploy("b.example");
    world.run(MINUTE);
    expect(world.certificate("b.example")).not.to.equal(undefined);
    world.run(30 * MINUTE);
    expect(world.orders.filter(({ host }) => host === HOST).length).to.be.above(1);
  });

  it("do nothing for a cluster without domains, or with its own certificate", () => {
    const world = new World();
    world.deploy(HOST, { "skein.tls": "auto" });
    world.run(DAY);
    expect(world.steps).to.deep.equal([]);
  });

  it("get one certificate for each host, one at a time, with one account", () => {
    const world = new World("a.example", "b.example");
    world.run(MINUTE);
    expect(world.orders.map(({ status }) => status)).to.deep.equal(["valid", "valid"]);
    const names = ["skein.acme.account", "skein.cert.a.example", "skein.cert.b.example"];
    expect(world.secrets()).to.deep.equal(names);
    expect(world.problems("a.example")).to.deep.equal([]);
  });

  it("are continued by a new leader after any step, and validated and issued only once", () => {
    const plain = new World("a.example", "b.example");
    plain.run(MINUTE);
    expect(plain.steps.length).to.be.above(20);
    for (let at = 1; at <= plain.steps.length; at += 1) {
      const world = new World("a.example", "b.example");
      world.isDeposed = (step) => step === at;
      world.run(MINUTE);
      const what = `after step ${at}, ${plain.steps[at - 1]?.kind}`;
      expect(world.secrets(), what).to.deep.equal(plain.secrets());
      const counts = (["create-account", "accept-challenge", "finalize"] as const).map((kind) =>
        world.count(kind),
      );
      expect(counts, what).to.deep.equal([1, 2, 2]);
      // Only an order whose URL was never stored is placed again.
      const isLost = plain.steps[at - 1]?.kind === "place-order";
      expect(world.orders.length, what).to.equal(isLost ? 3 : 2);
    }
  });

  it("go on when the previous leader's late requests have done their steps", () => {
    const world = new World(HOST);
    world.intercept = ({ kind }) => {
      const [order] = world.orders;
      if (order === undefined || (kind !== "accept-challenge" && kind !== "finalize"))
        return undefined;
      order.status = kind === "finalize" ? "valid" : "ready";
      return { kind: "failed", reason: "not ready", isTemporary: false };
    };
    world.run(MINUTE / 4);
    expect(world.orders.length).to.equal(1);
    expect(world.certificate()).to.not.equal(undefined);
  });

  it("fail when the authority keeps refusing a step", () => {
    const world = new World(HOST);
    const refusal = { kind: "failed", reason: "bad request", isTemporary: false } as const;
    world.intercept = ({ kind }) => (kind === "finalize" ? refusal : undefined);
    world.run(MINUTE / 2);
    expect(world.count("finalize")).to.equal(3);
    expect(world.problems()[0]).to.include("the order failed: bad request");
  });

  it("renew after two thirds of the life, and keep the certificate if that fails", () => {
    const world = new World(HOST);
    world.run(60 * DAY - MINUTE);
    expect(world.orders.length).to.equal(1);
    world.run(2 * MINUTE);
    expect(world.orders.length).to.equal(2);
    const renewed = world.certificate();
    world.validates = false;
    world.run(61 * DAY);
    expect(world.certificate()).to.deep.equal(renewed);
    expect(world.problems()).to.deep.equal([
      "certificate for shop.example not renewed: the order failed: connection refused",
    ]);
    const lines = explainDomains(world.bench.store.view, world.service(), world.wall);
    expect(lines.join("\n")).to.match(/valid until .*\n.*not renewed.*\nto fix .*\nthe next order/);
  });

  for (const verdict of ["no-address", "wrong"] as const) {
    it(`are placed although the check says ${verdict}`, () => {
      const world = new World(HOST);
      world.check = { verdict, reason: "it leads elsewhere" };
      world.run(MINUTE / 4);
      expect(world.certificate()).to.not.equal(undefined);
      expect(world.problems()).to.deep.equal([]);
    });

    it(`are not placed while a required check says ${verdict}, and at once when it passes`, () => {
      const world = new World(HOST);
      world.settings = { ...PRIVATE, isCheckRequired: true };
      world.check = { verdict, reason: "it leads elsewhere" };
      world.run(HOUR);
      expect([world.orders.length, world.count("save-order")]).to.deep.equal([0, 1]);
      expect(world.problems()).to.deep.equal([
        "certificate for shop.example not issued: it leads elsewhere",
      ]);
      world.check = { verdict: "ok" };
      world.run(MINUTE / 2);
      expect(world.certificate()).to.not.equal(undefined);
      expect(world.problems()).to.deep.equal([]);
    });
  }

  it("are not held up by another host's failures", () => {
    const world = new World("a.example", HOST);
    world.intercept = (step) =>
      step.kind === "check-host" && step.host !== HOST
        ? { kind: "checked", check: { verdict: "no-address", reason: "none" } }
        : undefined;
    world.run(4000);
    expect(world.orders).to.deep.equal([{ host: HOST, status: "valid" }]);
  });

  it("are placed for a host that the leader cannot reach, and again when it can", () => {
    const world = new World(HOST);
    world.check = { verdict: "unreachable", reason: "192.0.2.1" };
    world.validates = false;
    world.run(2 * HOUR);
    expect(world.orders.length).to.equal(4);
    expect(world.problems()[0]).to.include("cannot reach it on port 80");
    world.check = { verdict: "ok" };
    world.validates = true;
    world.run(MINUTE);
    expect(world.certificate()).to.not.equal(undefined);
  });

  for (const every of [0, 7, 11, 23]) {
    it(`fail at most four times an hour, with a new leader every ${every} steps`, () => {
      const world = new World(HOST);
      world.validates = false;
      world.isDeposed = (step) => step % every === 0;
      world.intercept = (step) => {
        const verdict = world.failedAt.length % 2 === 0 ? "unreachable" : "ok";
        if (step.kind === "check-host") world.check = { verdict, reason: "" } as HostCheck;
        return undefined;
      };
      world.run(8 * HOUR);
      const { failedAt } = world;
      expect(failedAt.length).to.be.above(2);
      for (const at of failedAt) {
        expect(failedAt.filter((t) => t >= at && t <= at + HOUR).length).to.be.at.most(4);
      }
    });
  }

  it("wait as long as a rate limit says", () => {
    const world = new World(HOST);
    const limit = { reason: "too many", isTemporary: false, retryAfterMs: DAY };
    world.intercept = ({ kind }) =>
      kind === "place-order" ? { kind: "failed", ...limit } : undefined;
    world.run(DAY - MINUTE);
    expect(world.count("place-order")).to.equal(1);
    world.intercept = () => undefined;
    world.run(2 * MINUTE);
    expect(world.certificate()).to.not.equal(undefined);
  });

  it("continue after an outage of the authority, which is reported meanwhile", () => {
    const world = new World(HOST);
    world.intercept = ({ kind }) => (kind === "finalize" ? OUTAGE : undefined);
    world.run(MINUTE);
    expect(world.problems()).to.deep.equal([`certificate for ${HOST} not issued: cannot reach it`]);
    expect(world.count("finalize")).to.be.below(8);
    world.intercept = () => undefined;
    world.run(2 * MINUTE);
    expect(world.orders).to.deep.equal([{ host: HOST, status: "valid" }]);
  });

  it("give up on an order that the authority never finishes", () => {
    const world = new World(HOST);
    world.intercept = ({ kind }) => (kind === "accept-challenge" ? DONE : undefined);
    world.run(11 * MINUTE);
    expect(world.problems()[0]).to.include("the authority did not finish");
  });

  it("get a new certificate from a new authority", () => {
    const world = new World(HOST);
    world.run(MINUTE);
    world.settings = { ...PRIVATE, directory: "https://other.test/dir" };
    world.run(MINUTE);
    expect(world.certificate()?.directory).to.equal("https://other.test/dir");
  });

  it("keep the certificate of a removed service until it expires", () => {
    const world = new World(HOST);
    world.run(MINUTE);
    world.apply({ kind: "remove-service", serviceId: world.service().id });
    world.run(89 * DAY);
    expect(world.certificate()).to.not.equal(undefined);
    world.run(2 * DAY);
    expect([world.secrets(), world.orders.length]).to.deep.equal([["skein.acme.account"], 1]);
  });

  it("leave a user's secret alone", () => {
    const world = new World(HOST);
    world.put(getCertificateSecretName(HOST), {});
    world.run(DAY);
    expect(world.steps).to.deep.equal([]);
    expect(world.problems()[0]).to.include("your secret skein.cert.shop.example");
  });

  it("never reach Let's Encrypt from a local cluster, or for a reserved name", () => {
    const reserved = ["a.example", "a.test", "a.localhost", "example.com", "www.example.org"];
    const staging = readAcmeSettings({ "skein.acme.directory": "staging" }, true);
    for (const [settings, hosts, reason] of [
      [readAcmeSettings({}, true), ["shop.tld"], "a local cluster"],
      [readAcmeSettings({}, false), reserved, "reserved names"],
      [staging, reserved, "reserved names"],
    ] as const) {
      const world = new World(...hosts);
      world.settings = settings;
      world.run(DAY);
      expect(world.steps.map(({ kind }) => kind)).to.deep.equal(hosts.map(() => "save-order"));
      for (const host of hosts) expect(world.problems(host)[0]).to.include(reason);
    }
  });
});

describe("a challenge", () => {
  it("is started once although it stays pending, also by a new leader", () => {
    const world = new World(HOST);
    world.intercept = ({ kind }) => (kind === "accept-challenge" ? DONE : undefined);
    world.run(MINUTE);
    world.elect();
    world.run(MINUTE);
    expect([world.count("accept-challenge"), world.problems()]).to.deep.equal([1, []]);
  });

  it("reports its own error, even if the order has one and a replica is behind", () => {
    const world = new World(HOST);
    const urls = { authorization: "0", finalize: "0", certificate: undefined };
    const error = { reason: "CAA forbids it", type: "caa" };
    world.intercept = ({ kind }) => {
      if (kind === "fetch-order") {
        return { kind: "order", status: "invalid", ...urls, error: { reason: "it failed" } };
      }
      if (kind !== "fetch-authorization") return undefined;
      if (world.count(kind) === 0) return NOT_FOUND;
      const state = world.count(kind) === 1 ? { status: "pending" } : { status: "invalid", error };
      return { kind: "authorization", challenge: undefined, error: undefined, ...state };
    };
    world.run(MINUTE / 2);
    expect(world.explain()).to.match(/the order failed: CAA forbids it\nto fix it: .*CAA records/);
  });
});

describe("an issued certificate", () => {
  const expectOnlyOrder = (world: World) => {
    expect(world.orders).to.deep.equal([{ host: HOST, status: "valid" }]);
    expect(world.certificate()?.order).to.equal("0");
  };

  for (const failure of [NOT_FOUND, OUTAGE]) {
    for (const failing of ["fetch-order", "download", "save-certificate"]) {
      it(`is kept through a day of "${failure.reason}" at ${failing}, with new leaders`, () => {
        const world = new World(HOST);
        world.intercept = ({ kind }) =>
          kind === failing && world.count("finalize") > 0 ? failure : undefined;
        world.isDeposed = (step) => step % 50 === 0;
        world.run(20 * MINUTE);
        world.wall += DAY;
        world.run(20 * MINUTE);
        expect(world.certificate()).to.equal(undefined);
        if (failing !== "save-certificate") expect(world.problems()[0]).to.include(failure.reason);
        world.intercept = () => undefined;
        world.run(21 * MINUTE);
        expectOnlyOrder(world);
      });
    }
  }

  it("is stored after a failed write, without the authority", () => {
    const world = new World(HOST);
    world.intercept = ({ kind }) =>
      world.count("download") > 0 && world.count(kind) < 3 && kind === "save-certificate"
        ? OUTAGE
        : undefined;
    world.run(MINUTE);
    expectOnlyOrder(world);
    expect(world.count("download")).to.equal(1);
  });

  const changes: Readonly<Record<string, (world: World) => void>> = {
    "two days without a leader": (world) => {
      world.wall += 2 * DAY;
      world.elect();
    },
    "new settings for the same authority": (world) => {
      world.settings = { ...PRIVATE, email: "ops@shop.example" };
    },
    "the removal of its service": (world) =>
      world.apply({ kind: "remove-service", serviceId: world.service().id }),
  };
  for (const [what, change] of Object.entries(changes)) {
    it(`is downloaded after ${what}`, () => {
      const world = new World(HOST);
      world.intercept = ({ kind }) => (kind === "download" ? NOT_FOUND : undefined);
      world.run(MINUTE);
      change(world);
      world.run(1000);
      world.intercept = () => undefined;
      world.run(11 * MINUTE);
      expectOnlyOrder(world);
    });
  }

  it("holds up other hosts for ten minutes at most, and is given up after 36 hours", () => {
    const world = new World("a.example", HOST);
    world.intercept = (step) =>
      step.kind === "download" && step.url === "0" ? NOT_FOUND : undefined;
    world.run(11 * MINUTE);
    expect(world.certificate()).to.not.equal(undefined);
    world.run(35 * HOUR);
    expect(world.orders.length).to.equal(2);
    world.run(2 * HOUR);
    expect(world.certificate("a.example")?.order).to.equal("2");
  });

  it("is requested again when a rate limit allows it", () => {
    const world = new World(HOST);
    const limit = { ...NOT_FOUND, status: 429, type: "rateLimited", retryAfterMs: 2 * HOUR };
    world.intercept = ({ kind }) => (kind === "download" ? limit : undefined);
    world.run(2 * HOUR);
    expect(world.count("download")).to.equal(1);
    expect(world.explain()).to.include("to fix it: wait");
    world.intercept = () => undefined;
    world.run(MINUTE);
    expectOnlyOrder(world);
  });
});

describe("orders after a failed self-check", () => {
  function createFailing(...hosts: readonly string[]): World {
    const world = new World(...hosts);
    world.check = WRONG;
    world.validates = false;
    return world;
  }

  /** The lowest level of a token bucket from which each of the times takes one. */
  function findLowestLevel(times: readonly number[], size: number, refillMs: number): number {
    let level = size;
    const levels = times.map((at, index) => {
      level = Math.min(size, level + (at - (times[index - 1] ?? at)) / refillMs) - 1;
      return level;
    });
    return Math.min(...levels);
  }

  it("are slow, give both reasons, and are placed at once on request", () => {
    const world = createFailing(HOST);
    world.run(2 * HOUR);
    const minutes = world.failedAt.map((at) => Math.floor((at - 1_000_000) / MINUTE));
    expect(minutes).to.deep.equal([0, 10, 70]);
    expect(world.explain()).to.include("it leads elsewhere; the order failed: connection refused");
    expect(world.explain()).to.include(`to order now: skein secret rm skein.acme.order.${HOST}`);
    world.validates = true;
    world.apply({ kind: "remove-secret", secretId: secretId(`skein.acme.order.${HOST}`) });
    world.run(5000);
    expect(world.certificate()).to.not.equal(undefined);
  });

  const checks: Readonly<Record<string, (failures: number) => HostCheck>> = {
    "always fails": () => WRONG,
    "always passes": () => ({ verdict: "ok" }),
    "passes every other time": (failures) =>
      failures % 2 === 0 ? { verdict: "unreachable", reason: "" } : { verdict: "ok" },
  };
  for (const [what, check] of Object.entries(checks)) {
    for (const days of [1, 6, 90]) {
      it(`keep Let's Encrypt's limits if the check ${what}, with a ${days}-day certificate`, () => {
        const world = new World(HOST);
        world.lifetimeMs = days * DAY;
        world.run(MINUTE);
        world.validates = false;
        world.isDeposed = (step) => step % 101 === 0;
        world.intercept = ({ kind }) => {
          world.check = check(world.failedAt.length);
          // Only the last of the many checks in a pause is simulated.
          const { retryAt = 0 } = records.readOrderRecord(world.bench.store.view, HOST) ?? {};
          const isLong = retryAt > world.wall + MINUTE && world.check.verdict !== "ok";
          const hasJustFailed = world.steps.at(-1)?.kind === "save-order";
          if (kind === "check-host" && isLong && !hasJustFailed) world.wall = retryAt;
          return undefined;
        };
        world.run((days + 10) * DAY);
        const { failedAt } = world;
        expect(findLowestLevel(failedAt, 5, 12 * MINUTE)).to.be.at.least(1);
        expect(findLowestLevel(failedAt, 1152, DAY)).to.be.above(1050);
        // From here on, the second bucket refills as fast as it is used, so it never runs out.
        const start = world.wall;
        world.run(10 * DAY);
        expect(failedAt.filter((at) => at > start).length).to.be.within(8, 11);
      });
    }
  }

  it("leave most of the account's 300 orders in three hours to other hosts", () => {
    const world = createFailing(...Array.from({ length: 32 }, (_, at) => `h${at}.example`));
    world.run(MINUTE);
    expect(world.orders.length).to.equal(32);
    world.wall += 3 * HOUR;
    world.run(MINUTE);
    expect(world.orders.length).to.equal(62);
  });
});

describe("renewal", () => {
  function suggest(world: World, start: number, end: number, retryAfterMs = 6 * HOUR): void {
    world.intercept = ({ kind }) => {
      if (kind !== "fetch-renewal") return undefined;
      const fraction = world.count(kind) === 0 ? 0.25 : 0.75;
      return { kind: "window", start, end, explanation: "", fraction, retryAfterMs };
    };
  }

  it("is chosen once in the window, and no poll or new leader stores it again", () => {
    const world = new World(HOST);
    const start = world.wall + 40 * DAY;
    suggest(world, start, start + 4 * DAY);
    world.run(10 * DAY);
    expect(world.count("fetch-renewal")).to.equal(40);
    world.elect();
    world.run(31 * DAY - MINUTE);
    expect([world.count("save-renewal"), world.orders.length]).to.deep.equal([1, 1]);
    expect(world.explain()).to.include("1970-02-11T00:16:40");
    expect(world.explain()).to.include("based on the authority's renewal window");
    world.run(2 * MINUTE);
    const placed = world.steps.flatMap((step) => ("isReplacement" in step ? step : []));
    expect(placed.map(({ isReplacement }) => isReplacement)).to.deep.equal([false, true]);
  });

  it("follows a window in the past at once, but then at most once an hour", () => {
    const world = new World(HOST);
    world.run(DAY - MINUTE);
    suggest(world, 0, 1);
    world.run(2 * MINUTE);
    expect(world.orders.length).to.equal(2);
    world.run(3 * HOUR);
    expect(world.orders.length).to.equal(5);
  });

  it("leaves a fifth of the lifetime, whatever the window", () => {
    const world = new World(HOST);
    suggest(world, 500 * DAY, 501 * DAY);
    world.run(72 * DAY + MINUTE);
    expect([world.orders.length, world.count("save-renewal")]).to.deep.equal([2, 2]);
  });

  for (const [retryAfterMs, days, polls] of [
    [0, 90, 2880],
    [30 * DAY, 90, 2],
    [30 * DAY, 6, 4],
  ] as const) {
    it(`asks ${polls} times in two days of ${days}, if Retry-After is ${retryAfterMs} ms`, () => {
      const world = new World(HOST);
      world.lifetimeMs = days * DAY;
      suggest(world, 4 * DAY, 4.1 * DAY, retryAfterMs);
      world.run(2 * DAY);
      expect(world.count("fetch-renewal")).to.equal(polls);
    });
  }

  it("retries a failed request soon, then every six hours, and reports nothing", () => {
    const world = new World(HOST);
    world.intercept = ({ kind }) => (kind === "fetch-renewal" ? OUTAGE : undefined);
    world.run(7 * HOUR);
    expect([world.count("fetch-renewal"), world.problems()]).to.deep.equal([5, []]);
  });

  it("is due at half of six days, and is then tried often enough", () => {
    const world = new World(HOST);
    world.lifetimeMs = 6 * DAY;
    world.run(3 * DAY - MINUTE);
    expect(world.explain()).to.include("when half of its lifetime is left");
    expect(world.orders.length).to.equal(1);
    world.validates = false;
    world.run(3 * DAY);
    expect(world.failedAt.length).to.be.within(45, 55);
  });

  it("pauses if the authority returns the previous order", () => {
    const world = new World(HOST);
    world.run(MINUTE);
    world.intercept = ({ kind }) =>
      kind === "place-order" ? { kind: "placed", url: "0" } : undefined;
    world.run(60 * DAY + 5 * MINUTE);
    expect(world.count("place-order")).to.equal(3);
  });
});

describe("the records of 0.2.0", () => {
  const OLD_FIELDS =
    /\.(managed|settings|url|unchecked|failures|error|remedy|(placed|retry|renew|expires)-at)$/;

  /** Writes a secret again as 0.2.0 would. */
  function downgrade(world: World, name: string, extra = {}): void {
    const { labels = {} } = world.bench.store.view.secretByName(name)?.spec ?? {};
    const kept = Object.entries(labels).filter(([label]) => OLD_FIELDS.test(label));
    world.put(name, { ...Object.fromEntries(kept), ...extra });
  }

  it("have an order that is continued", () => {
    const world = new World(HOST);
    world.intercept = ({ kind }) => (kind === "download" ? NOT_FOUND : undefined);
    world.run(MINUTE);
    downgrade(world, records.getOrderSecretName(HOST));
    world.wall += DAY;
    world.elect();
    world.run(HOUR);
    world.intercept = () => undefined;
    world.run(11 * MINUTE);
    expect([world.orders.length, world.certificate()?.order]).to.deep.equal([1, "0"]);
  });

  it("have an order that ends when no authority is set", () => {
    const world = new World(HOST);
    world.run(1);
    downgrade(world, records.getOrderSecretName(HOST));
    world.settings = readAcmeSettings({}, true);
    world.run(MINUTE);
    expect(world.problems()[0]).to.include("no default certificate authority");
  });

  it("have a certificate that keeps its times", () => {
    const world = new World(HOST);
    world.run(MINUTE);
    const before = world.certificate();
    downgrade(world, getCertificateSecretName(HOST), { "skein.acme.directory": PRIVATE.directory });
    world.elect();
    world.run(59 * DAY);
    expect(world.certificate()).to.deep.equal({ ...before, order: "" });
  });
});
