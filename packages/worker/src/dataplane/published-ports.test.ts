import { instant } from "@skein/common/time";
import { expect } from "chai";
import { LISTEN_RETRY_MS } from "../limits.ts";
import { type PortEffect, PublishedPorts, type PublishedSocketId } from "./published-ports.ts";

const T0 = instant(0);
const IN_USE = "listen EADDRINUSE: address already in use 127.0.0.1:8080";

describe("published ports", () => {
  it("opens what is published, tells when it is served, closes the rest", () => {
    const ports = onOneAddress();
    expect(formatEffects(ports.reconcile([80, 8080]))).to.deep.equal([
      "open-port 80 10.0.0.1",
      "open-port 8080 10.0.0.1",
    ]);
    expect(formatEffects(ports.opened(at(80)))).to.deep.equal(["listening 80"]);
    expect(formatEffects(ports.reconcile([8080]))).to.deep.equal([
      "close-port 80 10.0.0.1",
      "unlistened 80",
    ]);
    expect(formatEffects(ports.reconcile([]))).to.deep.equal(["close-port 8080 10.0.0.1"]);
  });

  it("names a failed socket until it opens or is no longer published", () => {
    const ports = onOneAddress();
    ports.reconcile([80, 8080]);
    expect(ports.findFailure()).to.equal(undefined);
    for (const port of [80, 8080]) ports.failed(T0, at(port), "in use");
    ports.wake(instant(LISTEN_RETRY_MS));
    expect(ports.findFailure()).to.equal("80/tcp on 10.0.0.1 (in use)");
    ports.opened(at(80));
    expect(ports.findFailure()).to.equal("8080/tcp on 10.0.0.1 (in use)");
    ports.reconcile([80]);
    expect(ports.findFailure()).to.equal(undefined);
  });

  it("decides nothing when nothing changed", () => {
    const ports = onOneAddress();
    ports.reconcile([80]);
    expect(ports.reconcile([80])).to.deep.equal([]);
  });

  it("retries a failed port every 2 s and reports the reason once", () => {
    const ports = onOneAddress();
    ports.reconcile([8080]);
    expect(formatEffects(ports.failed(T0, at(8080), IN_USE))).to.deep.equal([
      `listen-failed 8080 ${IN_USE}`,
    ]);
    expect(ports.wakeAt()).to.equal(LISTEN_RETRY_MS);
    expect(ports.wake(instant(LISTEN_RETRY_MS - 1))).to.deep.equal([]);
    expect(formatEffects(ports.wake(instant(LISTEN_RETRY_MS)))).to.deep.equal([
      "open-port 8080 10.0.0.1",
    ]);
    expect(ports.failed(instant(LISTEN_RETRY_MS), at(8080), IN_USE)).to.deep.equal([]);
    expect(formatEffects(ports.wake(instant(2 * LISTEN_RETRY_MS)))).to.deep.equal([
      "open-port 8080 10.0.0.1",
    ]);
    expect(formatEffects(ports.opened(at(8080)))).to.deep.equal(["listening 8080"]);
    expect(ports.wakeAt()).to.equal(undefined);
  });

  it("reports a new reason, and the same one again after the port was served", () => {
    const ports = onOneAddress();
    ports.reconcile([80]);
    ports.failed(T0, at(80), "listen EACCES: permission denied");
    ports.wake(instant(LISTEN_RETRY_MS));
    expect(formatEffects(ports.failed(T0, at(80), IN_USE))).to.deep.equal([
      `listen-failed 80 ${IN_USE}`,
    ]);
    ports.wake(instant(LISTEN_RETRY_MS));
    ports.opened(at(80));
    const broke = formatEffects(ports.failed(T0, at(80), IN_USE));
    expect(broke).to.deep.equal(["unlistened 80", `listen-failed 80 ${IN_USE}`]);
  });

  it("does not close what never opened, and forgets its retry", () => {
    const ports = onOneAddress();
    ports.reconcile([80]);
    ports.failed(T0, at(80), IN_USE);
    expect(ports.reconcile([])).to.deep.equal([]);
    expect(ports.wakeAt()).to.equal(undefined);
  });

  it("adopts a handed socket of a published port, drops another, closes it with the port", () => {
    const ports = onOneAddress();
    expect(formatEffects(ports.handed(80, 17))).to.deep.equal(["drop-socket 17"]);
    ports.reconcile([80]);
    expect(formatEffects(ports.handed(80, 17))).to.deep.equal(["adopt-socket 80 17"]);
    expect(formatEffects(ports.handed(80, 18))).to.deep.equal([
      "close-handed 80",
      "adopt-socket 80 18",
    ]);
    ports.failed(T0, at(80), IN_USE);
    expect(formatEffects(ports.reconcile([]))).to.deep.equal(["close-handed 80"]);
  });

  it("ignores events for a port that is not published", () => {
    const ports = onOneAddress();
    expect(ports.opened(at(80))).to.deep.equal([]);
    expect(ports.failed(T0, at(80), IN_USE)).to.deep.equal([]);
  });

  it("follows the addresses, and leaves the sockets on the others open", () => {
    const ports = onOneAddress();
    ports.reconcile([80]);
    ports.opened(at(80));
    expect(formatEffects(ports.setHosts(["10.0.0.1", "::1"]))).to.deep.equal(["open-port 80 ::1"]);
    expect(ports.opened(at(80, "::1"))).to.deep.equal([]);
    expect(formatEffects(ports.setHosts(["::1"]))).to.deep.equal(["close-port 80 10.0.0.1"]);
    expect(formatEffects(ports.setHosts([]))).to.deep.equal(["close-port 80 ::1", "unlistened 80"]);
  });

  it("serves a port that is taken on one address, and retries only that one", () => {
    const ports = new PublishedPorts();
    ports.setHosts(["10.0.0.1", "127.0.0.1"]);
    ports.reconcile([80]);
    expect(ports.opened(at(80))).to.deep.equal([]);
    expect(formatEffects(ports.failed(T0, at(80, "127.0.0.1"), IN_USE))).to.deep.equal([
      "listening 80",
      `listen-failed 80 ${IN_USE}`,
    ]);
    const retried = formatEffects(ports.wake(instant(LISTEN_RETRY_MS)));
    expect(retried).to.deep.equal(["open-port 80 127.0.0.1"]);
  });

  it("competes for a UDP port on 127.0.0.1 with the host's other nodes, without a report", () => {
    const ports = new PublishedPorts("udp");
    ports.setHosts(["127.0.1.2"]);
    expect(formatEffects(ports.reconcile([53]))).to.include("open-port 53 udp 127.0.0.1");
    expect(ports.failed(T0, at(53, "127.0.0.1"), IN_USE)).to.deep.equal([]);
    expect(ports.wakeAt()).to.equal(LISTEN_RETRY_MS);
  });
});

describe("a port with a loopback address (L5)", () => {
  const own = new Map([[80, "127.0.0.1"]]);

  it("listens there only, whatever the node's addresses are, and tells no launcher", () => {
    const ports = onOneAddress();
    expect(formatEffects(ports.reconcile([80], own))).to.deep.equal(["open-port 80 127.0.0.1"]);
    expect(ports.opened(at(80, "127.0.0.1"))).to.deep.equal([]);
    expect(ports.setHosts(["10.0.0.1", "10.0.0.2"])).to.deep.equal([]);
    expect(formatEffects(ports.handed(80, 7))).to.deep.equal(["drop-socket 7"]);
    expect(ports.openCount()).to.equal(1);
  });

  it("is left to a launcher while that lives, and reported with its address", () => {
    const ports = onOneAddress();
    ports.setLauncher(true);
    expect(formatEffects(ports.reconcile([80], own))).to.deep.equal(["listening 80 127.0.0.1"]);
    expect(formatEffects(ports.handed(80, 7))).to.deep.equal(["adopt-socket 80 7"]);
    expect(formatEffects(ports.withdraw())).to.deep.equal(["close-handed 80"]);
    expect(formatEffects(ports.reconcile([]))).to.deep.equal(["unlistened 80 127.0.0.1"]);

    ports.reconcile([80], own);
    ports.handed(80, 8);
    expect(formatEffects(ports.setLauncher(false))).to.deep.equal([
      "open-port 80 127.0.0.1",
      "unlistened 80 127.0.0.1",
    ]);
  });

  it("first closes the sockets that it had while it was public", () => {
    const ports = onOneAddress();
    ports.reconcile([80]);
    ports.opened(at(80));
    ports.handed(80, 7);
    expect(formatEffects(ports.reconcile([80], own))).to.deep.equal([
      "close-port 80 10.0.0.1",
      "unlistened 80",
      "close-handed 80",
      "open-port 80 127.0.0.1",
    ]);
  });

  it("is reported as taken, unless another node of the host may have it", () => {
    const fail = (host: string): readonly string[] => {
      const ports = new PublishedPorts();
      ports.setHosts([host]);
      ports.reconcile([80], own);
      const effects = ports.failed(T0, at(80, "127.0.0.1"), IN_USE);
      expect(ports.wakeAt()).to.equal(LISTEN_RETRY_MS);
      return formatEffects(effects);
    };
    expect(fail("10.0.0.1")).to.deep.equal([`listen-failed 80 ${IN_USE}`]);
    expect(fail("127.0.1.2")).to.deep.equal([]);
  });
});

function onOneAddress(): PublishedPorts {
  const ports = new PublishedPorts();
  ports.setHosts(["10.0.0.1"]);
  return ports;
}

function at(publishedPort: number, host = "10.0.0.1"): PublishedSocketId {
  return { publishedPort, host };
}

function formatEffects(effects: readonly PortEffect[]): readonly string[] {
  return effects.map((effect) => {
    if (effect.kind !== "post") return [effect.kind, ...Object.values(effect).slice(1)].join(" ");
    return Object.values(effect.message).join(" ");
  });
}
