/** The leader's ACME code with a real store, against a stand-in for Boulder, in simulated time. */
import { generateKeyPairSync, randomUUID, X509Certificate } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Clock } from "@skein/common/io/clock";
import { getSecretAssociatedData } from "@skein/common/model/secret";
import { ok } from "@skein/common/result";
import { generateStoreKey } from "@skein/common/system/crypto/store-key";
import { explainDomains } from "@skein/manager/acme/problems";
import { CertificateIssuer, type IssuerBackend } from "@skein/manager/acme/shell/issuer";
import type { Command } from "@skein/manager/store/command";
import { COMMAND_VERSION } from "@skein/manager/store/command-version";
import { createCluster, createService, serviceSpec } from "@skein/manager/store/testing";
import { Keyring } from "@skein/manager/trust/keyring";
import { expect } from "chai";
import { BoulderStandIn, toProblem } from "../support/boulder-stand-in.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const HOST = "shop.example";

class Leader {
  wall = Date.now();
  readonly authority = new BoulderStandIn(() => this.wall);
  readonly commands: Command[] = [];
  readonly #bench = createCluster();
  readonly #storeKey = generateStoreKey();
  readonly #keyring = new Keyring(
    () => [this.#storeKey],
    () => undefined,
  );
  #timer: { readonly at: number; readonly callback: () => void } | undefined;

  async start(): Promise<void> {
    await this.authority.start();
    const { directory, ca } = this.authority;
    const labels = {
      "skein.acme.directory": directory,
      "skein.acme.ca": ca,
      "skein.acme.email": "ops@shop.example",
    };
    const sealed = { key: "k", box: new Uint8Array(1) };
    const secrets = { rootKey: sealed, workerSecret: sealed, managerSecret: sealed };
    const trust = {
      rootPem: "",
      ...secrets,
      certificateLifeMs: 1,
      longestLifeMs: 1,
      forceRotate: 0,
    };
    const specIndex = this.#bench.store.view.cluster?.specIndex ?? 0;
    this.#apply({ kind: "set-trust", specIndex, labels, taskHistoryLimit: 5, trust });
    const domain = { hosts: [HOST], targetPort: 80 };
    this.#apply(createService("shop", serviceSpec("shop", { domain })));
    this.elect();
  }

  #apply(command: Command): void {
    expect(this.#bench.say(command, { version: COMMAND_VERSION })).to.equal("accepted");
    this.commands.push(command);
  }

  /** Starts a leader that knows only what is in the store. */
  elect(): void {
    const backend = {
      view: this.#bench.store.view,
      config: { local: true },
      log: { write() {} },
      isLeader: () => true,
      wall: () => this.wall,
      newId: () => randomUUID(),
      watch() {},
      propose: async (command: Command) => ok(this.#apply(command)),
    };
    const after: Clock["after"] = (delayMs, callback) => {
      this.#timer = { at: this.wall + delayMs, callback };
      return { cancel() {} };
    };
    const check = async () => ({ verdict: "ok" }) as const;
    const clock = { after } as Clock;
    new CertificateIssuer(
      backend as unknown as IssuerBackend,
      this.#keyring,
      clock,
      check,
    ).changed();
  }

  /** Time passes only while the issuer sleeps. */
  async run(durationMs: number): Promise<void> {
    const end = this.wall + durationMs;
    for (;;) {
      while (this.#timer === undefined) await sleep(1);
      const { at, callback } = this.#timer;
      this.wall = Math.max(this.wall, Math.min(at, end));
      if (at > end) return;
      this.#timer = undefined;
      callback();
    }
  }

  explain(): string {
    const { view } = this.#bench.store;
    const service = view.serviceByName("shop") ?? expect.fail("no service");
    return explainDomains(view, service, this.wall).join("\n");
  }

  /** The stored value, or "". */
  readCertificate(): string {
    const secret = this.#bench.store.view.secretByName(`skein.cert.${HOST}`);
    if (secret === undefined) return "";
    const opened = this.#keyring.unseal(getSecretAssociatedData(secret.id), secret.spec.data);
    return opened.ok ? opened.value.toString() : expect.fail(opened.error);
  }

  expectCertificateOf(order: number): void {
    const { orders } = this.authority;
    expect(orders.length, this.explain()).to.equal(order + 1);
    const issued = new X509Certificate(orders[order]?.certificate?.pem ?? "");
    expect(new X509Certificate(this.readCertificate()).fingerprint).to.equal(issued.fingerprint);
  }
}

describe("ACME as Boulder behaves", () => {
  let leader: Leader;
  let authority: BoulderStandIn;
  beforeEach(async () => {
    leader = new Leader();
    authority = leader.authority;
    await leader.start();
  });
  afterEach(() => authority.stop());

  function suggest(start: number, end: number, explanationURL?: string): void {
    const [from, to] = [start, end].map((ms) => new Date(leader.wall + ms).toISOString());
    authority.renewal = { suggestedWindow: { start: from, end: to }, explanationURL };
  }

  it("starts a slow challenge once across two leaders, and repeats reads that lag", async () => {
    await leader.run(2000);
    expect(authority.count("start")).to.equal(1);
    leader.elect();
    await leader.run(MINUTE);
    leader.expectCertificateOf(0);
    expect([authority.count("start"), authority.count("finalize")]).to.deep.equal([1, 1]);
    // The account never shows the contact, so the second leader sends it, but only once.
    expect(authority.count("account")).to.equal(1);
  });

  it("takes 409 as progress after a lost response", async () => {
    authority.intercept = (path, { status }) =>
      path === "start/0" && status === 200 ? { status: 502 } : undefined;
    await leader.run(MINUTE);
    leader.expectCertificateOf(0);
    expect(authority.count("start")).to.equal(2);
  });

  it("orders although the authority refuses to update the contact", async () => {
    authority.intercept = (path) =>
      path === "account" ? toProblem(400, "malformed", "no updates") : undefined;
    await leader.run(1000);
    leader.elect();
    await leader.run(MINUTE);
    leader.expectCertificateOf(0);
    expect(authority.count("account")).to.equal(1);
  });

  it("reports the challenge's error as safe text", async () => {
    authority.validationError = toProblem(400, "connection", "Timeout\u001b[2J\nduring")
      .body as object;
    await leader.run(MINUTE);
    expect(leader.explain()).to.include(
      "the order failed: Timeout [2J during\nto fix it: make http",
    );
  });

  it("reports subproblems, and waits as long as a rate limit says", async () => {
    const subproblems = [{ type: "urn:ietf:params:acme:error:rateLimited", detail: "5 of 5 used" }];
    const limit = toProblem(429, "rateLimited", "too many", { subproblems });
    authority.intercept = (path) =>
      path === "new-order" ? { ...limit, headers: { "retry-after": "7200" } } : undefined;
    await leader.run(HOUR);
    leader.elect();
    await leader.run(HOUR - MINUTE);
    expect(leader.explain()).to.include("too many: 5 of 5 used\nto fix it: wait");
    expect(authority.count("new-order")).to.equal(1);
    await leader.run(2 * MINUTE);
    expect(authority.count("new-order")).to.equal(2);
  });

  it("stores no chain that has a key in it, and downloads it again", async () => {
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const key = privateKey.export({ type: "pkcs8", format: "pem" });
    authority.intercept = (path, reply) =>
      path === "certificate/0" ? { status: 200, body: `${reply.body}${key}` } : undefined;
    await leader.run(12_000);
    expect([authority.count("certificate") > 0, leader.readCertificate()]).to.deep.equal([
      true,
      "",
    ]);
    authority.intercept = () => undefined;
    await leader.run(MINUTE);
    leader.expectCertificateOf(0);
  });

  it("follows the window without restarting tasks, and names the old certificate", async () => {
    suggest(59 * DAY, 61 * DAY);
    await leader.run(MINUTE);
    expect(leader.commands.at(-1)).to.include({ kind: "update-secret", isOther: false });
    const writes = leader.commands.length;
    await leader.run(13 * HOUR);
    expect([authority.count("renewal-info"), leader.commands.length]).to.deep.equal([3, writes]);
    suggest(6 * HOUR, 7 * HOUR, "https://ca.example/incident");
    await leader.run(5.5 * HOUR);
    expect(leader.explain()).to.include("renewal window (https://ca.example/incident)");
    suggest(59 * DAY, 61 * DAY);
    await leader.run(2 * HOUR);
    leader.expectCertificateOf(1);
    const [first, second] = authority.orders;
    expect(second?.replaces).to.equal(first?.certificate?.id);
    expect(leader.explain()).to.include("renewal window");
  });

  it("renews without replaces if a lost order has taken it", async () => {
    await leader.run(MINUTE);
    authority.orders.push({ host: HOST, replaces: authority.orders[0]?.certificate?.id });
    leader.wall += 61 * DAY;
    await leader.run(2 * MINUTE);
    leader.expectCertificateOf(2);
    expect([authority.count("new-order"), authority.orders[2]?.replaces]).to.deep.equal([
      3,
      undefined,
    ]);
  });

  for (const hasRenewalInfo of [true, false]) {
    it(`falls back if the window is ${hasRenewalInfo ? "empty" : "not offered"}`, async () => {
      authority.hasRenewalInfo = hasRenewalInfo;
      suggest(DAY, DAY);
      await leader.run(MINUTE);
      expect(leader.explain()).to.include("when a third of its lifetime is left");
      leader.wall += 61 * DAY;
      await leader.run(2 * MINUTE);
      leader.expectCertificateOf(1);
      expect(authority.orders[1]?.replaces !== undefined).to.equal(hasRenewalInfo);
    });
  }
});
