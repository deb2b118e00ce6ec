/**
 * Gossip members accept member and route tables from each other only with a manager's signature.
 */

import { clusterId, nodeId } from "@skein/common/ids";
import { isSignedByManager } from "@skein/common/system/crypto/table-signature";
import { systemClock } from "@skein/common/system/system-clock";
import { createRootCa, issueNodeCertificate } from "@skein/common/system/tls/certificates";
import { type NodeIdentity, parseNodeIdentity } from "@skein/common/system/tls/identity";
import { instant } from "@skein/common/time";
import type { GossipDelta, GossipMessage } from "@skein/common/wire/gossip-messages";
import { createGossip } from "@skein/gossip/gossip";
import { type GossipInput, MEMBERS_NAMESPACE, ROUTES_NAMESPACE } from "@skein/gossip/protocol";
import { encodeTableEntries, type StoreTableMessage } from "@skein/gossip/table-entries";
import { TableSigner } from "@skein/manager/trust/table-signer";
import { TableAssembler } from "@skein/worker/agent/table-assembler";
import { SignedTableVerifier } from "@skein/worker/discovery/table-verifier";
import { expect } from "chai";
import { seededRandom } from "../sim/seeded-random.ts";

const LINK = 2;
type Who = "manager" | "worker" | "manager of another cluster" | "manager of another root";
let identities: Record<Who, NodeIdentity>;

class Member {
  readonly #gossip = createGossip({
    self: nodeId("a"),
    epoch: 1,
    now: instant(0),
    random: seededRandom(1),
  });
  readonly spaces = this.#gossip.inspect().spaces;
  readonly asked: GossipMessage[] = [];
  refusals = 0;
  readonly #guard = new SignedTableVerifier({
    spaces: this.spaces,
    isSigned: (table) => isSignedByManager(table, identities.worker),
    submit: (input) => this.#step(input),
    send: (_link, message) => this.asked.push(message),
    rejected: () => (this.refusals += 1),
  });

  /** Creates a member that has received these messages from its leader. */
  constructor(...messages: readonly StoreTableMessage[]) {
    this.#step({ kind: "opened", link: LINK, nodeId: nodeId("peer"), dialled: false });
    for (const message of messages) {
      const { index = 0, complete, remove, signed } = message;
      this.#guard.setSignature(MEMBERS_NAMESPACE, index, signed);
      this.#step({ kind: "store", index, complete, remove, ...encodeTableEntries(message) });
    }
  }

  since(index: number): readonly GossipDelta[] {
    const deltas = this.spaces.since([MEMBERS_NAMESPACE, 1, index]);
    const sent = this.#guard.outgoing({ kind: "news", statements: [], deltas });
    return sent.kind === "news" ? sent.deltas : [];
  }

  hear(deltas: readonly GossipDelta[]): this {
    for (const delta of deltas) {
      const message = { kind: "news", statements: [], deltas: [delta] } as const;
      this.#guard.incoming({ kind: "received", link: LINK, message });
    }
    return this;
  }

  names(): string {
    return this.spaces
      .values(MEMBERS_NAMESPACE)
      .map(([key]) => key)
      .join("");
  }

  #step(input: GossipInput): void {
    this.#gossip.step(instant(0), input);
  }
}

/** Builds a members table whose ids are letters. Without `remove`, the table is complete. */
function members(index: number, put: Iterable<string>, remove?: string): StoreTableMessage {
  return {
    kind: "members",
    complete: remove === undefined,
    base: 0,
    version: 0,
    index,
    put: [...put].map((id) => ({
      nodeId: nodeId(id),
      name: id.padEnd(250),
      role: "worker",
      address: id.padEnd(250),
    })),
    remove: [...(remove ?? "")].map(nodeId),
  };
}

function signedBy(
  who: Who,
  ...messages: readonly StoreTableMessage[]
): readonly StoreTableMessage[] {
  const signer = new TableSigner(identities[who]);
  const parts = new TableAssembler();
  return messages.flatMap(
    (one) => (parts.join(signer.sign(one)) as StoreTableMessage | undefined) ?? [],
  );
}

describe("signed tables in gossip", () => {
  const behind = () => new Member(...signedBy("manager", members(3, "ab")));
  const ahead = (who: Who = "manager") =>
    new Member(...signedBy(who, members(3, "ab"), members(5, "c", "b")));

  before(async () => {
    const about = { clusterId: clusterId("ours"), now: systemClock().wall() };
    const root = await createRootCa(about);
    const issue = async (role: "manager" | "worker", by: typeof root) => {
      const request = {
        ...about,
        clusterId: by.clusterId,
        nodeId: nodeId(role),
        role,
        addresses: ["127.0.0.1"],
      };
      const identity = parseNodeIdentity(await issueNodeCertificate(by, request));
      if (!identity.ok) throw new Error(identity.error.reason);
      return identity.value;
    };
    identities = {
      manager: await issue("manager", root),
      worker: await issue("worker", root),
      "manager of another cluster": await issue("manager", {
        ...root,
        clusterId: clusterId("other"),
      }),
      "manager of another root": await issue("manager", await createRootCa(about)),
    };
  });

  it("signs an unchanged table again after the leader's certificate has changed", () => {
    const signer = new TableSigner(identities["manager of another cluster"]);
    const table = members(3, "ab");
    expect(signer.sign(table)).to.equal(signer.sign(table));
    signer.setIdentity(identities.manager);
    expect(signer.sign(table)).to.have.nested.property(
      "signed.certificate",
      identities.manager.certificatePem,
    );
  });

  it("signs a complete table without reading the rows that it has signed before", () => {
    const signer = new TableSigner(identities.manager);
    const first = members(3, "ab");
    signer.sign(first);
    const [kept] = first.put;
    const added = members(5, "c");
    Object.defineProperty(kept, "name", { get: () => expect.fail("the row was read again") });
    const table = { ...added, put: [kept, ...added.put] } as StoreTableMessage;
    const { signed } = signer.sign(table) as StoreTableMessage;
    const source = new Member({ ...members(5, "ac"), ...(signed && { signed }) });
    expect(behind().hear(source.since(0)).names()).to.equal("ac");
  });

  it("pass from member to member, as an increment or whole", () => {
    const second = behind().hear(ahead().since(3));
    expect(second.names()).to.equal("ac");
    expect(new Member().hear(second.since(0)).names()).to.equal("ac");
  });

  it("pass in several parts, and count only when all have come", () => {
    const many = Array.from({ length: 1100 }, (_, at) => `n${at}`);
    const told = signedBy(
      "manager",
      members(4, many),
      { ...members(5, "a", ""), more: true },
      members(5, "z", ""),
    );
    const source = new Member(...told);
    const parts = source.since(0);
    expect(parts).to.have.length(2);
    const member = behind().hear(parts.slice(0, 1));
    expect(member.names()).to.equal("ab");
    expect(member.hear(parts.slice(1)).names()).to.equal(source.names());
  });

  const changes: Record<string, (delta: GossipDelta) => GossipDelta> = {
    "without a signature": ({ signed: _signed, ...delta }) => delta,
    "as routes without a signature": ({ signed: _signed, ...delta }) => ({
      ...delta,
      owner: ROUTES_NAMESPACE,
    }),
    "as the other table": (delta) => ({ ...delta, owner: ROUTES_NAMESPACE }),
    "under a higher index": (delta) => ({ ...delta, to: 99 }),
    "with a row left out": (delta) => ({ ...delta, records: delta.records.slice(1) }),
    "with a changed row": (delta) => ({
      ...delta,
      records: [...delta.records, { key: "c", value: "x", seq: 5 }],
    }),
    "with no certificate": (delta) => ({ ...delta, signed: { certificate: "", signature: "" } }),
  };
  for (const [name, change] of Object.entries(changes)) {
    it(`are refused and counted ${name}`, () => {
      const member = behind().hear(ahead().since(0).map(change));
      expect([member.names(), member.refusals]).to.deep.equal(["ab", 1]);
      expect(member.spaces.values(ROUTES_NAMESPACE)).to.deep.equal([]);
    });
  }

  for (const who of ["worker", "manager of another cluster", "manager of another root"] as const) {
    it(`are refused when a ${who} signed them`, () => {
      const member = behind().hear(ahead(who).since(0));
      expect([member.names(), member.refusals]).to.deep.equal(["ab", 1]);
    });
  }

  it("do not take a peer's numbers, which could shut out later tables (U2)", () => {
    const inflated = ahead()
      .since(3)
      .map((delta) => ({
        ...delta,
        epoch: 9,
        records: delta.records.map((one) => ({ ...one, seq: 99 })),
      }));
    const later = new Member(...signedBy("manager", members(7, "ab")));
    expect(behind().hear(inflated).hear(later.since(0)).names()).to.equal("ab");
  });

  it("are asked for whole when an increment does not lead to the signed table", () => {
    const source = new Member(...signedBy("manager", members(2, "a"), members(5, "ac")));
    const member = behind().hear(source.since(3));
    expect(member.asked).to.deep.equal([{ kind: "graft", rows: [[MEMBERS_NAMESPACE, 0, 0]] }]);
    expect(member.hear(source.since(0)).names()).to.equal("ac");
  });

  it("need no signature while the node's own table has none (U3)", () => {
    const member = new Member(members(3, "ab")).hear(new Member(members(5, "ac")).since(0));
    expect(member.names()).to.equal("ac");
  });
});
