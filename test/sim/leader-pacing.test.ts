/** How a large cluster paces the writes and probes of its leader, and an election. */
import { must } from "@skein/common/assert";
import { nodeId, sessionId } from "@skein/common/ids";
import { NodeProber, PROBE_BURST_MAX, PROBE_WINDOW_MS } from "@skein/manager/leader/node-prober";
import { SEND_QUEUE_MAX, WorkerSendQueue } from "@skein/manager/leader/send-queue";
import { createStore } from "@skein/manager/store/store";
import { expect } from "chai";
import { Endpoint } from "./sim-network.ts";
import { VirtualClock } from "./virtual-clock.ts";
import { World } from "./world/world.ts";

describe("the leader's send queue", () => {
  function send(count: number, bytes: Uint8Array) {
    const clock = new VirtualClock();
    const queue = new WorkerSendQueue(clock);
    const written: (number | string)[] = [];
    const link = (at: number) => ({
      send: () => written.push(at) > 0,
      close: (reason: string) => void written.push(reason),
    });
    for (let at = 0; at < count; at += 1) queue.add({ link: link(at), bytes });
    queue.add({ link: link(0), closeReason: "closed" });
    return { clock, queue, written };
  }

  it("writes a small broadcast at once, without a timer", () => {
    const { clock, written } = send(50, new Uint8Array(1000));
    expect(written).to.have.lengthOf(51);
    expect(clock.step()).to.equal(false);
  });

  it("yields during a large broadcast, and keeps the order across links", () => {
    const { clock, written } = send(10, new Uint8Array(2 ** 20));
    expect(written).to.have.lengthOf(4);
    clock.step();
    expect(written).to.have.lengthOf(8);
    clock.run();
    expect(written).to.deep.equal([...Array(10).keys(), "closed"]);
  });

  it("writes the oldest messages at its limit, and none after it is closed", () => {
    const { clock, queue, written } = send(SEND_QUEUE_MAX + 9, new Uint8Array(2 ** 20));
    queue.close();
    clock.run();
    expect(written).to.deep.equal([...Array(10).keys()]);
  });
});

describe("the leader's probes", () => {
  it("begin at a limited rate, and skip a node whose session has changed", () => {
    const clock = new VirtualClock();
    const times: number[] = [];
    const since = clock.now();
    const dial = () => {
      times.push(clock.now() - since);
      return { cancel: () => undefined };
    };
    const prober = new NodeProber(
      { view: createStore().view, clock, network: { dial } },
      () => undefined,
    );
    const probe = { kind: "probe", address: "w:7946" } as const;
    for (let at = 0; at <= 2 * PROBE_BURST_MAX; at += 1)
      prober.probe({ ...probe, nodeId: nodeId(`w${at}`) });
    prober.probe({ ...probe, nodeId: nodeId("other"), session: sessionId("ended") });
    clock.run();
    const burst = (at: number): number[] => Array(PROBE_BURST_MAX).fill(at);
    expect(times).to.deep.equal([...burst(0), ...burst(PROBE_WINDOW_MS), 2 * PROBE_WINDOW_MS]);
  });
});

describe("an election among 60 nodes", () => {
  const { dial } = Endpoint.prototype;
  afterEach(() => {
    Endpoint.prototype.dial = dial;
  });

  it("sends each node to the next leader first, and marks none down", () => {
    const world = new World({ seed: 1, managers: 3, workers: 57 });
    const areConnected = () => world.nodes.every((node) => node.hasSession);
    world.start();
    world.until("sessions", 30_000, () => areConnected() && world.everyManagerVotes());
    world.run(3000);
    const firstDials = new Map<Endpoint, string>();
    Endpoint.prototype.dial = function record(target, receiver) {
      if (target.path === "/dispatch" && !firstDials.has(this))
        firstDials.set(this, target.address);
      return dial.call(this, target, receiver);
    };
    must(world.leader(), "a leader").killManager(false);
    world.until("first dials", 5000, () => firstDials.size === world.nodes.length);
    world.until("new sessions", 5000, areConnected);
    const { leader, view } = must(world.leader()?.manager, "the next leader");
    expect(new Set(firstDials.values())).to.deep.equal(new Set([leader?.address]));
    expect(view.nodes.list().filter(({ status }) => status.state !== "ready")).to.deep.equal([]);
  });
});
