/** What `skein demo` and `skein learn` must do, on any local cluster. */
import { listAt, numberAt, textAt } from "@skein/cli/api/json-path";
import type { Experiment } from "@skein/dashboard/experiment";
import { expect } from "chai";

/** Returns the output of a command that must succeed. */
export type RunSkein = (...args: readonly string[]) => Promise<string>;

/** No request fails, and afterwards all `nodes` are ready. */
export async function playDemo(
  skein: RunSkein,
  { port, nodes }: { readonly port: number; readonly nodes: number },
): Promise<void> {
  const counted: unknown = JSON.parse(await skein("demo", "--json", "--publish", `${port}`));
  expect(numberAt(counted, "failed"), JSON.stringify(counted)).to.equal(0);
  expect(numberAt(counted, "requests")).to.be.above(20);
  const rows = listAt(JSON.parse(await skein("status", "--json")), "nodes");
  expect(rows.map((node) => textAt(node, "state"))).to.deep.equal(Array(nodes).fill("ready"));
}

/** The experiment takes all its steps and ends with its lesson. Returns its output. */
export async function playExperiment(
  skein: RunSkein,
  { name, steps, lesson }: Experiment,
): Promise<string> {
  const output = await skein("learn", "--yes", name);
  for (const step of steps) expect(output).to.include("predict" in step ? step.predict : step.text);
  expect(output).to.include(lesson);
  return output;
}
