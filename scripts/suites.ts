/** The suites of both tiers, fast to slow: what runs, and what it needs. */

export type Capability = "root" | "docker" | "namespaces" | "nftables" | "python" | "chromium";

export interface Suite {
  readonly name: string;
  readonly tier: "quick" | "full";
  /** A command counts as one test. A `mocha` suite counts each of its tests. */
  readonly command?: readonly string[];
  readonly mocha?: readonly string[];
  readonly needs?: readonly Capability[];
  readonly env?: Readonly<Record<string, string>>;
  /** Pure computation: bundled first, since it runs twice as fast then. */
  readonly computes?: true;
  /** Runs at the lowest priority alongside the other suites, which leave the CPU mostly idle. */
  readonly beside?: true;
  /** Mostly waits. As root it runs at the same time as the others, in a network of its own. */
  readonly apart?: true;
  /** Uses real processes and real time, so a file that only timed out is retried once. */
  readonly realProcesses?: true;
}

export const SUITES: readonly Suite[] = [
  { name: "format", tier: "quick", command: ["npx", "biome", "check", "."] },
  { name: "lint", tier: "quick", command: ["npx", "oxlint", "--quiet", "."] },
  {
    name: "types",
    tier: "quick",
    // Not `npx tsc`: that may be the older TypeScript version, which tidy uses as its parser.
    command: [process.execPath, "node_modules/typescript/bin/tsc", "-b"],
  },
  {
    name: "tidy",
    tier: "quick",
    command: [process.execPath, "--import", "tsx", "scripts/tidy.ts"],
  },
  {
    name: "unit",
    tier: "quick",
    mocha: [
      "packages/*/src/**/*.test.ts",
      "test/worker/*.test.ts",
      "test/dashboard/*.test.ts",
      "scripts/**/*.test.ts",
    ],
  },
  { name: "linearizability", tier: "quick", mocha: ["test/linearizability/*.test.ts"] },
  { name: "paper", tier: "quick", mocha: ["test/paper/**/*.test.ts"] },
  { name: "scenarios", tier: "quick", mocha: ["test/scenarios/*.test.ts"] },
  { name: "contract", tier: "quick", mocha: ["test/contract/**/*.test.ts"] },
  { name: "fuzz", tier: "quick", mocha: ["test/fuzz/*.test.ts"] },
  {
    name: "simulator",
    tier: "quick",
    computes: true,
    beside: true,
    mocha: ["test/sim/**/*.test.ts"],
  },
  {
    name: "integration",
    realProcesses: true,
    tier: "quick",
    mocha: ["test/integration/*.test.ts"],
  },
  { name: "cli", realProcesses: true, tier: "quick", apart: true, mocha: ["test/cli/*.test.ts"] },
  { name: "machines", realProcesses: true, tier: "full", mocha: ["test/machines/*.test.ts"] },
  {
    name: "five hosts",
    realProcesses: true,
    tier: "full",
    mocha: ["test/hosts/*.test.ts"],
    needs: ["root", "namespaces"],
  },
  {
    name: "docker CLI",
    realProcesses: true,
    tier: "full",
    apart: true,
    mocha: ["test/docker/*.test.ts"],
    needs: ["docker"],
  },
  {
    name: "images",
    realProcesses: true,
    tier: "full",
    apart: true,
    mocha: ["test/images/*.test.ts"],
  },
  {
    name: "cli, life and failures",
    realProcesses: true,
    tier: "full",
    apart: true,
    mocha: ["test/cli/full/*.test.ts"],
  },
  {
    name: "gossip of real processes",
    realProcesses: true,
    tier: "full",
    mocha: ["test/gossip/*.test.ts"],
  },
  {
    name: "page",
    realProcesses: true,
    tier: "full",
    mocha: ["test/dashboard/full/*.test.ts"],
    needs: ["chromium"],
  },
  { name: "planted bugs", tier: "full", beside: true, mocha: ["test/canary/*.test.ts"] },
  {
    name: "kernel plane",
    realProcesses: true,
    tier: "full",
    mocha: ["test/kernel/*.test.ts"],
    needs: ["root", "namespaces", "nftables"],
  },
  {
    name: "ingress, bad cases",
    realProcesses: true,
    tier: "full",
    mocha: ["test/ingress/*.test.ts"],
  },
  // Never retried: a timeout would hide the history, which is checked at the end.
  { name: "chaos", tier: "full", mocha: ["test/chaos/*.test.ts"] },
  { name: "failures", realProcesses: true, tier: "full", mocha: ["test/failures/*.test.ts"] },
  {
    name: "simulators, more seeds",
    tier: "full",
    computes: true,
    beside: true,
    mocha: ["test/sim/cluster.test.ts", "test/sim/raft/*.test.ts"],
    env: { SKEIN_SIM_SEEDS: "50", SKEIN_RAFT_SEEDS: "60", SKEIN_SIM_TWICE: "all" },
  },
  {
    name: "gossip, more seeds",
    tier: "full",
    computes: true,
    beside: true,
    mocha: ["test/sim/gossip/*.test.ts"],
    env: { SKEIN_SIM_SEEDS: "50" },
  },
];
