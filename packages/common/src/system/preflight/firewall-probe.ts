/** Finds the machine's firewall, and tries whether it lets the traffic of tasks pass. */
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createInterface } from "node:readline";
import { explainUnchecked, type OnUnchecked } from "../../preflight/findings.ts";
import {
  type DroppedTaskTraffic,
  type Firewall,
  parseNftFirewall,
} from "../../preflight/firewall.ts";
import { findHostTool } from "../process/host-tool.ts";
import { readOptionalFile } from "./read-host.ts";
import { runProbe } from "./run-probe.ts";

/** Only root can read the rules, so a user learns only of ufw and firewalld. */
export async function findFirewall(): Promise<Firewall | undefined> {
  if (/^ENABLED=yes/m.test(readOptionalFile("/etc/ufw/ufw.conf"))) return { kind: "ufw" };
  if (existsSync("/run/firewalld")) {
    const { status } = await runProbe("systemctl", ["is-active", "firewalld"]);
    if (status === 0) return { kind: "firewalld" };
  }
  if (process.getuid?.() !== 0) return undefined;
  return parseNftFirewall((await runProbe("nft", ["-j", "list", "chains"])).output);
}

/** A datagram is sent this often, 100 ms apart, before it counts as dropped. */
const ATTEMPTS_MAX = 15;
const ECHO_PORT = 7;
/** Ends a peer whose parent hangs. */
const PEER_TIMEOUT_MS = 20_000;

/** Echoes datagrams. For each line "ADDRESS PORT" it prints whether that address echoes. */
const PEER_PROGRAM = `
const { createSocket } = require("dgram");
const echo = createSocket("udp4");
echo.on("message", (data, from) => echo.send(data, from.port, from.address));
echo.bind(${ECHO_PORT}, () => console.log("ready"));
require("readline").createInterface(process.stdin).on("close", process.exit).on("line", (line) => {
  const [address, port] = line.split(" ");
  const socket = createSocket("udp4");
  let attempts = 0;
  const end = (result) => { clearInterval(timer); socket.close(); console.log(result); };
  const send = () =>
    attempts++ < ${ATTEMPTS_MAX} ? socket.send("?", +port, address, () => {}) : end("dropped");
  const timer = setInterval(send, 100);
  socket.once("message", () => end("passed"));
  send();
});`;

/** Connects the namespace of process $1 as the kernel plane does. $2 is the interface's name. */
const CONNECT_SCRIPT = `set -e
ip link add "$2" type veth peer name eth0 netns "$1"
echo 1 >"/proc/sys/net/ipv4/conf/$2/forwarding"
ip address add "$3" peer "$4" dev "$2"
ip link set "$2" up
nsenter --target "$1" --net sh -ec '
  ip address add "$1" peer "$0" dev eth0; ip link set eth0 up; ip route add default via "$0"
' "$3" "$4"`;

/** A process in a network namespace of its own. Its interface ends with it. */
function startPeer(unchecked: OnUnchecked | undefined) {
  const child = spawn(findHostTool("unshare"), ["--net", process.execPath, "-e", PEER_PROGRAM], {
    env: {},
    stdio: ["pipe", "pipe", "ignore"],
    timeout: PEER_TIMEOUT_MS,
  });
  child.on("error", () => undefined);
  child.stdin.on("error", () => undefined);
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const read = async (): Promise<unknown> => (await lines.next()).value;
  // The pid makes the name and the addresses unique. RFC 3927 keeps this range from other uses.
  const { pid = 0 } = child;
  const [gateway = "", address = ""] = [0, 1].map((at) => `169.254.255.${(pid % 127) * 2 + at}`);
  return {
    gateway,
    address,
    async connect(): Promise<boolean> {
      if ((await read()) !== "ready") return false;
      const args = ["-c", CONNECT_SCRIPT, "sh", `${pid}`, `sk_${pid}`, gateway, address];
      return (await runProbe("/bin/sh", args)).status === 0;
    },
    async isDropped(to: string, port: number): Promise<boolean> {
      child.stdin.write(`${to} ${port}\n`);
      const result = await read();
      if (result === undefined)
        unchecked?.(explainUnchecked("the firewall", "the probe ended early"));
      return result === "dropped";
    },
    close: () => child.stdin.end(),
  };
}

/**
 * Sends datagrams from an interface that is named like a task's: to port 53 of this machine, and
 * to another such interface. Needs root. What cannot be tried counts as not dropped.
 */
export async function probeTaskTraffic(unchecked?: OnUnchecked): Promise<DroppedTaskTraffic> {
  const [first, second] = [startPeer(unchecked), startPeer(unchecked)];
  const server = createSocket("udp4");
  server.on("message", (data, from) => server.send(data, from.port, from.address));
  server.on("error", () => undefined);
  try {
    const connected = await Promise.all([first.connect(), second.connect()]);
    if (connected.includes(false) || first.address === second.address) {
      unchecked?.(explainUnchecked("the firewall", "cannot create the interfaces to try it"));
      return { dns: false, forwarded: false };
    }
    // Another DNS server may hold the port on all addresses.
    const isBound = await once(server.bind(53, first.gateway), "listening").catch(() => undefined);
    const [dns, forwarded] = await Promise.all([
      isBound !== undefined && first.isDropped(first.gateway, 53),
      second.isDropped(first.address, ECHO_PORT),
    ]);
    return { dns, forwarded };
  } finally {
    server.close();
    first.close();
    second.close();
  }
}
