/** All benchmarks by name, in the order of the benchmarks page. */
import type { Benchmarks } from "./benchmark.ts";
import { CLUSTER_BENCHMARKS } from "./registry-cluster.ts";
import { COMPONENT_BENCHMARKS } from "./registry-component.ts";
import { NETWORK_BENCHMARKS } from "./registry-network.ts";
import { SCALE_BENCHMARKS } from "./registry-scale.ts";

export const BENCHMARKS: Benchmarks = {
  ...CLUSTER_BENCHMARKS,
  ...NETWORK_BENCHMARKS,
  ...SCALE_BENCHMARKS,
  ...COMPONENT_BENCHMARKS,
};
