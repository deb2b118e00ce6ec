/** The flags of `skein swarm update` for a CDN or load balancer in front. */
import { splitSettingList } from "@skein/common/model/labels/cluster-values";
import { omitUndefined } from "@skein/common/omit-undefined";
import { InvalidArgumentError } from "commander";
import type { SkeinCommand } from "../shared/command.ts";

export interface IngressFlags {
  readonly trustedProxies?: string;
  readonly proxyProtocol?: string;
  readonly healthPath?: string;
  readonly shutdownDelay?: string;
  readonly idleTimeout?: string;
  readonly errorPages?: string;
}

export function addIngressOptions(command: SkeinCommand): SkeinCommand {
  return command
    .option(
      "--trusted-proxies <list>",
      "IP addresses and CIDR prefixes of the proxies in front, which may name the client",
      collectList,
    )
    .option(
      "--proxy-protocol <ports>",
      "Published ports on which trusted proxies send a PROXY header, or all",
      collectList,
    )
    .option("--health-path <path>", "Path that every node answers itself, for a load balancer")
    .option(
      "--shutdown-delay <duration>",
      "Time for which the health path fails before a node stops (default: 5s)",
    )
    .option("--idle-timeout <duration>", "Time until an idle HTTP connection closes (default: 60s)")
    .option(
      "--error-pages <kind>",
      "What error pages show: plain (the default), or detailed with the cause",
    );
}

export function toIngressLabels(flags: IngressFlags): Readonly<Record<string, string>> {
  return omitUndefined({
    "skein.ingress.trusted-proxies": flags.trustedProxies,
    "skein.ingress.proxy-protocol": flags.proxyProtocol,
    "skein.ingress.health-path": flags.healthPath,
    "skein.ingress.shutdown-delay": flags.shutdownDelay,
    "skein.ingress.idle-timeout": flags.idleTimeout,
    "skein.ingress.error-pages": flags.errorPages,
  });
}

function collectList(value: string, previous = ""): string {
  const entries = splitSettingList(value);
  if (entries.length === 0 && value.trim() !== "") {
    throw new InvalidArgumentError("the list has no entries. To remove the setting, give ''.");
  }
  return [...splitSettingList(previous), ...entries].join(",");
}
