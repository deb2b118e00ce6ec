/** Makes a server boot without its address, its name server and its clock, and gives them back. */
import type { BridgedHosts } from "../../hosts/network.ts";
import { BUSYBOX } from "../../images/busybox.ts";
import { listFaketimeVariables } from "../../support/faketime.ts";
import type { Server } from "../../support/server.ts";

/** Only the next boot runs this script. */
const NEXT_BOOT = "/var/lib/next-boot";
const CLOCK = "/var/lib/clock";

/** The image `box`. */
export const IMPORT_BOX = `mkdir -p /run/box/bin; cp ${BUSYBOX} /run/box/bin/busybox
  for name in sh sleep nslookup; do ln -s busybox /run/box/bin/$name; done
  tar -c -C /run/box . | docker import - box`;

/** A second interface, which leads nowhere. */
export function getPublicAddress({ at }: Server): string {
  return `203.0.113.${at}`;
}

/** Adds the public interface, and lets `runAtNextBoot` work. */
export async function prepareLateBoots(server: Server): Promise<void> {
  await server.addStartupCommand(`ip link add public type veth peer name uplink
    ip address add ${getPublicAddress(server)}/24 dev public
    ip link set public up; ip link set uplink up
    echo +0d >${CLOCK}
    if [ -e ${NEXT_BOOT} ]; then sh -e ${NEXT_BOOT}; rm ${NEXT_BOOT}; fi`);
}

/** From the node's next start. */
export async function giveOwnClock(server: Server): Promise<void> {
  await server.sh(`mkdir -p /etc/systemd/system/skein.service.d
    printf '[Service]\\nEnvironment=${listFaketimeVariables(CLOCK).join(" ")}\\n' \\
      >/etc/systemd/system/skein.service.d/clock.conf`);
}

/** Runs the command before the node starts. */
export async function runAtNextBoot(server: Server, line: string): Promise<void> {
  await server.sh(`cat >>${NEXT_BOOT} <<'END'\n${line}\nEND`);
}

/** Something that a server may lack at its boot. Both are shell commands. */
export interface Lack {
  readonly cause?: string;
  readonly end: string;
}

/** Meanwhile the interface has only an IPv6 address, or nothing. */
export function lackAddress(hosts: BridgedHosts, { at, address }: Server, hasIpv6: boolean): Lack {
  const ipv6 = hasIpv6 ? `; ip address add ${hosts.address6(at)}/64 dev eth0 nodad` : "";
  return {
    cause: `ip address del ${address}/24 dev eth0${ipv6}`,
    end: `ip address add ${address}/24 dev eth0`,
  };
}

/** A machine without a battery starts in the past, before its certificates were issued. */
export function lackClock(daysBehind: number): Lack {
  const set = (offset: string) => `echo ${offset} >${CLOCK}.new; mv ${CLOCK}.new ${CLOCK}`;
  return { cause: set(`-${daysBehind}d`), end: set("+0d") };
}

export function lackNameServer(address: string): Lack {
  return { cause: ": >/etc/resolv.conf", end: `echo nameserver ${address} >/etc/resolv.conf` };
}

/** Another program listens on the TCP port, on all addresses. */
export function lackPort(port: number): Lack {
  return {
    cause: `systemd-run -q -u other -p Type=forking ${BUSYBOX} httpd -p 0.0.0.0:${port}`,
    end: "systemctl stop other",
  };
}
