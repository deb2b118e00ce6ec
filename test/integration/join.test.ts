/** Joining by token, and the joins that must be rejected, with real processes and certificates. */
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { request } from "node:https";
import { createServer } from "node:net";
import { join } from "node:path";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { LinkCloseInfo, LinkPath } from "@skein/common/io/network";
import { createTlsNetwork } from "@skein/common/system/link/tls-network";
import { systemClock } from "@skein/common/system/system-clock";
import {
  requestJoinCertificate as askToJoin,
  renewNodeCertificate,
} from "@skein/common/system/tls/ca-client";
import { generateNodeKey } from "@skein/common/system/tls/certificates";
import type { NodeIdentity } from "@skein/common/system/tls/identity";
import { parseNodeIdentity, readNodeIdentity } from "@skein/common/system/tls/identity";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { eventually, until } from "../support/wait.ts";

const DEADLINE_MS = 20_000;

describe("joining by token", function () {
  this.timeout(60_000);
  const first = new Machine(1);
  const second = new Machine(2);

  before(async () => {
    await Promise.all([first.start(), second.start()]);
  });
  after(async () => {
    await Promise.all([second.remove(), first.remove()]);
  });

  it("rejects what needs a cluster, with Docker's texts", async () => {
    const rows = [
      ["GET /nodes", 503, 'This node is not a swarm manager. Use "docker swarm init"'],
      ["POST /swarm/leave", 503, "This node is not part of a swarm"],
      ["GET /services", 503, "This node is not a swarm manager."],
    ] as const;
    for (const [what, status, part] of rows) {
      const response = await first.request(what);
      expect(response.status).to.equal(status);
      expect(response.message).to.include(part);
    }
    const { body } = await first.request("GET /info");
    expect(body).to.have.nested.property("Swarm.LocalNodeState", "inactive");
  });

  it("rejects an unusable address, and accepts another attempt", async () => {
    const rows = [
      ["999.1.1.1", "Cannot listen on 999.1.1.1:2377: it is not an address of this machine"],
      [`${first.address}:99999`, "invalid port"],
    ] as const;
    for (const [AdvertiseAddr, part] of rows) {
      const rejected = await first.request("POST /swarm/init", { body: { AdvertiseAddr } });
      expect(rejected.message).to.include(part);
    }
    const body = { AdvertiseAddr: first.address, ListenAddr: "203.0.113.9" };
    expect((await first.request("POST /swarm/init", { body })).message).to.include(
      "Cannot listen on 203.0.113.9:2377: it is not an address of this machine",
    );
    const taken = createServer().listen(7946, first.address);
    await once(taken, "listening");
    expect((await first.init()).message).to.include(":7946: the address is already in use");
    taken.close();
  });

  it("reports an unreachable manager and a malformed token", async () => {
    const token = `SWMTKN-1-${"a".repeat(50)}-${"b".repeat(25)}`;
    const nobody = await second.join(first, token);
    expect(nobody.message).to.match(/^Cannot join at \S+:2377: no response\n/);
    expect((await second.join(first, "SWMTKN-1-x")).message).to.equal("invalid join token");
  });

  it("makes a cluster of the first machine", async () => {
    const since = performance.now();
    const created = await first.init();
    expect(created.status, String(created.message)).to.equal(200);
    const { body } = await first.request("GET /nodes");
    expect(body).to.have.nested.property("[0].ManagerStatus.Leader", true);
    expect(body).to.have.nested.property("[0].ID", created.body);
    expect((await first.init()).status).to.equal(503);
    console.log(`      init: ${Math.round(performance.now() - since)} ms`);
  });

  it("takes the authority's key off the disk once the store has it", async () => {
    const identity = join(first.directory, "identity");
    await eventually(DEADLINE_MS, "no ca.key", () => {
      expect(existsSync(join(identity, "ca.key"))).to.equal(false);
    });
    for (const name of readdirSync(identity)) {
      expect(statSync(join(identity, name)).mode & 0o077, name).to.equal(0);
    }
  });

  it("rejects a wrong, a foreign and a rotated token, and nothing is left of the try", async () => {
    const { Worker: token } = await first.tokens();
    const [, , digest = ""] = token.split("-");
    const bad: readonly (readonly [string, string])[] = [
      ["SWMTKN-1-x-y", "invalid join token"],
      [`SWMTKN-1-${digest}-${"a".repeat(25)}`, "is invalid or was rotated"],
      [`SWMTKN-1-${"a".repeat(50)}-${"a".repeat(25)}`, "belongs to another cluster"],
    ];
    const version = await swarmVersion(first);
    const query = { version, rotateWorkerToken: "true" };
    expect((await first.request("POST /swarm/update", { query, body: {} })).status).to.equal(200);
    for (const [text, part] of [...bad, [token, "is invalid or was rotated"] as const]) {
      const rejected = await second.join(first, text);
      expect(rejected.status).to.equal(400);
      expect(rejected.message).to.include(part);
    }
    expect(existsSync(join(second.directory, "node.json"))).to.equal(false);
    const { text } = await metrics(first);
    expect(text).to.match(/skein_ca_requests_total\{[^}]*result="refused"[^}]*\} [1-9]/);
  });

  it("joins a worker, which is ready at once", async () => {
    const since = performance.now();
    const joined = await second.join(first, (await first.tokens()).Worker);
    expect(joined.status, String(joined.message)).to.equal(200);
    console.log(`      join to ready: ${Math.round(performance.now() - since)} ms`);
    const { body } = await first.request("GET /nodes");
    const states = (body as { Status: { State: string } }[]).map((node) => node.Status.State);
    expect(states).to.deep.equal(["ready", "ready"]);
    const identity = readIdentity(second);
    expect(identity.role).to.equal("worker");
    const files = readdirSync(join(second.directory, "identity"));
    expect(files.filter((name) => name.startsWith("store"))).to.deep.equal([]);
  });

  it("rejects the managers' paths to a node that joined with a worker token", async () => {
    for (const path of ["/raft", "/snapshot", "/members", "/api"] as const) {
      const end = await dial(readIdentity(second), first, path);
      expect(end.kind, path).to.equal("forbidden");
    }
  });

  it("gives a repeated join the same node, and a stranger's key nothing", async () => {
    const { Worker: token } = await first.tokens();
    const key = generateNodeKey();
    const what = { remote: `${first.address}:2377`, token, name: "twice", key } as const;
    const twice = { ...what, availability: "active", addresses: [] } as const;
    const joined = await askToJoin(twice);
    const two = await askToJoin(twice);
    const id = joined.ok && two.ok ? joined.value.issued.nodeId : "";
    expect(two.ok && two.value.issued.nodeId).to.equal(id);
    const { body } = await first.request(`GET /nodes/${id}`);
    expect(body).to.have.nested.property("Spec.Role", "worker");
    const proof = generateNodeKey().publicKey.toString("base64");
    const request = { token, publicKey: key.publicKey.toString("base64"), proof, name: "x" };
    const response = await post(first, "/ca/join", {
      ...request,
      availability: "active",
      addresses: [],
    });
    expect(response).to.deep.include({ status: 403 });
    expect(response.text).to.include("proof");
  });

  it("renews only for a client that has a certificate", async () => {
    const identity = readIdentity(second);
    const renewed = await renewNodeCertificate(identity, `${first.address}:2377`, [second.address]);
    expect(renewed.ok && renewed.value.issued.nodeId).to.equal(identity.nodeId);
    const stranger = await post(first, "/ca/renew", {
      publicKey: "AAAA",
      proof: "AAAA",
      addresses: [],
    });
    expect(stranger.status).to.equal(403);
    for (const [path, body, status] of [
      ["/ca/join", { token: "x" }, 400],
      ["/ca/nothing", {}, 404],
      ["/ca/join", { text: "x".repeat(20_000) }, 413],
    ] as const) {
      expect((await post(first, path, body)).status, path).to.equal(status);
    }
  });

  it("rejects a removed node on every path, at once", async () => {
    const identity = readIdentity(second);
    const removed = await first.request(`DELETE /nodes/${identity.nodeId}`, {
      query: { force: "1" },
    });
    expect(removed.status).to.equal(200);
    for (const path of ["/dispatch", "/raft", "/ping", "/api"] as const) {
      const end = await dial(identity, first, path);
      expect(end, path).to.deep.include({ kind: "forbidden" });
      expect(end.reason, path).to.include("was removed from the cluster");
    }
    const renewed = await renewNodeCertificate(identity, `${first.address}:2377`, []);
    expect(renewed.ok).to.equal(false);
    expect((await metrics(first)).text).to.match(/skein_link_refusals_total\{[^}]*cause="removed"/);
  });

  it("lets it leave and come back as another node", async () => {
    const old = readIdentity(second).nodeId;
    expect((await second.request("POST /swarm/leave")).status).to.equal(200);
    expect(existsSync(join(second.directory, "identity"))).to.equal(false);
    const joined = await second.join(first, (await first.tokens()).Worker);
    expect(joined.status, String(joined.message)).to.equal(200);
    expect(readIdentity(second).nodeId).not.to.equal(old);
  });

  it("leaves the last manager by force alone, and makes the next cluster at once", async () => {
    expect((await second.request("POST /swarm/leave")).status).to.equal(200);
    const previous = readIdentity(first).clusterId;
    expect((await first.request("POST /swarm/leave")).message).to.include("Use `--force`");
    const left = await first.request("POST /swarm/leave", { query: { force: "1" } });
    expect(left.status, String(left.message)).to.equal(200);
    const created = await first.init();
    expect(created.status, String(created.message)).to.equal(200);
    expect(readIdentity(first).clusterId).not.to.equal(previous);
  });

  it("writes no secret of its own into log or snapshot", async () => {
    const { Worker, Manager } = await first.tokens();
    const secrets = [Worker, Manager].map((token) => token.split("-").at(-1) ?? "?");
    const files = await until(DEADLINE_MS, "a look at every file", () => {
      return filesBelow(join(first.directory, "manager"));
    });
    for (const [name, bytes] of files) {
      for (const secret of secrets) expect(bytes.includes(secret), name).to.equal(false);
      expect(bytes.includes("PRIVATE KEY"), name).to.equal(false);
    }
  });
});

/** Reads all files under the directory. Throws if one is renamed or removed meanwhile. */
function filesBelow(directory: string): ReadonlyMap<string, Buffer> {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  const files = names.filter((name) => statSync(join(directory, name)).isFile());
  return new Map(files.map((name) => [name, readFileSync(join(directory, name))]));
}

function readIdentity(machine: Machine): NodeIdentity {
  const read = readNodeIdentity(join(machine.directory, "identity"));
  if (!read.ok) throw new Error(read.error.reason);
  const parsed = parseNodeIdentity(read.value);
  if (!parsed.ok) throw new Error(parsed.error.reason);
  return parsed.value;
}

async function swarmVersion(machine: Machine): Promise<string> {
  const { body } = await machine.request("GET /swarm");
  return String((body as { Version: { Index: number } }).Version.Index);
}

async function metrics(machine: Machine): Promise<{ readonly text: string }> {
  const { bytes } = await machine.request("GET /metrics");
  return { text: bytes.toString("utf8") };
}

/** Dials a manager path that should be rejected, and returns how the link ended. */
function dial(identity: NodeIdentity, machine: Machine, path: LinkPath): Promise<LinkCloseInfo> {
  const clock = systemClock();
  const network = createTlsNetwork({ identity, clock, log: silentLog, metrics: noMetrics });
  return new Promise<LinkCloseInfo>((resolve) => {
    network.dial(
      { address: `${machine.address}:2377`, path },
      {
        opened: (link) => {
          link.close("it opened");
          resolve({ kind: "closed", reason: "it opened" });
        },
        message: () => undefined,
        closed: resolve,
      },
    );
  }).finally(() => network.close("done"));
}

function post(machine: Machine, path: string, body: object) {
  const text = JSON.stringify(body);
  return new Promise<{ readonly status: number; readonly text: string }>((resolve, reject) => {
    const outgoing = request(
      `https://${machine.address}:2377${path}`,
      { method: "POST", rejectUnauthorized: false, agent: false },
      (response) => {
        let got = "";
        response.setEncoding("utf8");
        response.on("data", (chunk: string) => {
          got += chunk;
        });
        response.on("end", () => resolve({ status: response.statusCode ?? 0, text: got }));
      },
    );
    outgoing.on("error", reject);
    outgoing.end(text);
  });
}
