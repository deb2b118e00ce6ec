/** Tries the private APIs around plain sockets. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fstatSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { bindWithoutListening, getSocketHandle } from "@skein/common/system/bound-socket";
import type { Conn, TcpBackend } from "../dataplane/shell/sockets/conn.ts";
import {
  chooseTcpBackend,
  connectRaw,
  loadTcpBinding,
  NO_TCP_BINDING,
  type TcpHandle,
} from "../dataplane/shell/sockets/raw-tcp.ts";
import { getServerDescriptor } from "../engine/mounts/server-descriptor.ts";
import type { ToSocketBroker } from "../planes/rootless/socket-broker.ts";
import { receiveUnacknowledged } from "../planes/rootless/unacknowledged-handles.ts";
import { accept, check, checkEcho, checkReset, LOOPBACK, openServer } from "./loopback.ts";

/** More than a socket's send buffer holds by default, so that a write completes later. */
const LARGE_BYTES = 5 * 1024 * 1024;

/** The type refuses a method that is missing here. The callbacks are tried by use. */
const HANDLE_METHODS: Readonly<Record<Exclude<keyof TcpHandle, `on${string}`>, true>> = {
  readStart: true,
  readStop: true,
  useUserBuffer: true,
  writeBuffer: true,
  writev: true,
  writeLatin1String: true,
  shutdown: true,
  close: true,
  reset: true,
  connect: true,
  connect6: true,
  bind: true,
  setNoDelay: true,
  setKeepAlive: true,
  getsockname: true,
  getpeername: true,
};

/** Returns both ends of a connection that `dial` opens to a server of the probe. */
async function dialOwnServer(dial: TcpBackend["connect"]): Promise<[Conn, Socket]> {
  const [server, port] = await openServer();
  const dialled = new Promise<Conn>((resolve, reject) => {
    dial(LOOPBACK, port, (result) =>
      "error" in result ? reject(new Error(result.error)) : resolve(result),
    );
  });
  return Promise.all([dialled, accept(server)]);
}

/** Returns both ends of a connection that the proxy's backend has accepted. */
export async function acceptOwnClient(attemptsLeft = 2): Promise<[Conn, Socket]> {
  // A backend does not tell its port, so it takes over one that the kernel has chosen.
  // Another process may get that port first.
  const [placeholder, port] = await openServer();
  placeholder.close();
  return new Promise((resolve, reject) => {
    let client: Socket;
    chooseTcpBackend().listen(
      { host: LOOPBACK, port },
      {
        listening: () => {
          client = connect({ host: LOOPBACK, port, allowHalfOpen: true });
        },
        failed: (error) =>
          attemptsLeft > 0 ? resolve(acceptOwnClient(attemptsLeft - 1)) : reject(new Error(error)),
        accepted: (conn) => resolve([conn, client]),
      },
    );
  });
}

/** Without raw handles this tries the fallback, and passes. */
export async function tryProxy(): Promise<void> {
  const [accepted, client] = await acceptOwnClient();
  check(accepted.peer().address === LOOPBACK, "a connection has no peer");
  await checkEcho(accepted, client, LARGE_BYTES);
  await checkReset(...(await dialOwnServer(chooseTcpBackend().connect)));
}

/** The real helper, but in this process's network. */
function askSocketBroker(request: ToSocketBroker): ChildProcess {
  const broker = fork(new URL("./door.mjs", import.meta.url), { stdio: "ignore" });
  broker.once("exit", () => check(false, "the socket broker exited"));
  broker.send(request);
  return broker;
}

export async function tryRawSockets(): Promise<void> {
  const binding = loadTcpBinding();
  check(binding !== undefined, NO_TCP_BINDING);
  const broker = askSocketBroker({ kind: "tcp", host: LOOPBACK, id: 1 });
  const [reply, handle] = await once(broker, "message");
  check(handle !== undefined, reply.error ?? "no socket arrived");
  for (const name of Object.keys(HANDLE_METHODS))
    check(typeof handle[name] === "function", `a handle has no ${name}`);

  const [conn, peer] = await dialOwnServer((host, port, done) =>
    connectRaw(binding, handle, { host, port }, done),
  );
  const local: { port?: number } = {};
  handle.getsockname(local);
  check(local.port === peer.remotePort, "a handle does not know its port");
  await checkEcho(conn, peer, 1);
}

export async function tryRawChannel(): Promise<void> {
  const binding = loadTcpBinding();
  // Then no socket is passed at all, which `tryRawSockets` reports.
  if (binding === undefined) return;
  const broker = askSocketBroker({ kind: "spares", ids: [1] });
  const received = receiveUnacknowledged(binding, broker);
  await once(broker, "message");
  check(received.length === 1, "no socket arrived without an acknowledgement");
}

export async function tryServerDescriptor(): Promise<void> {
  // Only Linux has mounts, and abstract names, which leave no file behind.
  if (process.platform !== "linux") return;
  const server = createServer().listen(`\0skein-probe-${crypto.randomUUID()}`);
  await once(server, "listening");
  check(fstatSync(getServerDescriptor(server)).isSocket(), "the descriptor is not a socket");
}

/** A local cluster's launcher binds, and its nodes listen on the descriptor. */
export async function tryBoundSockets(): Promise<void> {
  const handle = bindWithoutListening(LOOPBACK, 0);
  check(typeof handle !== "number", "the bind failed");
  const local: { port?: number } = {};
  handle.getsockname(local);
  const server = createServer().listen({ fd: handle.fd });
  await once(server, "listening");
  const client = connect(local.port ?? 0, LOOPBACK);
  await accept(server);
  check(getSocketHandle(client).fd >= 0, "a socket has no descriptor");
  const second = bindWithoutListening(LOOPBACK, local.port ?? 0);
  check(typeof second === "number", "a port was bound twice");
}
