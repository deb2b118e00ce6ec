/**
 * Decides where the kernel plane turns on forwarding, and which of it is for tasks only.
 *
 * Skein leaves `net.ipv4.ip_forward` to other programs, and turns forwarding on per interface. It
 * writes 2, which Linux treats like 1. So the kernel itself records whose setting it is, for every
 * node on the machine and across restarts. A program that wants a router writes 1 over it.
 *
 * Invariants:
 * W1. Where only Skein wants forwarding, the rules drop what is neither from nor for a task.
 * W2. What another program has turned on, before or after Skein, is not restricted or turned off.
 */
import { INTERFACE_PREFIX } from "./names.ts";

export const SKEIN_FORWARDING = 2;

/** The values of the machine's `forwarding` settings. */
export interface ForwardingSettings {
  /** By interface. */
  readonly ipv4: ReadonlyMap<string, number>;
  /** IPv6 has one setting for all interfaces. Undefined if the machine has no IPv6. */
  readonly ipv6: number | undefined;
}

/** Forwarding that the rules must restrict (W1). */
export interface TaskOnlyForwarding {
  readonly interfaces: readonly string[];
  readonly ipv6: boolean;
}

export function findTaskOnlyForwarding({ ipv4, ipv6 }: ForwardingSettings): TaskOnlyForwarding {
  const isUnwanted = (value: number | undefined): boolean =>
    value === 0 || value === SKEIN_FORWARDING;
  const interfaces = [...ipv4]
    .filter(([name, value]) => isUnwanted(value) && isForeignInterface(name))
    .map(([name]) => name);
  return { interfaces: interfaces.toSorted(), ipv6: isUnwanted(ipv6) };
}

/** The interfaces to turn on, once the rules for `restricted` are loaded. */
export function listInterfacesToForward(
  { ipv4 }: ForwardingSettings,
  restricted: TaskOnlyForwarding,
): readonly string[] {
  const guarded = new Set(restricted.interfaces);
  return [...ipv4]
    .filter(([name, value]) => value === 0 && (guarded.has(name) || isOwnInterface(name)))
    .map(([name]) => name);
}

function isOwnInterface(name: string): boolean {
  return name.startsWith(INTERFACE_PREFIX);
}

/** A name that nftables cannot quote is left alone, and so does not forward. */
function isForeignInterface(name: string): boolean {
  return name !== "lo" && !isOwnInterface(name) && !/["*\\]/.test(name);
}
