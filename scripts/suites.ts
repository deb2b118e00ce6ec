/** The suites of all tiers: what runs, where it runs, and what it needs. */
import { randomInt } from "node:crypto";
import { RELEASES } from "../test/support/last-release.ts";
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
  readonly needs?: readonly Capability[];
  /** Repeats files of other suites. The tests and their clusters run on this Node.js. */
  readonly node?: OtherNode;
  /** Repeats files of the quick tier, which CI runs as an ordinary user. */
  readonly repeatsAsRoot?: true;
  /** Defaults. A variable that the user has set wins. */
  readonly env?: Readonly<Record<string, string>>;
  /** The seed in `env`, if each run draws a new one. */
  readonly seed?: string;
  /** One job for each of these texts runs the tests whose titles contain it. */
  readonly parts?: readonly string[];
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

/** Each repeats, at a larger size or with other faults, what the test in its comment shows. */
const ONLY_LONG = [
  "test/cli/follower.test.ts", // test/contract/engine-api-leader.test.ts, and test/chaos
  "test/cli/majority.test.ts", // test/sim/deployments/server-down.test.ts
  "test/cli/full/cdn-guide.test.ts", // test/integration/ingress-proxies.test.ts
  "test/cli/full/chaos-apps.test.ts", // test/cli/chaos.test.ts
  "test/cli/full/chaos-data.test.ts", // comparison.test.ts and schedule.test.ts in commands/chaos
  "test/cli/full/chaos-shop.test.ts", // test/cli/chaos.test.ts
  "test/cli/full/database.test.ts", // test/failures/volumes.test.ts, and test/production
  "test/cli/full/evidence.test.ts", // commands/evidence/format.test.ts
  "test/cli/full/failures.test.ts", // the main job, and test/cli/dashboard.test.ts
  "test/cli/full/learn.test.ts", // test/cli/dashboard.test.ts, and dashboard/experiments.test.ts
  "test/cli/full/library.test.ts", // the library's example in the main job
  "test/cli/full/links.test.ts", // test/integration/direct-relay.test.ts, and planes/links
  "test/cli/full/redis-lock.test.ts", // planes/links/gated-conn.test.ts
  "test/cli/full/offsite-damage.test.ts", // test/cli/full/backup-offsite.test.ts
  "test/cli/full/project-files.test.ts", // test/cli/project.test.ts, and bundle-copy.test.ts
  "test/cli/full/run-endings.test.ts", // crash-watch.test.ts, upload.test.ts, unused-port.test.ts
  "test/docker/docker-api.test.ts", // test/docker/golden.test.ts, and test/contract
  "test/docker/shop.test.ts", // reference/stacks.md in manual.test.ts, and test/production
  "test/failures/everything-restarted.test.ts", // test/cli/full/life.test.ts, and the main job
  "test/failures/hung-disk.test.ts", // test/sim/failed-disk.test.ts
  "test/failures/large-specs.test.ts", // dispatcher/assignments.test.ts
  "test/failures/leader-cut-off.test.ts", // test/chaos, and test/cli/dashboard.test.ts
  "test/failures/leader-lost.test.ts", // the main job, and test/chaos
  "test/failures/managers-change.test.ts", // test/machines/roles.test.ts, and test/scenarios
  "test/failures/managers-gone.test.ts", // test/production/without-leader.test.ts, test/gossip
  "test/failures/managers-lost.test.ts", // the main job, and test/cli/dashboard.test.ts
  "test/failures/one-way.test.ts", // raft/election.test.ts, and both simulators
  "test/failures/paused-readers.test.ts", // test/integration/hostile-clients.test.ts
  "test/failures/programs.test.ts", // probes.test.ts and preload.test.ts in test/integration
  "test/failures/random.test.ts", // test/chaos, and a test for each of its faults
  "test/failures/replay.test.ts", // packages/replay, and test/sim/recorded-machines.test.ts
  "test/images/eviction.test.ts", // store/evictable.test.ts, and bundle-transfer.test.ts
  "test/images/low-disk-updates.test.ts", // orchestrator/prefetch.test.ts, images/registry.test.ts
  "test/images/incremental-build.test.ts", // build/stamps.test.ts, builder/copy-parts.test.ts
  "test/failures/root-rotation.test.ts", // test/hosts/five-hosts.test.ts
  "test/failures/slow.test.ts", // test/cli/dashboard.test.ts, test/failures/timeouts.test.ts
  "test/failures/stack-volumes.test.ts", // sets/removal.test.ts, and reference/stacks.md
  "test/failures/volume-retired.test.ts", // test/failures/volume-commands.test.ts
  "test/failures/volume-standby.test.ts", // test/failures/volume-commands.test.ts
  "test/hosts/fixed-port-on-mac.test.ts", // test/hosts/one-address.test.ts, port-hint.test.ts
  "test/hosts/localhost.test.ts", // test/hosts/joined-machine.test.ts
  "test/hosts/up-and-join.test.ts", // test/hosts/first-hour.test.ts
  "test/images/bad-cases.test.ts", // test/images/registry.test.ts, and image-store.test.ts
  "test/images/exec-hangup.test.ts", // disconnect.test.ts, test/integration/containers.test.ts
  "test/hosts/new-addresses.test.ts", // test/sim/address-changes.test.ts
  "test/images/frozen-disk.test.ts", // test/images/node-failures.test.ts
  "test/integration/scale.test.ts", // test/failures/task-lost.test.ts
  "test/kernel/local-cluster.test.ts", // test/kernel/planes.test.ts, test/cli/full/life.test.ts
  "test/kernel/reach-upgrade.test.ts", // test/kernel/reach.test.ts, and test/released
  "test/machines/expired-certificates.test.ts", // the file of that name in test/integration
  "test/machines/failed-disk.test.ts", // the file of that name in test/sim
  "test/machines/releases.test.ts", // test/released
  "test/machines/node-data.test.ts", // volumes/restore-waits.test.ts, and stack/bind-data.test.ts
  "test/machines/small-rebuild.test.ts", // test/machines/disaster.test.ts
  "test/machines/split-brain.test.ts", // the file of that name in test/sim
  "test/production/bad-deployments.test.ts", // test/sim/deployments, and test/cli/trial.test.ts
  "test/production/daily-work.test.ts", // test/production/production.test.ts
  "test/production/guides.test.ts", // production.test.ts, and test/cli/manual-yaml.test.ts
  "test/production/full-disk.test.ts", // test/failures/disk-full.test.ts
  "test/production/vpn.test.ts", // test/production/boot.test.ts, and test/kernel/reach.test.ts
  "test/production/one-server.test.ts", // test/production/boot.test.ts, and test/released
  "test/released/basic-auth.test.ts", // service-http-labels.test.ts, and ingress-labels.test.ts
  "test/released/floor-restrictions.test.ts", // test/released/floor.test.ts
  "test/released/floor-servers.test.ts", // floor.test.ts and stored-data.test.ts beside it
  "test/released/removed-switches.test.ts", // the file of that name in packages/common
  "test/released/standbys.test.ts", // test/released/stored-data.test.ts
  "test/released/trial.test.ts", // test/released/mixed-cluster.test.ts, and test/cli/trial.test.ts
];

/** The same, for tests that need a browser. */
const ONLY_LONG_PAGES = [
  "test/dashboard/full/clicks.test.ts", // series.test.ts, and test/cli/dashboard.test.ts
  "test/dashboard/full/dialogs.test.ts", // test/dashboard/dialogs.test.ts, and stack/drift.test.ts
  "test/dashboard/full/learn.test.ts", // test/cli/dashboard.test.ts, and experiments.test.ts
  "test/dashboard/full/operations.test.ts", // operations-screens.test.ts, and series.test.ts
  "test/dashboard/full/outage.test.ts", // test/dashboard/figures.test.ts
  "test/dashboard/full/replay.test.ts", // screens.test.ts, and test/dashboard/replay.test.ts
  "test/dashboard/full/servers.test.ts", // test/cli/dashboard.test.ts, dashboard/server.test.ts
  "test/dashboard/full/streams.test.ts", // streams.test.ts in cli/src/dashboard
  "test/dashboard/full/tables.test.ts", // test/dashboard/tasks.test.ts, and dashboard/model.test.ts
];

/** Each runs some rows of its matrix in the full tier, and the others in the long tier. */
const MATRICES = [
  "test/cli/full/backup-offsite.test.ts",
  "test/cli/full/manual.test.ts",
  "test/integration/offsite-jobs.test.ts",
  "test/integration/data-plane-process.test.ts",
  "test/differential/differential.test.ts",
  "test/docker/containers.test.ts",
  "test/docker/docker.test.ts",
  "test/docker/golden.test.ts",
  "test/failures/app-paths.test.ts",
  "test/failures/printed-url.test.ts",
  "test/failures/standby-faults.test.ts",
  "test/integration/volume-copy.test.ts",
  "test/failures/update-under-fire.test.ts",
  "test/hosts/three-machines.test.ts",
  "test/images/anonymous-volumes.test.ts",
  "test/images/attachable-overlays.test.ts",
  "test/images/networks.test.ts",
  "test/kernel/flows.test.ts",
  "test/kernel/planes.test.ts",
  "test/kernel/rehearsal.test.ts",
  "test/production/boot.test.ts",
  "test/production/ssh.test.ts",
  "test/production/without-leader.test.ts",
  "test/machines/disaster.test.ts",
];

/**
 * It combines the faults of the other files in test/production, of test/kernel/flows.test.ts,
 * test/hosts/five-hosts.test.ts and test/machines/install.test.ts.
 */
const LONG_DRILL = "test/production/drill.test.ts";

/** They download Debian 13. The gate has test/production/production.test.ts. */
const LONG_POSTGRES_HA = [
  "test/production/postgres-ha.test.ts",
  "test/production/postgres-ha-chaos.test.ts",
  "test/production/postgres-ha-shop.test.ts",
];

/** The gate has disk-policy.test.ts, and evictor.test.ts. */
const LONG_SMALLEST = "test/production/smallest-server.test.ts";

/** The gate has test/hosts/first-hour.test.ts, and scripts/remedies.test.ts. */
const LONG_ADVICE = "test/hosts/advice.test.ts";

/** The titles of the layouts in test/hosts/pi.ts. */
const JOINED_LAYOUTS = ["with a joined worker", "with a joined manager"];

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
    needs: ["root"],
  },
  { name: "integration", ...REAL, mocha: ["test/integration/*.test.ts"], except: ONLY_LONG },
  {
    name: "five hosts",
    ...REAL,
    mocha: ["test/hosts/*.test.ts"],
    except: [LONG_ADVICE, ...ONLY_LONG],
    needs: ["root", "namespaces"],
  },
  { name: "gossip of real processes", ...REAL, mocha: ["test/gossip/*.test.ts"] },
  {
    name: "page",
    ...REAL,
    mocha: ["test/dashboard/full/*.test.ts"],
    except: ONLY_LONG_PAGES,
    needs: ["chromium"],
  },
  {
    name: "kernel plane",
    ...REAL,
    mocha: ["test/kernel/*.test.ts"],
    except: ONLY_LONG,
    needs: ["root", "namespaces", "nftables"],
  },
  { name: "ingress, bad cases", ...REAL, mocha: ["test/ingress/*.test.ts"] },
  // Never retried: a timeout would hide the history, which is checked at the end.
  { name: "chaos", mocha: ["test/chaos/*.test.ts"] },
  {
    name: "failures",
    ...REAL,
    mocha: ["test/failures/*.test.ts"],
    except: [...ONLY_LONG, ...SHARING],
  },
  { name: "failures: shared cluster", ...REAL, oneProcess: true, mocha: SHARING },
  {
    name: "docker CLI",
    ...REAL,
    mocha: ["test/docker/*.test.ts"],
    except: ONLY_LONG,
    needs: ["docker"],
  },
  {
    name: "cli, life and failures",
    ...REAL,
    mocha: ["test/cli/full/*.test.ts"],
    except: ONLY_LONG,
  },
  { name: "cli", ...REAL, mocha: ["test/cli/*.test.ts"], except: ONLY_LONG },
  { name: "images", ...REAL, mocha: ["test/images/*.test.ts"], except: ONLY_LONG },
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
    except: [LONG_DRILL, ...LONG_POSTGRES_HA, LONG_SMALLEST, ...ONLY_LONG],
    needs: ["root", "namespaces", "docker"],
  },
  { name: "machines", ...REAL, mocha: ["test/machines/*.test.ts"], except: ONLY_LONG },
  {
    name: "upgrades",
    ...REAL,
    mocha: ["test/released/*.test.ts"],
    except: ONLY_LONG,
  },
  {
    // These depend on internals of Node.js: raw TCP and TLS handles.
    name: "node-newest",
    ...REAL,
    oneProcess: true,
    node: "node-newest",
    mocha: [
      "test/contract/tcp.test.ts",
      "test/contract/tls-conn.test.ts",
      "test/images/attachable-overlays.test.ts",
      "test/images/bridges.test.ts",
      "test/integration/ingress-http2.test.ts",
      "test/integration/node-probe.test.ts",
      "test/integration/preload-localhost.test.ts",
    ],
  },
  {
    name: "simulators",
    ...SIMULATED,
    mocha: ["test/sim/**/*.test.ts"],
    // The fewest seeds with which every kind of fault must occur.
    env: { SKEIN_SIM_SEEDS: "12", SKEIN_RAFT_SEEDS: "24", SKEIN_SINGLETON_SEEDS: "3" },
  },
];

/** `test/support/tier.ts` reads it. */
const LONG_ENV = { SKEIN_TEST_LONG: "1" };

const LONG: readonly Definition[] = [
  { name: "planted bugs", background: true, mocha: ["test/canary/planted-bugs.test.ts"] },
  {
    name: "properties",
    ...SMALL,
    mocha: ["packages/*/src/**/*.test.ts", "scripts/**/*.test.ts"].concat(
      ["worker", "dashboard", "linearizability", "sim"].map((name) => `test/${name}/*.test.ts`),
    ),
    containing: 'from "fast-check"',
    seed: PROPERTY_SEED,
    env: { SEED: PROPERTY_SEED },
  },
  {
    name: "whole matrices",
    ...PURE,
    mocha: ["packages/manager/src/api/**/*.test.ts"],
    containing: "/matrix.testing.ts",
    env: LONG_ENV,
  },
  {
    name: "properties: fuzz",
    // Its files have their own time limits, so it does not run at a low priority.
    oneProcess: true,
    mocha: ["test/fuzz/*.test.ts"],
    seed: PROPERTY_SEED,
    env: { SKEIN_FUZZ_SEED: PROPERTY_SEED },
  },
  {
    name: "properties: ingress",
    ...REAL,
    mocha: ["test/integration/ingress-faults.test.ts"],
    seed: PROPERTY_SEED,
    env: { SKEIN_INGRESS_SEED: PROPERTY_SEED },
  },
  {
    name: "more seeds",
    ...SIMULATED,
    mocha: [
      "test/sim/cluster.test.ts",
      "test/sim/deployments/*.test.ts",
      "test/sim/raft/raft-only.test.ts",
      "test/sim/recorded-machines.test.ts",
      "test/sim/rollout.test.ts",
      "test/sim/singleton.test.ts",
      "test/sim/streams/streams.test.ts",
      "test/sim/volumes/volumes.test.ts",
      "test/sim/sets/sets.test.ts",
      "test/sim/gossip/large.test.ts",
      "test/sim/gossip/properties.test.ts",
    ],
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
  {
    name: "older stored data",
    ...REAL,
    mocha: ["test/released/stored-data.test.ts"],
    parts: RELEASES.slice(1, -1).map(({ commit }) => `of ${commit.slice(0, 7)}`),
    env: LONG_ENV,
  },
  {
    name: "more failures",
    ...REAL,
    mocha: [...ONLY_LONG, "test/failures/singleton.test.ts"],
    env: LONG_ENV,
  },
  {
    name: "more hosts",
    ...REAL,
    mocha: ["test/hosts/copied-disk.test.ts", "test/hosts/join-checks.test.ts"],
    needs: ["root", "namespaces"],
    env: LONG_ENV,
  },
  {
    name: "remedies",
    ...REAL,
    mocha: ["test/remedies/*.test.ts"],
    needs: ["root", "namespaces"],
    env: LONG_ENV,
  },
  {
    name: "layouts: first steps",
    ...REAL,
    mocha: [LONG_ADVICE, "test/hosts/fault-commands.test.ts", "test/hosts/first-hour.test.ts"],
    parts: ["on one machine", ...JOINED_LAYOUTS],
    needs: ["root", "namespaces"],
    env: LONG_ENV,
  },
  {
    name: "layouts: joined machine",
    ...REAL,
    mocha: ["test/hosts/joined-machine.test.ts"],
    parts: JOINED_LAYOUTS,
    needs: ["root", "namespaces"],
    env: LONG_ENV,
  },
  {
    name: "layouts: networks",
    ...REAL,
    mocha: ["test/hosts/layouts.test.ts"],
    parts: ["on the loopback plane", "on the kernel plane"],
    needs: ["root", "namespaces", "nftables"],
    env: LONG_ENV,
  },
  {
    name: "power cuts",
    ...REAL,
    mocha: ["test/production/power-cut.test.ts"],
    parts: ["right after each step", "during each step", "finds the missing sync"],
    needs: ["root", "namespaces", "docker"],
    env: LONG_ENV,
  },
  {
    name: "smallest server",
    ...REAL,
    mocha: [LONG_SMALLEST],
    needs: ["root", "namespaces", "docker"],
  },
  { name: "drill", ...REAL, mocha: [LONG_DRILL], needs: ["root", "namespaces", "docker"] },
  {
    name: "real programs",
    ...REAL,
    mocha: ["test/real-programs/stacks.test.ts"],
    needs: ["root", "namespaces", "nftables", "docker"],
  },
  {
    // Never retried: a timeout may be a failover that did not happen.
    name: "postgres-ha",
    // It bounds an outage, and Patroni replaces a primary that is starved.
    exclusive: true,
    mocha: LONG_POSTGRES_HA,
    needs: ["root", "namespaces", "nftables", "docker"],
  },
  {
    name: "more rows",
    ...REAL,
    mocha: MATRICES,
    needs: ["root", "namespaces", "nftables", "docker"],
    env: LONG_ENV,
  },
  {
    name: "more snapshots",
    ...REAL,
    // Snapshots have a low priority. Beside other jobs they are slow, while their load runs on.
    exclusive: true,
    mocha: ["test/images/database-snapshots.test.ts"],
    needs: ["root", "namespaces", "nftables", "docker"],
    env: LONG_ENV,
  },
  {
    name: "more pages",
    ...REAL,
    mocha: [
      ...ONLY_LONG_PAGES,
      "test/dashboard/full/*screens.test.ts",
      "test/dashboard/full/series.test.ts",
    ],
    needs: ["chromium"],
    env: LONG_ENV,
  },
  {
    name: "node-22",
    ...REAL,
    node: "node-22",
    mocha: [
      "test/contract/tcp.test.ts",
      "test/contract/tls-conn.test.ts",
      "test/images/*.test.ts",
      "test/ingress/*.test.ts",
      "test/integration/images.test.ts",
      "test/integration/ingress-*.test.ts",
    ],
  },
  { name: "site", background: true, mocha: ["test/site/*.test.ts"], needs: ["mkdocs"] },
];

const DEFINITIONS: Readonly<Record<Tier, readonly Definition[]>> = {
  quick: QUICK,
  full: FULL,
  long: LONG,
};

export const SUITES: readonly Suite[] = TIERS.flatMap((tier) =>
  DEFINITIONS[tier].map((suite) => ({ ...suite, tier })),
);
