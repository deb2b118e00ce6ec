import { clusterId, nodeId, serviceId, taskId } from "@skein/common/ids";
import type { Link, LinkReceiver, PeerIdentity } from "@skein/common/io/network";
import type { ServiceRoute } from "@skein/common/model/routes";
import { expect } from "chai";
import { EGRESS_HOST, tunnelMac } from "../kernel/names.ts";
import { readFrameDestination, readFrameSource, toInnerAddress } from "./frame.ts";
import {
  FRAMES_IDLE_MS,
  FRAMES_RETRY_MS,
  FRAMES_WAITING_MAX,
  type FrameDropReason,
  TunnelLinks,
  type TunnelPeer,
} from "./frame-links.ts";
import { FRAMES_QUEUE_BYTES_MAX } from "./frame-sender.ts";

const HERE = toInnerAddress("127.0.1.1");
const THERE = toInnerAddress("127.0.1.2");
const OTHER = nodeId("there");

/** As the kernel writes it: 8 bytes of VXLAN, then Ethernet. */
function frame(to: string, from: string, body = 0): Uint8Array {
  const macs = [tunnelMac(to), tunnelMac(from)].flatMap((mac) => mac.split(":"));
  return Uint8Array.of(8, 0, 0, 0, 0, 0, 1, 0, ...macs.map((octet) => Number(`0x${octet}`)), body);
}

function routeTo(dataAddress: string): ServiceRoute {
  const where = { taskId: taskId("one"), nodeId: OTHER, address: "10.65.0.2", dataAddress };
  return { serviceId: serviceId("web"), name: "web", ports: [], backends: [where] };
}

describe("frames between machines", () => {
  const dialled: { readonly target: TunnelPeer; readonly receiver: LinkReceiver }[] = [];
  const delivered: Uint8Array[] = [];
  const lost: FrameDropReason[] = [];
  const sent: Uint8Array[] = [];
  const closed: string[] = [];
  let queued = 0;
  let now = 1000;
  let carriage: TunnelLinks;

  const peer = (name: string): PeerIdentity => {
    return { nodeId: nodeId(name), role: "worker", clusterId: clusterId("c") };
  };
  const link: Link = {
    peer: peer("there"),
    remote: "",
    // This peer ignores marks, as one of an earlier release does.
    send: (bytes) => bytes.length === 1 || sent.push(bytes) > 0,
    queuedBytes: () => queued,
    pause: () => undefined,
    resume: () => undefined,
    close: (reason) => void closed.push(reason),
  };

  beforeEach(() => {
    for (const list of [dialled, delivered, lost, sent, closed]) list.length = 0;
    queued = 0;
    carriage = new TunnelLinks({
      self: HERE,
      dial: (target, receiver) => void dialled.push({ target, receiver }),
      deliver: (bytes) => void delivered.push(bytes),
      dropped: (why) => void lost.push(why),
      now: () => now,
    });
    carriage.routes([routeTo("127.0.1.2:4789")]);
  });

  it("name their receiver and sender", () => {
    const bytes = frame(THERE, HERE);
    expect([readFrameDestination(bytes), readFrameSource(bytes)]).to.deep.equal([
      "240.0.1.2",
      "240.0.1.1",
    ]);
    expect(readFrameDestination(bytes.slice(0, 19))).to.equal(undefined);
    // A multicast address names no machine.
    expect(
      readFrameDestination(Uint8Array.of(...bytes.slice(0, 8), 1, 0, 94, ...bytes.slice(11))),
    ).to.equal(undefined);
  });

  it("wait for the link in their order, and go straight from then on", () => {
    for (const body of [1, 2]) carriage.send(frame(THERE, HERE, body));
    expect(dialled.map(({ target }) => target.dataAddress)).to.deep.equal(["127.0.1.2:4789"]);
    dialled[0]?.receiver.opened(link);
    carriage.send(frame(THERE, HERE, 3));
    expect(sent.map((bytes) => bytes.at(-1))).to.deep.equal([1, 2, 3]);
  });

  it("are dropped and counted when there is no room or no route (F2)", () => {
    carriage.send(frame("240.9.9.9", HERE));
    for (let at = 0; at <= FRAMES_WAITING_MAX; at += 1) carriage.send(frame(THERE, HERE));
    dialled[0]?.receiver.opened(link);
    queued = FRAMES_QUEUE_BYTES_MAX;
    carriage.send(frame(THERE, HERE));
    expect(lost).to.deep.equal(["no-way", "full", "full"]);
    expect(sent).to.have.length(FRAMES_WAITING_MAX);
  });

  it("do not make a storm of dials to a machine that is gone", () => {
    carriage.send(frame(THERE, HERE));
    dialled[0]?.receiver.closed({ kind: "refused", reason: "" });
    carriage.send(frame(THERE, HERE));
    expect(dialled).to.have.length(1);
    now += FRAMES_RETRY_MS;
    carriage.send(frame(THERE, HERE));
    expect(dialled).to.have.length(2);
  });

  it("are taken from the machine's own node alone (F1)", () => {
    expect(carriage.accept(peer("stranger"), THERE)).to.equal("240.0.1.2 belongs to another node");
    const accepted = carriage.accept(peer("there"), THERE);
    if (typeof accepted === "string") throw new Error(accepted);
    accepted.opened(link);
    accepted.message(frame(HERE, THERE, 7));
    accepted.message(frame(HERE, "240.0.1.3", 8));
    expect(delivered.map((bytes) => bytes.at(-1))).to.deep.equal([7]);
    expect(lost).to.deep.equal(["foreign"]);
  });

  it("are not taken from a node that claims to be the outside", () => {
    expect(carriage.accept(peer("there"), EGRESS_HOST)).to.be.a("string");
  });

  it("reach a machine whose only task is not in rotation", () => {
    const route = routeTo("127.0.1.2:4789");
    carriage.routes([{ ...route, backends: [], expected: route.backends }]);
    carriage.send(frame(THERE, HERE));
    expect(dialled).to.have.length(1);
  });

  it("go back by the link they came on, even to a machine that is in no table", () => {
    carriage.routes([]);
    const accepted = carriage.accept(peer("there"), THERE);
    if (typeof accepted === "string") throw new Error(accepted);
    accepted.opened(link);
    carriage.send(frame(THERE, HERE, 5));
    expect(sent.map((bytes) => bytes.at(-1))).to.deep.equal([5]);
    expect(dialled).to.have.length(0);
  });

  it("go back by the older link if the peer gives up a newer one", () => {
    carriage.routes([]);
    const [older, newer] = [1, 2].map(() => carriage.accept(peer("there"), THERE));
    if (typeof older !== "object" || typeof newer !== "object") throw new Error("refused");
    older.opened(link);
    newer.opened({ ...link, send: () => false });
    newer.closed({ kind: "closed", reason: "another route connected first" });
    carriage.send(frame(THERE, HERE, 5));
    expect(sent.map((bytes) => bytes.at(-1))).to.deep.equal([5]);
  });

  it("close an idle link only if either end can dial again", () => {
    const here = routeTo("127.0.1.1:4789");
    const there = routeTo("127.0.1.2:4789");
    for (const [routes, expected] of [
      [[there], []],
      [[here], []],
      [[here, there], ["idle"]],
    ] as const) {
      carriage.routes([there]);
      carriage.send(frame(THERE, HERE));
      dialled[0]?.receiver.opened(link);
      carriage.routes(routes);
      now += FRAMES_IDLE_MS + 1;
      carriage.sweep();
      expect(closed).to.deep.equal(expected);
    }
  });
});
