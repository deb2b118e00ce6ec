/** Reads and writes the machine's forwarding settings. `../forwarding.ts` has the rules. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import {
  type ForwardingSettings,
  listInterfacesToForward,
  SKEIN_FORWARDING,
  type TaskOnlyForwarding,
} from "../forwarding.ts";
import { INTERFACE_PREFIX } from "../names.ts";

const IPV4 = "/proc/sys/net/ipv4/conf";
const IPV6 = "/proc/sys/net/ipv6/conf";

export function readForwarding(): ForwardingSettings {
  const ipv4 = new Map<string, number>();
  for (const name of listInterfaces(IPV4)) {
    const value = readSetting(`${IPV4}/${name}/forwarding`);
    if (value !== undefined) ipv4.set(name, value);
  }
  return { ipv4, ipv6: readSetting(`${IPV6}/all/forwarding`) };
}

/** Call this only after the rules for `restricted` are loaded. */
export function enableForwarding(restricted: TaskOnlyForwarding): void {
  const settings = readForwarding();
  for (const name of listInterfacesToForward(settings, restricted)) {
    writeSetting(`${IPV4}/${name}/forwarding`, SKEIN_FORWARDING);
  }
  if (!restricted.ipv6 || settings.ipv6 !== 0) return;
  // With forwarding, an interface ignores router advertisements unless `accept_ra` is 2.
  for (const name of listInterfaces(IPV6)) {
    const path = `${IPV6}/${name}/accept_ra`;
    if (!name.startsWith(INTERFACE_PREFIX) && readSetting(path) === 1) writeSetting(path, 2);
  }
  writeSetting(`${IPV6}/all/forwarding`, SKEIN_FORWARDING);
}

/** Turns off what Skein has turned on. */
export function disableForwarding(): void {
  const { ipv4, ipv6 } = readForwarding();
  for (const [name, value] of ipv4) {
    if (value === SKEIN_FORWARDING) writeSetting(`${IPV4}/${name}/forwarding`, 0);
  }
  if (ipv6 === SKEIN_FORWARDING) writeSetting(`${IPV6}/all/forwarding`, 0);
}

function listInterfaces(directory: string): readonly string[] {
  return readdirSync(directory).filter((name) => name !== "all" && name !== "default");
}

function readSetting(path: string): number | undefined {
  return ignoreMissing(() => Number(readFileSync(path, "latin1")));
}

function writeSetting(path: string, value: number): void {
  ignoreMissing(() => writeFileSync(path, String(value)));
}

/** An interface may disappear at any time. */
function ignoreMissing<T>(access: () => T): T | undefined {
  try {
    return access();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
