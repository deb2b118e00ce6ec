import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { clusterId, nodeId } from "../../ids.ts";
import { wallTime } from "../../time.ts";
import { createRootCa, issueNodeCertificate, type RootCa } from "./certificates.ts";
import {
  type NodeIdentity,
  parseNodeIdentity,
  parseNodeSubject,
  readNodeIdentity,
  writeNodeIdentity,
} from "./identity.ts";
import { describeNodeTls } from "./node-tls.ts";

const NOW = wallTime(Date.UTC(2026, 10, 1));
const CLUSTER = clusterId("cluster0000000000000000001");
const DAY_MS = 86_400_000;

function issue(authority: RootCa, id: string): Promise<NodeIdentity> {
  return issueNodeCertificate(authority, {
    nodeId: nodeId(id),
    role: "manager",
    clusterId: CLUSTER,
    addresses: ["127.0.1.1", "fe80::1", "host.example"],
    now: NOW,
  });
}

describe("certificates", () => {
  let authority: RootCa;
  let identity: NodeIdentity;
  let directory: string;
  before(async function makeCertificates() {
    authority = await createRootCa({ clusterId: CLUSTER, now: NOW });
    identity = await issue(authority, "node1");
  });
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-identity-"));
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  it("are parsed once for an identity, however often the node describes itself", async () => {
    expect(describeNodeTls(identity)).to.equal(describeNodeTls(identity));
    const other = await createRootCa({ clusterId: CLUSTER, now: NOW });
    expect(describeNodeTls(await issue(other, "node1")).issuer).not.to.equal(
      describeNodeTls(identity).issuer,
    );
  });

  it("issues what Swarm issues: names, usages, 90 days, a P-256 key", () => {
    const certificate = new X509Certificate(identity.certificatePem);
    expect(certificate.subject.split("\n")).to.have.members([
      `O=${CLUSTER}`,
      "OU=swarm-manager",
      "CN=node1",
    ]);
    expect(certificate.keyUsage).to.have.members(["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"]);
    expect(certificate.subjectAltName).to.contain("DNS:node1").and.contain("IP Address:127.0.1.1");
    expect(certificate.publicKey.asymmetricKeyDetails?.namedCurve).to.equal("prime256v1");
    expect(certificate.ca).to.equal(false);
    expect(certificate.checkIssued(new X509Certificate(authority.certificatePem))).to.equal(true);
    expect(Date.parse(certificate.validTo))
      .to.equal(NOW + 90 * DAY_MS)
      .and.equal(identity.notAfter);
    expect(identity.privateKeyPem).to.match(/^-----BEGIN PRIVATE KEY-----/);
  });

  it("reads back what it wrote, with owner-only modes", () => {
    writeNodeIdentity(join(directory, "id"), identity);
    expect(readNodeIdentity(join(directory, "id"))).to.deep.equal({ ok: true, value: identity });
    expect(statSync(join(directory, "id")).mode & 0o777).to.equal(0o700);
    for (const name of ["ca.crt", "node.crt", "node.key"]) {
      expect(statSync(join(directory, "id", name)).mode & 0o777).to.equal(0o600);
    }
  });

  it("keeps a usable identity at every point of a renewal", async () => {
    writeNodeIdentity(directory, identity);
    const renewed = await issue(authority, "node1");
    const old = readFileSync(join(directory, "node.key"));
    writeNodeIdentity(directory, renewed);
    expect(readNodeIdentity(directory)).to.deep.include({ ok: true, value: renewed });
    // Simulate a crash after the certificate changed and before the key did.
    renameSync(join(directory, "node.key"), join(directory, "node.key.next"));
    writeFileSync(join(directory, "node.key"), old);
    expect(readNodeIdentity(directory)).to.deep.include({ ok: true, value: renewed });
    // Simulate a crash before the certificate changed.
    writeFileSync(join(directory, "node.crt"), identity.certificatePem);
    expect(readNodeIdentity(directory)).to.deep.include({ ok: true, value: identity });
  });

  it("reports what is missing or wrong", async () => {
    const absent = readNodeIdentity(join(directory, "no"));
    expect(absent).to.have.nested.property("error.code", "identity-missing");
    const other = await issue(await createRootCa({ clusterId: CLUSTER, now: NOW }), "node1");
    const rows = [
      { pems: { ...identity, privateKeyPem: other.privateKeyPem }, reason: "does not belong" },
      { pems: { ...identity, caPem: other.caPem }, reason: "not signed by" },
      { pems: { ...identity, certificatePem: "junk" }, reason: "Cannot use" },
      { pems: { ...identity, certificatePem: authority.certificatePem }, reason: "subject" },
    ];
    for (const { pems, reason } of rows) {
      const result = parseNodeIdentity(pems);
      expect(result.ok ? "" : result.error.reason).to.contain(reason);
    }
  });
});

describe("parseNodeSubject", () => {
  const good = { CN: "n", OU: "swarm-worker", O: "c" };
  it("reads our form", () => {
    expect(parseNodeSubject(good)).to.deep.equal({ nodeId: "n", role: "worker", clusterId: "c" });
  });
  for (const bad of [
    { ...good, OU: "manager" },
    { ...good, OU: ["swarm-worker", "swarm-manager"] },
    { ...good, CN: ["n", "m"] },
    { ...good, CN: "" },
    { ...good, O: "a b" },
    {},
  ]) {
    it(`refuses ${JSON.stringify(bad)}`, () => expect(parseNodeSubject(bad)).to.equal(undefined));
  }
});
