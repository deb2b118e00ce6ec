/** One published port of a standalone container. The worker listens and proxies to it. */
import dgram from "node:dgram";
import { once } from "node:events";
import net from "node:net";
import type { PortBinding } from "@skein/common/api/container-standalone";

/** TCP connections or UDP clients at one published port of a container. */
const CONTAINER_PORT_CLIENTS_MAX = 4096;
/** A UDP client of a published port is forgotten after this idle time, as in docker-proxy. */
const UDP_FLOW_IDLE_MS = 90_000;

export interface PortProxy {
  /** Holds the actual port, also when the system chose it. */
  readonly binding: PortBinding;
  close(): void;
}

export async function openTcpProxy(
  binding: PortBinding,
  connect: (client: string | undefined) => Promise<net.Socket>,
): Promise<PortProxy> {
  const clients = new Set<net.Socket>();
  const server = net.createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    clients.add(client);
    client.on("error", () => client.destroy());
    client.once("close", () => clients.delete(client));
    connect(client.remoteAddress).then(
      (inner) => spliceSockets(client, inner),
      () => client.destroy(),
    );
  });
  server.maxConnections = CONTAINER_PORT_CLIENTS_MAX;
  await once(
    server.listen({ port: binding.hostPort, host: binding.hostIp, ipv6Only: true }),
    "listening",
  );
  // A listening TCP server has an address.
  const { port } = server.address() as net.AddressInfo;
  const close = (): void => {
    server.close();
    // The container's last answer may still be on its way.
    for (const client of clients) client.setTimeout(1000, () => client.destroy());
  };
  return { binding: { ...binding, hostPort: port }, close };
}

export function spliceSockets(client: net.Socket, inner: net.Socket): void {
  inner.on("error", () => client.destroy());
  if (client.destroyed) return void inner.destroy();
  inner.allowHalfOpen = true;
  inner.setNoDelay(true);
  client.once("close", () => (client.readableEnded ? inner.destroySoon() : inner.destroy()));
  client.pipe(inner).pipe(client);
}

/** Datagrams that are sent to `destination` reach the container, from the client's address. */
export interface ContainerUdpSocket {
  readonly socket: dgram.Socket;
  readonly destination: string;
}

interface Flow {
  /** The container's address when the flow began. */
  readonly target: string;
  /** Resolves to undefined if the socket could not be opened. Datagrams are then dropped. */
  readonly inner: Promise<ContainerUdpSocket | undefined>;
  readonly idle: NodeJS.Timeout;
}

/** Each client gets its own socket towards the container, so replies can be routed back. */
export async function openUdpProxy(
  binding: PortBinding,
  open: (target: string, client: string) => Promise<ContainerUdpSocket>,
  address: () => string | undefined,
): Promise<PortProxy> {
  const outer = dgram.createSocket(net.isIPv6(binding.hostIp) ? "udp6" : "udp4");
  const flows = new Map<string, Flow>();
  const closeFlow = (key: string): void => {
    const flow = flows.get(key);
    flows.delete(key);
    clearTimeout(flow?.idle);
    void flow?.inner.then((inner) => inner?.socket.close());
  };
  const openFlow = (key: string, from: dgram.RemoteInfo, target: string): Flow => {
    const idle = setTimeout(() => closeFlow(key), UDP_FLOW_IDLE_MS);
    const onReply = (data: Buffer): void => {
      idle.refresh();
      outer.send(data, from.port, from.address);
    };
    const inner = open(target, from.address).then(
      (opened) => {
        opened.socket.on("message", onReply).on("error", () => closeFlow(key));
        return opened;
      },
      () => undefined,
    );
    return { target, inner, idle };
  };
  outer.on("message", (data, from) => {
    // A reply to port 0 would throw.
    if (from.port === 0) return;
    const key = `${from.address} ${from.port}`;
    const target = address();
    if (target === undefined || (!flows.has(key) && flows.size >= CONTAINER_PORT_CLIENTS_MAX))
      return;
    if (flows.get(key)?.target !== target) closeFlow(key);
    const flow = flows.get(key) ?? openFlow(key, from, target);
    flows.set(key, flow);
    flow.idle.refresh();
    void flow.inner.then((inner) => inner?.socket.send(data, binding.port, inner.destination));
  });
  const close = (): void => {
    for (const key of flows.keys()) closeFlow(key);
    outer.close();
  };
  await once(outer.bind(binding.hostPort, binding.hostIp), "listening").catch((error: unknown) => {
    close();
    throw error;
  });
  outer.on("error", () => undefined); // A datagram is lost.
  return { binding: { ...binding, hostPort: outer.address().port }, close };
}
