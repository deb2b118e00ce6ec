/** One manager's authority and listener in this process, against peers with real certificates. */

import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { clusterId, logIndex, nodeId, term } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { LinkCloseInfo } from "@skein/common/io/network";
import { generateStoreKey } from "@skein/common/system/crypto/store-key";
import { readStoreKeys } from "@skein/common/system/crypto/store-key-file";
import { isSignedByManager, signTable } from "@skein/common/system/crypto/table-signature";
import { fetchHttpText } from "@skein/common/system/http/client";
import {
  createTlsNetwork,
  type TlsNetwork,
  type TlsNetworkOptions,
} from "@skein/common/system/link/tls-network";
import { systemClock } from "@skein/common/system/system-clock";
import { callRejoin, renewNodeCertificate } from "@skein/common/system/tls/ca-client";
import {
  createRootCa,
  generateNodeKey,
  issueNodeCertificate,
  type RootCa,
} from "@skein/common/system/tls/certificates";
import {
  type NodeIdentity,
  readNodeIdentity,
  writeNodeIdentity,
} from "@skein/common/system/tls/identity";
import { serveRejoin } from "@skein/common/system/tls/rejoin";
import { wallTime } from "@skein/common/time";
import { withExpiryProblems } from "@skein/manager/api/status/expiry-problems";
import { createNoopLinkReceiver } from "@skein/manager/replication/redirect";
import type { Command } from "@skein/manager/store/command";
import { encodeEnvelope } from "@skein/manager/store/envelope";
import { type Bench, createCluster, joinNode, setNodeState } from "@skein/manager/store/testing";
import { CaServer } from "@skein/manager/trust/ca-server";
import { formatJoinTokens } from "@skein/manager/trust/keyring";
import { MemberCheck } from "@skein/manager/trust/member-check";
import { findOwnAuthority, listUnappliedTrusts } from "@skein/manager/trust/own-authority";
import { SelfRenewal } from "@skein/manager/trust/self-renewal";
import { replaceEarlyCertificate } from "@skein/worker/node/early-certificate";
import { expect } from "chai";

const CLUSTER = clusterId("c1");
const DAY_MS = 86_400_000;
const clock = systemClock();
const daysAgo = (days: number) => wallTime(Date.now() - days * DAY_MS);

describe("expired certificates", function () {
  this.timeout(20_000);
  const networks: TlsNetwork[] = [];
  let root: RootCa;
  let bench: Bench;
  let ca: CaServer;
  let check: MemberCheck;
  let address: string;
  let directory: string;
  let isLeader: boolean;
  let tokens: { readonly Worker: string; readonly Manager: string };

  function issue(id: string, age: number, more: object = {}, signer = root) {
    const role = id.startsWith("m") ? "manager" : "worker";
    const node = { nodeId: nodeId(id), role, clusterId: CLUSTER, addresses: [] } as const;
    return issueNodeCertificate(signer, { ...node, now: daysAgo(age), ...more });
  }

  const selfIssue = (id: string) => issue(id, 0, { role: "manager", isSelfIssued: true });

  function open(identity: NodeIdentity, more: Partial<TlsNetworkOptions> = {}): TlsNetwork {
    const network = createTlsNetwork({
      identity,
      clock,
      log: silentLog,
      metrics: noMetrics,
      ...more,
    });
    networks.push(network);
    return network;
  }

  function listen(network: TlsNetwork): Promise<string> {
    return new Promise((resolve) => {
      const accept = { "/ping": () => createNoopLinkReceiver };
      const listener = network.listen("127.0.0.1:0", accept, () =>
        resolve(`127.0.0.1:${listener.port()}`),
      );
    });
  }

  /** Resolves to undefined if the link opens. */
  function dial(from: TlsNetwork, to: string): Promise<LinkCloseInfo | undefined> {
    return new Promise((closed) => {
      const receiver = { ...createNoopLinkReceiver, opened: () => closed(undefined), closed };
      from.dial({ address: to, path: "/ping" }, receiver);
    });
  }

  /** Resolves to the error's message, or to the new identity as it is on disk. */
  async function rejoin(identity: NodeIdentity, token: string, remote = address) {
    writeNodeIdentity(directory, identity);
    const node = { directory, identity, config: { address: "127.0.0.1" }, log: silentLog };
    const deps = { ...node, wall: Date.now, rejoined: () => undefined, hint: () => undefined };
    const body = JSON.stringify({ RemoteAddrs: [remote], JoinToken: token });
    const reply = await serveRejoin(deps, Buffer.from(body));
    const stored = readNodeIdentity(directory);
    if (reply.kind !== "error") return stored.ok ? stored.value : stored.error.reason;
    expect(readFileSync(join(directory, "node.crt"), "utf8")).to.equal(identity.certificatePem);
    return reply.error.message;
  }

  function setTrust(change: object): void {
    const { specIndex = 0, trust } = must(bench.store.view.cluster, "a cluster");
    const settings = { specIndex, labels: {}, taskHistoryLimit: 5 };
    const next = { ...must(trust, "an authority"), ...change };
    expect(bench.run({ kind: "set-trust", ...settings, trust: next }).ok).to.equal(true);
  }

  async function beginRotation() {
    const next = await ca.newRoot(must(bench.store.view.cluster, "a cluster"));
    if (!next.ok) throw new Error(next.error);
    setTrust({ next: next.value });
    return next.value;
  }

  before(async () => {
    root = await createRootCa({ clusterId: CLUSTER, now: daysAgo(500) });
  });

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), "skein-expired-"));
    bench = createCluster();
    isLeader = true;
    const { view } = bench.store;
    const storeKey = generateStoreKey();
    const propose = async (command: Command) => bench.run(command);
    ca = new CaServer({
      // The casts are safe: the authority uses no other members here.
      backend: { view, isLeader: () => true, propose, wall: Date.now, log: silentLog } as never,
      config: {} as never,
      clock,
      log: silentLog,
      metrics: noMetrics,
      storeKeys: { read: () => [storeKey], write: () => undefined, drop: () => undefined },
      seed: () => root,
      seeded: () => undefined,
      denyListChanged: () => undefined,
    });
    ca.changed();
    const configuration = { voters: [], learners: [], addresses: {} };
    const known = { view, configuration, hasLeader: true, lastLeader: undefined };
    check = new MemberCheck(() => ({ ...known, isLeader }), Date.now);
    address = await listen(open(await issue("m1", 0), { ca: ca.serve, check }));
    const opened = ca.keyring.open(must(view.cluster, "a cluster"));
    if (!opened.ok) throw new Error(opened.error);
    tokens = formatJoinTokens(opened.value);
  });

  afterEach(() => {
    for (const network of networks.splice(0)) network.close("the test is over");
    rmSync(directory, { recursive: true });
  });

  describe("a certificate from a clock that was ahead", () => {
    function replace(identity: NodeIdentity, days = 0) {
      writeNodeIdentity(join(directory, "identity"), identity);
      const node = { stateDir: directory, config: { address: "127.0.0.1" } as never };
      const shifted = { ...clock, wall: () => daysAgo(-days) };
      return replaceEarlyCertificate({ ...node, clock: shifted }, identity, () => [address]);
    }

    beforeEach(() => mkdirSync(join(directory, "identity")));

    it("is replaced without a token, and returns if the present clocks were behind", async () => {
      const early = await issue("n1", -200);
      expect(await dial(open(early), address)).not.to.equal(undefined);
      const next = await replace(early);
      if (!next?.ok) return expect.fail(next?.error);
      expect(await dial(open(next.value), address)).to.equal(undefined);
      expect(await replace(next.value)).to.equal(undefined);
      expect(await replace(next.value, 100)).to.equal(undefined);
      const restored = await replace(next.value, 201);
      expect(restored?.ok && restored.value.certificatePem).to.equal(early.certificatePem);
    });

    it("is the only one that needs no token, and only as a member's and a worker's", async () => {
      const other = await createRootCa({ clusterId: CLUSTER, now: daysAgo(0) });
      for (const [identity, reason] of [
        [await issue("n1", 400), /token/],
        [await issue("n1", 0), /token/],
        [await issue("m1", -3), /is a manager/],
        [await issue("gone", -3), /was removed/],
        [{ ...(await issue("n1", -3, {}, other)), caPem: root.certificatePem }, /did not issue/],
      ] as const) {
        const issued = await callRejoin(identity, address, { token: "", addresses: [] });
        expect(issued.ok ? "issued" : issued.error.message).to.match(reason);
      }
    });

    it("has a root that is valid now, and so has one from 1970", async () => {
      for (const now of [daysAgo(-365), wallTime(DAY_MS)]) {
        const signer = await createRootCa({ clusterId: CLUSTER, now });
        const server = await listen(open(await issue("m1", 0, {}, signer)));
        expect(await dial(open(await issue("n1", 0, {}, signer)), server)).to.equal(undefined);
      }
    });
  });

  describe("a rejoin", () => {
    it("keeps the node's id, key and role, with either token and at any wrong date", async () => {
      for (const [token, age] of [
        [tokens.Worker, 400],
        [tokens.Manager, -400],
      ] as const) {
        const old = await issue("n1", age);
        const { privateKeyPem } = old;
        const next = await rejoin(old, token);
        expect(next).to.include({ nodeId: "n1", role: "worker", privateKeyPem });
        expect(await dial(open(next as NodeIdentity), address)).to.equal(undefined);
        expect(readStoreKeys(directory)).to.eql([]);
      }
    });

    it("gives a manager's certificate only for the managers' token", async () => {
      for (const role of ["manager", "worker"]) {
        const old = await issue("m1", 400, { role });
        expect(await rejoin(old, tokens.Worker)).to.include("join-token manager");
      }
      const promoted = await issue("m1", 400, { role: "worker" });
      expect(await rejoin(promoted, tokens.Manager)).to.include({ role: "manager" });
      expect(readStoreKeys(directory)).to.have.length(1);
    });

    it("gives a demoted manager a worker's certificate", async () => {
      const demoted = await issue("n1", 400, { role: "manager" });
      expect(await rejoin(demoted, tokens.Manager)).to.include({ role: "worker" });
    });

    it("is refused for a removed node, although no deny list names it", async () => {
      const message = await rejoin(await issue("n2", 400), tokens.Worker);
      expect(message).to.match(/^node n2 was removed from the cluster\n.*keeps the volumes/);
    });

    it("is refused for a malformed, a foreign and a rotated token", async () => {
      const old = await issue("n1", 400);
      expect(await rejoin(old, "x")).to.equal("invalid join token");
      const foreign = `SWMTKN-1-${"a".repeat(50)}-${"b".repeat(25)}`;
      expect(await rejoin(old, foreign)).to.include("a root CA that this node does not know");
      const secret = ca.keyring.newSecret("worker");
      setTrust({ workerSecret: secret.ok && secret.value });
      expect(await rejoin(old, tokens.Worker)).to.include("is invalid or was rotated");
    });

    it("is refused without the key, also for a copy of a request that succeeded", async () => {
      const { certificatePem, privateKeyPem } = await issue("n1", 400);
      const body = JSON.stringify({ token: tokens.Worker, addresses: [], certificatePem });
      const url = `https://${address}/ca/rejoin`;
      const request = {
        url,
        method: "POST",
        body,
        agent: false,
        rejectUnauthorized: false,
      } as const;
      const first = await fetchHttpText({ ...request, cert: certificatePem, key: privateKeyPem });
      expect(first.ok && first.value.status).to.equal(200);
      const copy = await fetchHttpText(request);
      expect(copy.ok && copy.value.status).to.equal(403);
      expect(copy.ok && copy.value.text).to.include("requires the node's certificate and its key");
      const otherKey = { cert: certificatePem, key: generateNodeKey().privateKeyPem };
      const stolen = await fetchHttpText({ ...request, ...otherKey }).catch(() => ({ ok: false }));
      expect(stolen.ok).to.equal(false);
    });

    it("is refused for a certificate of another root with the same names", async () => {
      const other = await createRootCa({ clusterId: CLUSTER, now: daysAgo(500) });
      const forged = await issue("n1", 400, {}, other);
      const identity = { ...forged, caPem: `${root.certificatePem}${other.certificatePem}` };
      expect(await rejoin(identity, tokens.Worker)).to.include("root CA did not issue");
      await dial(open(identity), address);
      expect(check.listExpired().size).to.equal(0);
    });

    it("takes the old root during a rotation, and issues from the next", async () => {
      const next = await beginRotation();
      const joined = await rejoin(await issue("n1", 400), tokens.Worker);
      expect(joined).to.have.property("caPem").that.includes(next.rootPem);
      expect(joined).to.have.property("certificatePem").that.includes(next.crossPem);
    });

    it("changes nothing on a node whose certificate is valid", async () => {
      expect(await rejoin(await issue("n1", 1), tokens.Worker)).to.include("already part of");
    });
  });

  describe("a self-issued certificate", () => {
    it("opens a link to a manager only for a current manager", async () => {
      expect(await dial(open(await selfIssue("m1")), address)).to.equal(undefined);
      const demoted = await dial(open(await selfIssue("n1")), address);
      expect(demoted).to.eql({
        kind: "forbidden",
        reason: "Node n1 is not known to be a current manager.",
      });
      const gone = open(await selfIssue("m2"));
      expect(await dial(gone, address)).to.include({ cause: "removed" });
      isLeader = false;
      expect(await dial(gone, address))
        .to.include({ kind: "forbidden" })
        .and.not.have.property("cause");
    });

    it("is checked by a manager that dials", async () => {
      const from = open(await issue("m1", 0), { check });
      expect(await dial(from, await listen(open(await selfIssue("m1"))))).to.equal(undefined);
      const end = await dial(from, await listen(open(await selfIssue("m2"))));
      expect(end?.reason).to.include("Node m2 is not known to be a current manager");
    });

    it("counts for nothing at a worker, in either direction, nor as a table's signer", async () => {
      const [own, identity] = [await issue("n1", 0), await selfIssue("m1")];
      const [worker, manager] = [open(own), open(identity, { ca: ca.serve })];
      const at = await listen(manager);
      expect(await dial(worker, at)).to.include({ kind: "forbidden" });
      expect(await dial(manager, await listen(worker))).to.include({ kind: "forbidden" });
      expect((await renewNodeCertificate(own, at, [])).ok).to.equal(false);
      const isSigned = ({ certificatePem: certificate, privateKeyPem }: NodeIdentity) => {
        const table = { owner: nodeId("routes"), index: 1 };
        const signature = signTable({ ...table, hashes: [] }, privateKeyPem);
        const signed = { ...table, rows: new Map(), signed: { certificate, signature } };
        return isSignedByManager(signed, own);
      };
      expect([isSigned(await issue("m1", 0)), isSigned(identity)]).to.eql([true, false]);
    });

    it("is not renewed for a former manager", async () => {
      for (const id of ["n1", "m2"])
        expect((await renewNodeCertificate(await selfIssue(id), address, [])).ok).to.equal(false);
    });
  });

  describe("a manager that renews itself", () => {
    async function start(age: number) {
      const identity = await issue("m1", age);
      writeNodeIdentity(directory, identity);
      const world = { offsetMs: 0, hasLeader: false, shown: identity };
      const wall = () => wallTime(Date.now() + world.offsetMs);
      const trusts = () => [must(bench.store.view.cluster?.trust, "an authority")];
      const renewal = new SelfRenewal({
        ...{ directory, identity, config: { address: "127.0.0.1" }, log: silentLog },
        clock: { now: () => clock.now(), after: (ms, what) => clock.after(ms, what), wall },
        authority: (own) =>
          findOwnAuthority({ keyring: ca.keyring, trusts: trusts(), seed: undefined }, own, wall()),
        hasLeader: () => world.hasLeader,
        askLeader: (request) => ca.askLeader(request),
        show: (shown) => void Object.assign(world, { shown }),
      });
      const onDisk = () => readFileSync(join(directory, "node.crt"), "utf8");
      return { identity, world, renewal, onDisk };
    }

    for (const age of [400, -400]) {
      it(`writes only what a leader has issued, ${age} days after its certificate`, async () => {
        const { identity, world, renewal, onDisk } = await start(age);
        await renewal.step();
        await renewal.step();
        expect(await dial(open(world.shown), address)).to.equal(undefined);
        expect([renewal.isSelfIssued, onDisk()]).to.eql([true, identity.certificatePem]);
        world.hasLeader = true;
        await renewal.step();
        expect([renewal.isSelfIssued, onDisk()]).to.eql([false, world.shown.certificatePem]);
        expect(world.shown.notAfter).to.be.closeTo(Date.now() + 90 * DAY_MS, DAY_MS);
      });
    }

    it("keeps its certificate while only its own clock is wrong", async () => {
      const { identity, world, renewal, onDisk } = await start(1);
      Object.assign(world, { offsetMs: 3000 * DAY_MS, hasLeader: true });
      await renewal.step();
      await renewal.step();
      expect([renewal.isSelfIssued, onDisk()]).to.eql([true, identity.certificatePem]);
      world.offsetMs = 0;
      await renewal.step();
      expect(world.shown).to.equal(identity);
    });

    it("signs nothing at a date outside the root's life", async () => {
      const { world, renewal } = await start(1);
      for (const days of [-20_000, 20_000]) {
        world.offsetMs = days * DAY_MS;
        await renewal.step();
        expect(renewal.isSelfIssued).to.equal(false);
      }
    });

    it("signs with the newest root that it trusts, also from unapplied entries", async () => {
      const next = await beginRotation();
      const trust = must(bench.store.view.cluster?.trust, "an authority");
      const command = {
        kind: "set-trust",
        specIndex: 0,
        labels: {},
        taskHistoryLimit: 5,
        trust,
      } as const;
      const data = encodeEnvelope({ version: 1, time: 0, wall: 0, command } as never);
      const entries = [{ index: logIndex(5), term: term(1), kind: "command", data }];
      const find = (commit: number, caPem: string) => {
        const trusts = listUnappliedTrusts({ entries, hardState: { commit } } as never);
        const sources = { keyring: ca.keyring, trusts, seed: undefined };
        return findOwnAuthority(sources, { clusterId: CLUSTER, caPem }, Date.now());
      };
      expect(find(4, root.certificatePem)).to.eql({ signer: root, chainPem: "" });
      const both = find(4, `${root.certificatePem}${next.rootPem}`);
      expect([both?.signer.certificatePem, both?.chainPem]).to.eql([next.rootPem, next.crossPem]);
      expect(find(5, root.certificatePem)).to.equal(undefined);
    });
  });

  describe("the status", () => {
    const down = { kind: "node-down", object: "node n1", problem: "down", remedy: "start n1" };
    function list(wall = Date.now()) {
      const config = { nodeId: nodeId("m1"), name: "m1", local: false };
      const own = { notBefore: 0, notAfter: Number.MAX_SAFE_INTEGER };
      const expiry = { own, isSelfIssued: false, refused: check.listExpired() };
      return withExpiryProblems([down], { config, view: bench.store.view, wall, expiry });
    }

    it("names a node that was refused, until it has a new session", async () => {
      const end = await dial(open(await issue("n1", 400)), address);
      expect(end).to.eql({
        kind: "forbidden",
        reason: "Cannot trust the client certificate: CERT_HAS_EXPIRED.",
      });
      const [problem, ...rest] = list();
      expect([problem?.kind, rest]).to.eql(["node-down", []]);
      expect(problem?.problem).to.match(/^down: its certificate expired on \d{4}-/);
      expect(problem?.remedy).to.include("skein swarm join-token worker");
      bench.run(joinNode("n1", "another"));
      expect(list()).to.eql([down]);
    });

    it("names a node that has been down for longer than any certificate lasts", async () => {
      bench.run(setNodeState("n1", "down"));
      const since = must(bench.store.view.nodes.get(nodeId("n1")), "a node").updatedAt;
      expect(list(since + 89 * DAY_MS)).to.eql([down]);
      expect(list(since + 91 * DAY_MS)[0]?.problem).to.include("has expired while it");
    });

    it("is not needed for a removed node, which the leader tells so", async () => {
      expect(await dial(open(await issue("n2", 400)), address)).to.include({ cause: "removed" });
    });

    it("is no removal if the node may have joined while the leader was paused", async () => {
      expect(await dial(open(await issue("n2", -3)), address)).to.eql({
        kind: "forbidden",
        reason: "Cannot trust the client certificate: CERT_NOT_YET_VALID.",
      });
    });
  });
});
