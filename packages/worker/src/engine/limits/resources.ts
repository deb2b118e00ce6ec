/**
 * The cgroup settings that only a standalone container has: Swarm's API has no fields for them.
 * The rules and messages are Docker's.
 *
 * `--cpu-shares` weighs a container only against the node's other standalone containers.
 *
 * With cgroup v2, `--memory-reservation` is `memory.low`. Against pressure from outside, it holds
 * only as far as that of the groups above.
 */
import { count, type Decoded } from "@skein/common/schema";
import * as v from "valibot";

/** As a swap limit or a CPU quota: no limit. */
export const RESOURCE_UNLIMITED = -1;

const amountOrUnlimited = v.union([count, v.literal(RESOURCE_UNLIMITED)]);

export const containerResourcesSchema = v.object({
  /** The weight against the node's other standalone containers. The default is 1024. */
  CpuShares: v.exactOptional(count),
  /** Microseconds. */
  CpuPeriod: v.exactOptional(count),
  CpuQuota: v.exactOptional(amountOrUnlimited),
  /** "0-2,5" */
  CpusetCpus: v.exactOptional(v.string()),
  CpusetMems: v.exactOptional(v.string()),
  /** Bytes of memory and swap together. */
  MemorySwap: v.exactOptional(amountOrUnlimited),
  MemoryReservation: v.exactOptional(count),
  /** From 0 to 100. Only cgroup version 1 has it. */
  MemorySwappiness: v.exactOptional(count),
});
export type ContainerResources = Decoded<typeof containerResourcesSchema>;

const CPU_TIME_US_MIN = 1000;
const CPU_PERIOD_US_MAX = 1_000_000;
const MEMORY_RESERVATION_BYTES_MIN = 6 * 1024 * 1024;

/** Undefined if the request sets none. */
export function pickContainerResources(
  request: ContainerResources,
): ContainerResources | undefined {
  const set = Object.entries(request).filter(([key]) => key in containerResourcesSchema.entries);
  return set.length === 0 ? undefined : Object.fromEntries(set);
}

/** Returns the reason if the settings are invalid on any node. */
export function validateContainerResources(
  resources: ContainerResources,
  limits: { readonly limitMemoryBytes?: number; readonly limitNanoCpus?: number },
): string | undefined {
  return (
    validateCpu(resources, limits.limitNanoCpus) ??
    validateMemory(resources, limits.limitMemoryBytes)
  );
}

function validateCpu(resources: ContainerResources, nanoCpus: number | undefined) {
  const { CpuShares = 0, CpuPeriod, CpuQuota, CpusetCpus, CpusetMems } = resources;
  if (CpuShares < 0) return `invalid CPU shares (${CpuShares}): value must be a positive integer`;
  if (nanoCpus !== undefined && (CpuPeriod ?? CpuQuota) !== undefined) {
    const other = CpuPeriod === undefined ? "Quota" : "Period";
    return `Conflicting options: Nano CPUs and CPU ${other} cannot both be set`;
  }
  if (CpuPeriod !== undefined && (CpuPeriod < CPU_TIME_US_MIN || CpuPeriod > CPU_PERIOD_US_MAX))
    return "CPU cfs period can not be less than 1ms (i.e. 1000) or larger than 1s (i.e. 1000000)";
  if (CpuQuota !== undefined && CpuQuota !== RESOURCE_UNLIMITED && CpuQuota < CPU_TIME_US_MIN)
    return "CPU cfs quota can not be less than 1ms (i.e. 1000)";
  const invalid = Object.entries({ cpus: CpusetCpus, mems: CpusetMems }).find(
    ([, list]) => list !== undefined && parseCpusetList(list) === undefined,
  );
  return invalid && `Invalid value ${invalid[1]} for cpuset ${invalid[0]}`;
}

function validateMemory(resources: ContainerResources, memory: number | undefined) {
  const { MemorySwap: total = RESOURCE_UNLIMITED, MemoryReservation: reserved } = resources;
  const { MemorySwappiness: swappiness = 0 } = resources;
  if (swappiness < 0 || swappiness > 100)
    return `invalid value: ${swappiness}, valid memory swappiness range is 0-100`;
  if (total !== RESOURCE_UNLIMITED) {
    if (memory === undefined)
      return "You should always set the Memory limit when using Memoryswap limit, see usage";
    if (total < memory)
      return "Minimum memoryswap limit should be larger than memory limit, see usage";
  }
  if (reserved === undefined) return undefined;
  if (reserved < MEMORY_RESERVATION_BYTES_MIN) return "Minimum memory reservation allowed is 6MB";
  if (memory === undefined || reserved <= memory) return undefined;
  return "Minimum memory limit can not be less than memory reservation limit, see usage";
}

type Range = readonly [first: number, last: number];

/** The list format of cpuset(7). Undefined if the text is no such list. */
export function parseCpusetList(text: string): readonly Range[] | undefined {
  const ranges = text.split(",").map((part): Range => {
    const [, first, last = first] = /^(\d{1,6})(?:-(\d{1,6}))?$/.exec(part) ?? [];
    return [Number(first), Number(last)];
  });
  return ranges.every(([first, last]) => first <= last) ? ranges : undefined;
}

/** `available` is a list as the kernel prints it, in which no two ranges touch. */
export function isCpusetWithin(wanted: string, available: string): boolean {
  const allowed = parseCpusetList(available) ?? [];
  const isAllowed = ([first, last]: Range): boolean =>
    allowed.some(([low, high]) => low <= first && last <= high);
  return parseCpusetList(wanted)?.every(isAllowed) === true;
}
