/**
 * Loads the preload into this process, as a task would. Its patches fail in silence, so each is
 * judged by where a socket ends up. What is not redirected reaches the probe's own decoy.
 */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createRequire } from "node:module";
import { connect, type Server, type Socket } from "node:net";
import { accept, check, LOOPBACK, openServer } from "./loopback.ts";

/** Loopback addresses that no node or task gets. */
const TASK_ADDRESS = "127.255.255.253";
const RELAY_ADDRESS = "127.255.255.252";

export async function tryPreload(): Promise<void> {
  const [decoy, port] = await openServer();
  decoy.on("connection", () => check(false, "a connection was not redirected"));
  // macOS has only one loopback address.
  const own = await openServer(TASK_ADDRESS, port).catch(() => undefined);
  if (own === undefined) return tryPortMap(port);

  const [relay, relayPort] = await openServer(RELAY_ADDRESS);
  loadPreload({ SKEIN_HOST: TASK_ADDRESS, SKEIN_RELAY: `${RELAY_ADDRESS}:${relayPort}` });
  await checkRedirected(port, own[0]);
  own[0].close();
  await checkRelayed(port, relay);
  await checkUdp();
}

async function tryPortMap(port: number): Promise<void> {
  const [own, ownPort] = await openServer();
  loadPreload({ SKEIN_HOST: LOOPBACK, SKEIN_PORT_MAP: `${port}:${ownPort}` });
  await checkRedirected(port, own);
}

function loadPreload(variables: Readonly<Record<string, string>>): void {
  Object.assign(process.env, { SKEIN_LOCALHOST: "", SKEIN_PORT_MAP: "" }, variables);
  createRequire(import.meta.url)("../preload/listen.cjs");
}

async function checkRedirected(port: number, own: Server): Promise<void> {
  const client = connect(port, LOOPBACK);
  await Promise.all([accept(own), once(client, "connect")]);
  const isUnchanged = client.remoteAddress === LOOPBACK && client.remotePort === port;
  check(isUnchanged, "a connection shows another peer");
}

/** Plays the node's part of the protocol in direct-relay.ts. */
async function checkRelayed(port: number, relay: Server): Promise<void> {
  connect(port, LOOPBACK);
  const asking = await accept(relay);
  await checkSays(asking, "dial");
  asking.end("ticket 1");
  await checkSays(await accept(relay), "claim 1");
}

async function checkSays(socket: Socket, words: string): Promise<void> {
  const [bytes] = await once(socket, "data");
  check(String(bytes).startsWith(words), `the relay got no "${words}"`);
}

async function checkUdp(): Promise<void> {
  // The preload leaves port 0 where it is.
  const decoy = createSocket("udp4").bind(0, LOOPBACK);
  await once(decoy, "listening");
  decoy.on("message", () => check(false, "a datagram was not redirected"));
  const { port } = decoy.address();
  const own = createSocket("udp4").bind(port, LOOPBACK);
  await once(own, "listening");

  decoy.send("sent", port, LOOPBACK);
  await once(own, "message");
  decoy.connect(port, LOOPBACK, () => decoy.send("connected"));
  await once(own, "message");
}
