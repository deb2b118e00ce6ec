/**
 * The suites of all tiers: what runs, where it runs, and what it needs. A file named
 * `NAME.long.test.ts` runs only in the long tier. Every other file runs on every commit.
 */
import { randomInt } from "node:crypto";
import type { OtherNode } from "./test/other-node.ts";

export const TIERS = ["quick", "full", "long"] as const;
export type Tier = (typeof TIERS)[number];
export type Capability =
  | "root"
  | "docker"
  | "namespaces"
  | "nftables"
  | "chromium"
  | "mkdocs"
  | OtherNode;

export interface Suite {
  readonly name: string;
  readonly tier: Tier;
  /** A command counts as one test. A `mocha` suite counts each of its tests. */
  readonly command?: readonly string[];
  readonly mocha?: readonly string[];
  /** Files that match `mocha`, but run in another suite. */
  readonly except?: readonly string[];
  /** Only the files that contain this text. */
  readonly containing?: string;
  /** Only the long files, and the files that leave some of their cases to the long tier. */
  readonly longCases?: true;
  readonly needs?: readonly Capability[];
  /** Repeats files of other suites. The tests and their clusters run on this Node.js. */
  readonly node?: OtherNode;
  /** Repeats files of the quick tier, which CI runs as an ordinary user. */
  readonly repeatsAsRoot?: true;
  /** Defaults. A variable that the user has set wins. */
  readonly env?: Readonly<Record<string, string>>;
  /** The seed in `env`, if each run draws a new one. */
  readonly seed?: string;
  /** Its files share one process, because they are small or share a cluster. */
  readonly oneProcess?: true;
  /** Uses no network. Outside the quick tier it runs at a low priority. */
  readonly background?: true;
  /** Runs after all other jobs, with the machine to itself. */
  readonly exclusive?: true;
  /** Uses real processes and real time, so a file that only timed out is retried once. */
  readonly realProcesses?: true;
  /** The command line chose only some files of its one process. */
  readonly isPartial?: true;
}

type Definition = Omit<Suite, "tier">;

/** The seed of the property tests in the long tier. The other tiers always use the same one. */
const PROPERTY_SEED = process.env["SEED"] || String(randomInt(2 ** 31));

const SMALL = { oneProcess: true } as const;
const PURE = { oneProcess: true, background: true } as const;
const REAL = { realProcesses: true } as const;
const SIMULATED = { background: true } as const;

const QUICK: readonly Definition[] = [
  { name: "format", background: true, command: ["npx", "biome", "check", "."] },
  { name: "lint", background: true, command: ["npx", "oxlint", "--quiet", "."] },
  // Not `npx tsc`: that may be the older TypeScript version, which tidy uses as its parser.
  // Without `--force`, the job's time would depend on a cache.
  { name: "types", background: true, command: ["npm", "run", "-s", "typecheck", "--", "--force"] },
  {
    name: "tidy",
    background: true,
    command: [process.execPath, "--import", "tsx", "scripts/tidy.ts"],
  },
  { name: "unit: common", ...SMALL, mocha: ["packages/common/src/**/*.test.ts"] },
  { name: "unit: manager", ...SMALL, mocha: ["packages/manager/src/**/*.test.ts"] },
  {
    name: "unit: worker",
    ...SMALL,
    mocha: ["packages/worker/src/**/*.test.ts", "test/worker/*.test.ts"],
  },
  {
    name: "unit: others",
    ...SMALL,
    mocha: [
      "packages/*/src/**/*.test.ts",
      "test/dashboard/*.test.ts",
      "test/canary/bugs.test.ts",
      "scripts/**/*.test.ts",
    ],
    except: ["packages/common/**", "packages/manager/**", "packages/worker/**"],
  },
  { name: "linearizability", ...PURE, mocha: ["test/linearizability/*.test.ts"] },
  { name: "paper", ...PURE, mocha: ["test/paper/**/*.test.ts"] },
  { name: "scenarios", ...PURE, mocha: ["test/scenarios/*.test.ts"] },
  { name: "contract", ...SMALL, mocha: ["test/contract/**/*.test.ts"] },
  { name: "fuzz", ...PURE, mocha: ["test/fuzz/*.test.ts"] },
];

/** These depend on internals of Node.js, such as raw TCP and TLS handles. */
const NODE_INTERNALS = [
  "test/contract/tcp.test.ts",
  "test/contract/tls-conn.test.ts",
  "test/images/attachable-overlays.test.ts",
  "test/images/bridges.test.ts",
  "test/integration/ingress-http2.test.ts",
  "test/integration/node-probe.test.ts",
  "test/integration/preload-localhost.test.ts",
];

/** These call `useSharedCluster`. */
const SHARING = [
  "test/failures/agent-lost.test.ts",
  "test/failures/availability.test.ts",
  "test/failures/cut-off.test.ts",
  "test/failures/service-changed.test.ts",
  "test/failures/task-lost.test.ts",
];

const FULL: readonly Definition[] = [
  {
    // These folders have code that only root reaches.
    name: "units as root",
    ...SMALL,
    repeatsAsRoot: true,
    mocha: ["packages/common/src/system/**/*.test.ts", "packages/worker/src/**/*.test.ts"],
    // These are slow, and run the same code for every user.
    except: ["packages/common/src/system/link/**", "packages/worker/src/dataplane/http/**"],
    needs: ["root"],
  },
  { name: "integration", ...REAL, mocha: ["test/integration/*.test.ts"] },
  {
    name: "five hosts",
    ...REAL,
    mocha: ["test/hosts/*.test.ts"],
    needs: ["root", "namespaces"],
  },
  { name: "gossip of real processes", ...REAL, mocha: ["test/gossip/*.test.ts"] },
  {
    name: "page",
    ...REAL,
    mocha: ["test/dashboard/full/*.test.ts"],
    needs: ["chromium"],
  },
  {
    name: "kernel plane",
    ...REAL,
    mocha: ["test/kernel/*.test.ts"],
    needs: ["root", "namespaces", "nftables"],
  },
  { name: "ingress, bad cases", ...REAL, mocha: ["test/ingress/*.test.ts"] },
  // Never retried: a timeout would hide the history, which is checked at the end.
  { name: "chaos", mocha: ["test/chaos/*.test.ts"] },
  {
    name: "failures",
    ...REAL,
    mocha: ["test/failures/*.test.ts"],
    except: SHARING,
  },
  { name: "failures: shared cluster", ...REAL, oneProcess: true, mocha: SHARING },
  {
    name: "docker CLI",
    ...REAL,
    mocha: ["test/docker/*.test.ts"],
    needs: ["docker"],
  },
  {
    name: "cli, life and failures",
    ...REAL,
    mocha: ["test/cli/full/*.test.ts"],
  },
  { name: "cli", ...REAL, mocha: ["test/cli/*.test.ts"] },
  { name: "images", ...REAL, mocha: ["test/images/*.test.ts"] },
  {
    name: "differential",
    ...REAL,
    mocha: ["test/differential/*.test.ts"],
    needs: ["root", "namespaces", "docker"],
  },
  {
    name: "production",
    ...REAL,
    mocha: ["test/production/*.test.ts"],
    needs: ["root", "namespaces", "docker"],
  },
  { name: "machines", ...REAL, mocha: ["test/machines/*.test.ts"] },
  {
    name: "upgrades",
    ...REAL,
    mocha: ["test/released/*.test.ts"],
  },
  { name: "node-newest", ...REAL, oneProcess: true, node: "node-newest", mocha: NODE_INTERNALS },
  {
    name: "simulators",
    ...SIMULATED,
    mocha: ["test/sim/**/*.test.ts"],
    // The fewest seeds with which every kind of fault must occur.
    env: { SKEIN_SIM_SEEDS: "12", SKEIN_RAFT_SEEDS: "24" },
  },
];

/** `test/support/tier.ts` reads it. */
const LONG_ENV = { SKEIN_TEST_LONG: "1" };
const MORE = { ...REAL, longCases: true, env: LONG_ENV } as const;
const ALL_TOOLS = ["root", "namespaces", "nftables", "docker"] as const;
const SNAPSHOTS = "test/images/database-snapshots.test.ts";
const POSTGRES_HA = "test/production/postgres-ha*.test.ts";

/** A name's part before the colon is a shard. The nightly workflow runs the shards side by side. */
const LONG: readonly Definition[] = [
  { name: "logic: planted bugs", background: true, mocha: ["test/canary/*.long.test.ts"] },
  {
    name: "logic: properties",
    ...SMALL,
    mocha: ["packages/*/src/**/*.test.ts", "scripts/**/*.test.ts"].concat(
      ["worker", "dashboard", "linearizability", "sim"].map((name) => `test/${name}/*.test.ts`),
    ),
    containing: 'from "fast-check"',
    seed: PROPERTY_SEED,
    env: { SEED: PROPERTY_SEED },
  },
  {
    name: "logic: whole matrices",
    ...PURE,
    mocha: ["packages/manager/src/api/**/*.test.ts"],
    containing: "/matrix.testing.ts",
    env: LONG_ENV,
  },
  {
    name: "logic: fuzz",
    // Its files have their own time limits, so it does not run at a low priority.
    oneProcess: true,
    mocha: ["test/fuzz/*.test.ts"],
    seed: PROPERTY_SEED,
    env: { SKEIN_FUZZ_SEED: PROPERTY_SEED },
  },
  {
    name: "logic: ingress",
    ...REAL,
    mocha: ["test/integration/ingress-faults.test.ts"],
    seed: PROPERTY_SEED,
    env: { SKEIN_INGRESS_SEED: PROPERTY_SEED },
  },
  {
    name: "simulators",
    ...SIMULATED,
    mocha: ["test/sim/**/*.test.ts"],
    longCases: true,
    env: {
      ...LONG_ENV,
      SKEIN_SIM_SEEDS: "50",
      SKEIN_RAFT_SEEDS: "60",
      SKEIN_RECORDED_SEEDS: "12",
      SKEIN_VOLUME_SEEDS: "60",
      SKEIN_SET_SEEDS: "30",
      SKEIN_RECOVERY_SEEDS: "60",
    },
  },
  { name: "cli", ...MORE, mocha: ["test/cli/**/*.test.ts"] },
  { name: "failures", ...MORE, mocha: ["test/failures/*.test.ts"] },
  {
    name: "containers",
    ...MORE,
    mocha: ["differential", "docker", "images", "integration", "kernel"].map(
      (name) => `test/${name}/*.test.ts`,
    ),
    except: [SNAPSHOTS],
    needs: ALL_TOOLS,
  },
  ...(["node-22", "node-24"] as const).map((node) => ({
    name: `containers: ${node}`,
    ...REAL,
    ...SMALL,
    node,
    mocha: NODE_INTERNALS,
  })),
  { name: "hosts", ...MORE, mocha: ["test/hosts/*.test.ts"], needs: ALL_TOOLS },
  {
    name: "machines",
    ...MORE,
    mocha: ["machines", "released", "remedies"].map((name) => `test/${name}/*.test.ts`),
    needs: ALL_TOOLS,
  },
  {
    name: "production",
    ...MORE,
    mocha: ["test/production/*.test.ts", "test/real-programs/*.test.ts"],
    except: [POSTGRES_HA],
    needs: ALL_TOOLS,
  },
  {
    // Never retried: a timeout may be a failover that did not happen.
    name: "databases: postgres-ha",
    // It bounds an outage, and Patroni replaces a primary that is starved.
    exclusive: true,
    mocha: [POSTGRES_HA],
    longCases: true,
    needs: ALL_TOOLS,
  },
  {
    name: "databases: snapshots",
    ...MORE,
    // Snapshots have a low priority. Beside other jobs they are slow, while their load runs on.
    exclusive: true,
    mocha: [SNAPSHOTS],
    needs: ALL_TOOLS,
  },
  { name: "page", ...MORE, mocha: ["test/dashboard/full/*.test.ts"], needs: ["chromium"] },
  { name: "page: site", background: true, mocha: ["test/site/*.test.ts"], needs: ["mkdocs"] },
];

const DEFINITIONS: Readonly<Record<Tier, readonly Definition[]>> = {
  quick: QUICK,
  full: FULL,
  long: LONG,
};

export const SUITES: readonly Suite[] = TIERS.flatMap((tier) =>
  DEFINITIONS[tier].map((suite) => ({ ...suite, tier })),
);
