/** All benchmarks by name, in the order of the benchmarks page. */
import type { Benchmarks } from "./benchmark.ts";
import { CLUSTER_BENCHMARKS } from "./registry-cluster.ts";
import { COMMAND_BENCHMARKS } from "./registry-commands.ts";
import { COMPONENT_BENCHMARKS } from "./registry-component.ts";
import { DEPLOYMENT_BENCHMARKS } from "./registry-deployment.ts";
import { NETWORK_BENCHMARKS } from "./registry-network.ts";
import { SCALE_BENCHMARKS } from "./registry-scale.ts";
import { SITE_BENCHMARKS } from "./registry-site.ts";

export const BENCHMARKS: Benchmarks = {
  ...CLUSTER_BENCHMARKS,
  ...DEPLOYMENT_BENCHMARKS,
  ...COMMAND_BENCHMARKS,
  ...NETWORK_BENCHMARKS,
  ...SITE_BENCHMARKS,
  ...SCALE_BENCHMARKS,
  ...COMPONENT_BENCHMARKS,
};
