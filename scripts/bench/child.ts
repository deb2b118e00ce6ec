/** `NAME ROUNDS FORM` runs one benchmark for runner.ts. It stops when its stdin closes. */
import { must } from "@skein/common/assert";
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { BENCHMARKS } from "./registry.ts";

const [name = "", rounds, form] = process.argv.slice(2);
let isStopping = false;

/** Local clusters are not in our process group, and have cgroups of their own. */
async function stop(error?: unknown): Promise<void> {
  if (isStopping) return;
  isStopping = true;
  if (error !== undefined) console.error(error);
  await Promise.allSettled([...LocalCluster.open].map((cluster) => cluster.down()));
  process.exit(1);
}

process.on("uncaughtException", stop);
process.stdin.on("end", stop).resume();
try {
  await must(BENCHMARKS[name], name).run({ rounds: Number(rounds), short: form === "short" });
  process.stdout.write("", () => process.exit());
} catch (error) {
  await stop(error);
}
