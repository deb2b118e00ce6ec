import { systemClock } from "@skein/common/system/system-clock";
import { systemRandom } from "@skein/common/system/system-random";
import { PoolMonitor } from "../../pools/pool-monitor.ts";
import type { DnsUpstream } from "../clients.ts";
import { DnsForwarder } from "./forwarder.ts";

export function createForwarder(
  upstreams: readonly DnsUpstream[] = [],
  monitor = new PoolMonitor(),
): DnsForwarder {
  return new DnsForwarder(() => upstreams, {
    random: systemRandom(),
    clock: systemClock(),
    monitor,
  });
}
