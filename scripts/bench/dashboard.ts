/** Measures the dashboard's processor time: in a browser at 2,000 tasks, and on an idle cluster. */
import { readDashboardAssets } from "@skein/cli/dashboard/assets";
import { WATCH_LINGER_MS } from "@skein/cli/dashboard/clients";
import { startDashboardServer } from "@skein/cli/dashboard/server";
import { findRunningDashboard } from "@skein/cli/local/dashboard-process";
import { must } from "@skein/common/assert";
import type { DashboardState, DashboardStateChange } from "@skein/dashboard/protocol";
import { WebSocket } from "ws";
import { openBrowser, PAGE } from "../../test/dashboard/browser.ts";
import { NOW } from "../../test/dashboard/scene.ts";
import { stateAt } from "../../test/dashboard/state-at.ts";
import { findFreePort } from "../../test/support/free-port.ts";
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { pause } from "../../test/support/wait.ts";
import type { BenchOptions } from "./benchmark.ts";
import { createCountReporter, reportSamples } from "./report.ts";
import { takeTurns } from "./turns.ts";
import { measureCpuPercent } from "./usage.ts";

const UPDATE_MS = 250;
const MOVES = 20;
const WARM_UPDATES = 40;
const UPDATES = 80;
const IDLE_MS = 30_000;
const SHORT_WINDOW_MS = 5000;

const reportCase = createCountReporter("page");

/** Counts all time of the browser's main thread: script, style, layout, paint and timers. */
export async function benchDashboard(): Promise<void> {
  const state = stateAt("many");
  let send = (_message: object): void => undefined;
  const served = await startDashboardServer({
    files: must(readDashboardAssets(PAGE), "the built page"),
    port: 0,
    isFixed: true,
    onSocket: (socket) => {
      send = (message) => socket.send(JSON.stringify(message));
      send({ kind: "welcome", rights: "full", now: NOW, state });
    },
  });
  const browser = await openBrowser();
  try {
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    await page.goto(`http://127.0.0.1:${served.port}/`);
    await page.locator("canvas").waitFor();
    const session = await page.context().newCDPSession(page);
    await session.send("Performance.enable", { timeDomain: "threadTicks" });
    const play = async (from: number, updates: number): Promise<ReadonlyMap<string, number>> => {
      for (let at = from; at < from + updates; at += 1) {
        send(moves(state, at));
        await pause(UPDATE_MS);
      }
      const { metrics } = await session.send("Performance.getMetrics");
      return new Map(metrics.map(({ name, value }) => [name, value * 1000]));
    };
    const before = await play(0, WARM_UPDATES);
    const after = await play(WARM_UPDATES, UPDATES);
    for (const name of ["ThreadTime", "ScriptDuration", "LayoutDuration", "RecalcStyleDuration"]) {
      const ms = must(after.get(name), name) - must(before.get(name), name);
      reportCase(`2,000 tasks, 80 moves a second: ${name} of an update`, "ms", ms / UPDATES);
    }
  } finally {
    await browser.close();
    served.close();
  }
}

/** Builds an update like the server's: tasks, services, managers, events, and rates each second. */
function moves(state: DashboardState, update: number): DashboardStateChange {
  const all = Object.values(state.tasks);
  const now = NOW + update * UPDATE_MS;
  const moved = Array.from({ length: MOVES }, (_, at) => {
    const index = update * MOVES + at;
    const task = must(all[(index * 97) % all.length], "a task");
    return { ...task, node: `w${((index * 7 + update) % 50) + 1}`, since: now };
  });
  const commit = state.cluster.commit + update;
  const managers = Object.values(state.managers).map((row) => [
    row.id,
    { ...row, commit, last: commit },
  ]);
  const services = Object.values(state.services).map((row) => {
    const starting = moved.filter(({ service }) => service === row.name).length;
    return [row.name, { ...row, running: row.desired - starting }];
  });
  const rates = [{ ...must(state.rates[update], "rates"), at: now }];
  return {
    kind: "change",
    now,
    cluster: { ...state.cluster, commit },
    rows: {
      tasks: Object.fromEntries(moved.map((task) => [task.key, task])),
      services: Object.fromEntries(services),
      managers: Object.fromEntries(managers),
    },
    lists: {
      events: moved.map(({ key, node }) => ({
        at: now,
        kind: "move",
        text: `${key} moved to ${node}`,
      })),
      ...(update % 4 === 0 && { rates }),
    },
  };
}

/** Compares an idle cluster of six nodes with and without an open dashboard. */
export async function benchIdleDashboard({ rounds, short }: BenchOptions): Promise<void> {
  const cluster = new LocalCluster("bench");
  try {
    await cluster.up(3, 3);
    const flags = ["--name", "web", "--replicas", "3", "-p", `${await findFreePort()}:3000`];
    await cluster.skein("run", ...flags, "--", "node", "examples/hello/server.js");
    await cluster.skein("dashboard");
    const server = must(findRunningDashboard(cluster.stateDir), "the dashboard");
    const nodes = [
      cluster.launcherPid(),
      ...cluster.nodes().flatMap(({ pids }) => Object.values(pids)),
    ];
    const windowMs = short ? SHORT_WINDOW_MS : IDLE_MS;
    await pause(IDLE_MS);
    const [open = [], closed = []] = await takeTurns(rounds, [true, false], async (isOpen) => {
      const socket = isOpen ? openLiveSocket(server.url) : undefined;
      await pause(2 * WATCH_LINGER_MS);
      const shares = [nodes, [server.pid]].map((pids) => measureCpuPercent(pids, windowMs));
      return Promise.all(shares).finally(() => socket?.close());
    });
    const about = { bench: "page", unit: "% of a core", better: "lower" } as const;
    for (const [at, name] of ["all nodes and the launcher", "the page's server"].entries()) {
      const peer = { name: "no page", values: closed.flatMap((shares) => shares[at] ?? []) };
      const values = open.flatMap((shares) => shares[at] ?? []);
      reportSamples({ ...about, case: `an idle page: ${name}` }, values, peer);
    }
  } finally {
    await cluster.down();
  }
}

function openLiveSocket(url: string): WebSocket {
  const { host, origin, hash } = new URL(url);
  const socket = new WebSocket(`ws://${host}/live`, { origin });
  return socket.on("open", () => socket.send(JSON.stringify({ token: hash.replace("#t=", "") })));
}
