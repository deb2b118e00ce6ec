/**
 * In a local cluster that other machines have joined, the leader marks the ports that those
 * machines must not open to their network. Each node reads the marks for its own machine.
 */
import { HTTP_PORT, HTTPS_PORT } from "@skein/common/model/domain";
import type { LoopbackPort, ServiceRoute, Transport } from "@skein/common/model/routes";

/** The routes as a node serves them. `isLocalNode` is true on the machine of `skein up`. */
export function applyLocalPorts(
  routes: readonly ServiceRoute[],
  isLocalNode: boolean,
): readonly ServiceRoute[] {
  if (!routes.some(hasMarks)) return routes;
  if (isLocalNode) return routes.map((route) => (hasMarks(route) ? unmark(route) : route));
  const open = new Set(routes.flatMap(listOpenPortKeys));
  return routes.map((route) => (hasMarks(route) ? keepClosed(route, open) : route));
}

function hasMarks({ loopbackPorts = [], domain }: ServiceRoute): boolean {
  return domain?.isLocal === true || loopbackPorts.some(({ isLocal }) => isLocal);
}

/** A local node is on loopback anyway. So a join reopens no socket, and `--listen` applies. */
function unmark({ loopbackPorts = [], ...route }: ServiceRoute): ServiceRoute {
  const listMarked = (transport: Transport) =>
    loopbackPorts
      .filter(({ isLocal, protocol }) => isLocal && protocol === transport)
      .map(({ publishedPort, targetPort }) => ({ publishedPort, targetPort }));
  return {
    ...route,
    ports: [...route.ports, ...listMarked("tcp")],
    udpPorts: [...(route.udpPorts ?? []), ...listMarked("udp")],
    loopbackPorts: loopbackPorts.filter(({ isLocal }) => !isLocal),
  };
}

/** Services on one port share its sockets. Where another one opens them, this one is left out. */
function keepClosed(
  { loopbackPorts = [], domain, ...route }: ServiceRoute,
  open: ReadonlySet<string>,
): ServiceRoute {
  const isLeftOut = ({ isLocal, protocol, publishedPort }: LoopbackPort): boolean =>
    isLocal === true && open.has(`${publishedPort}/${protocol}`);
  return {
    ...route,
    loopbackPorts: loopbackPorts.filter((port) => !isLeftOut(port)),
    ...(domain && !domain.isLocal && { domain }),
  };
}

function listOpenPortKeys({ ports, udpPorts = [], domain }: ServiceRoute): readonly string[] {
  const ofDomain = domain && !domain.isLocal ? [HTTP_PORT, HTTPS_PORT] : [];
  return [
    ...[...ports.map(({ publishedPort }) => publishedPort), ...ofDomain].map(
      (port) => `${port}/tcp`,
    ),
    ...udpPorts.map(({ publishedPort }) => `${publishedPort}/udp`),
  ];
}
