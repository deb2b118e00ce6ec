/** The commands of the story language. A line's first word selects an action or a query. */
import { must } from "@skein/common/assert";
import { nodeId } from "@skein/common/ids";
import { explainObject } from "@skein/manager/api/explain/explain";
import { listServiceVersions } from "@skein/manager/api/history/service-history";
import { buildTimeline } from "@skein/manager/api/history/timeline";
import { controllers } from "@skein/manager/leader/controllers";
import { listRoutes } from "@skein/manager/leader/dispatcher/routes";
import { SmallCluster } from "@skein/manager/leader/orchestrator/small-cluster.testing";
import { findStoreViolations } from "@skein/manager/store/invariants";
import { expect } from "chai";
import { runCli } from "./scenario-cli.ts";

type Seen = readonly string[];
type Act = (world: ScenarioWorld, words: readonly string[]) => Seen | void;

/** Bounds the loop in `pass`. No story has this many deadlines between two lines. */
const STEPS_MAX = 10_000;
const UNITS: Readonly<Record<string, number>> = { ms: 1, s: 1000, min: 60_000, h: 3_600_000 };

export class ScenarioWorld {
  readonly cluster = new SmallCluster();
  /** Whether the simulated agents start and stop tasks as assigned. */
  obliging = true;
  /** The number of timeline entries shown so far. */
  told = 0;

  act(line: string): Seen {
    const [word = "", ...words] = splitArgs(line);
    if (word === "$") return runCli(this.cluster, words);
    const act = must(ACTS[word], `what is "${word}"?`);
    const seen = act(this, words) ?? [];
    expect(findStoreViolations(this.cluster.view), line).to.deep.equal([]);
    return seen;
  }

  settle(): void {
    if (this.obliging) this.cluster.converge();
    else this.cluster.settle();
  }

  /** Advances time, stopping at each controller deadline to let the controllers act. */
  pass(milliseconds: number): void {
    const { cluster } = this;
    const end = cluster.now + milliseconds;
    for (let step = 0; step < STEPS_MAX; step += 1) {
      this.settle();
      const times = controllers.flatMap(({ decide }) => cluster.decide(decide).again ?? []);
      const next = Math.min(end, ...times.filter((time) => time > cluster.now));
      if (next >= end) break;
      cluster.advance(next - cluster.now);
    }
    cluster.advance(Math.max(0, end - cluster.now));
    this.settle();
  }
}

/** Splits a line into words like a shell, but supports only double quotes. */
function splitArgs(line: string): Seen {
  return [...line.matchAll(/"([^"]*)"|(\S+)/g)].map(([, quoted, bare]) => quoted ?? bare ?? "");
}

const ACTS: Readonly<Record<string, Act>> = {
  nodes: ({ cluster }, names) => {
    for (const name of names) cluster.join(name);
  },
  /** "node w1 drain" */
  node: ({ cluster }, [name = "", what = ""]) => {
    if (what === "down") cluster.down(name);
    else if (what === "back") cluster.join(name, { session: `s${cluster.view.index}` });
    else if (what === "removed") {
      cluster.apply({ kind: "remove-node", nodeId: nodeId(name), force: true });
    } else if (what === "drain" || what === "pause" || what === "active") {
      cluster.setNode(name, { availability: what });
    } else {
      const [key = "", value = ""] = what.split("=");
      cluster.setNode(name, { labels: { [key]: value } });
    }
  },
  agents: (world, [mood]) => {
    world.obliging = mood === "obey";
  },
  settle: (world) => world.settle(),
  pass: (world, [time = ""]) => {
    const [, amount, unit = ""] = /^(\d+)(ms|s|min|h)$/.exec(time) ?? [];
    world.pass(Number(amount) * must(UNITS[unit], `the unit of ${time}`));
  },
  /** "task web.1 failed" reports for the slot's current task. "serves": running and in rotation. */
  task: ({ cluster }, [name = "", what = ""]) => {
    const [service = "", slot] = name.split(".");
    const { id } = cluster.task(service, Number(slot));
    if (what === "serves") cluster.report(id, { state: "running", inRotation: true });
    else if (what === "failed") {
      cluster.report(id, { state: "failed", error: "task: non-zero exit (1)" });
    } else if (what === "complete") cluster.report(id, { state: "complete" });
    else cluster.report(id, { state: "running", inRotation: false });
    cluster.settle();
  },
  leader: ({ cluster }) => cluster.changeLeader(),
  managers: ({ cluster }) => cluster.changeLeader(true),
  /** "clock +3600s" shifts only the leader's wall clock. */
  clock: ({ cluster }, [shift = ""]) => {
    const [, sign, amount, unit = ""] = /^([+-])(\d+)(ms|s|min|h)$/.exec(shift) ?? [];
    const milliseconds = Number(amount) * must(UNITS[unit], `the unit of ${shift}`);
    cluster.wallAhead += sign === "-" ? -milliseconds : milliseconds;
  },
  /** Lists a service's tasks by slot, oldest first, with the version that each task runs. */
  tasks: ({ cluster }, [name = ""]) =>
    [...cluster.tasks(name)]
      .sort((a, b) => a.slot - b.slot || a.generation - b.generation)
      .map(({ slot, pinnedTo, nodeId: on, status, desired, spec, iteration }) => {
        const version = spec.process.env.join(" ");
        const words = [
          `${name}.${pinnedTo ?? slot}`,
          on ?? "-",
          status.state,
          ...(desired === "running" ? [] : [`wanted=${desired}`]),
          ...(version === "" ? [] : [version]),
          ...(iteration === undefined ? [] : [`run=${iteration}`]),
          ...(status.error === undefined ? [] : [`(${status.error})`]),
        ];
        return words.join("  ");
      }),
  /** One line per service with its running and wanted task counts and its update state. */
  counts: ({ cluster }) =>
    cluster.view.services.list().map(({ spec, id, updateStatus, removed }) => {
      const wanted = cluster.view.tasksOfService(id).filter((task) => task.desired === "running");
      const running = wanted.filter((task) => task.status.state === "running").length;
      const state = removed === true ? "removed" : (updateStatus?.state ?? "created");
      return `${spec.name}  ${running} of ${wanted.length} running  ${state}`;
    }),
  /** "many 30" creates s1 to s30, cycling through the update orders. "many update" updates all. */
  many: ({ cluster }, [what = ""]) => {
    if (what === "update") {
      for (const { spec } of cluster.view.services.list()) {
        runCli(cluster, ["skein", "service", "update", "--env-add", "V=2", spec.name]);
      }
      return;
    }
    for (let at = 1; at <= Number(what); at += 1) {
      const order = ["stop-first", "start-first", "blue-green"][at % 3] ?? "stop-first";
      const flags = ["--replicas", `${at % 5}`, "--update-order", order, "--env", "V=1"];
      const line = ["skein", "service", "create", "--name", `s${at}`, ...flags, "host", "server"];
      runCli(cluster, line);
    }
  },
  /** Counts services by update state, and slots by task state and version. */
  tally: ({ cluster }) => {
    const counts = new Map<string, number>();
    const count = (text: string) => counts.set(text, (counts.get(text) ?? 0) + 1);
    for (const { id, updateStatus } of cluster.view.services.list()) {
      count(`services: ${updateStatus?.state ?? "no update"}`);
      for (const { taskId } of cluster.view.slotsOfService(id)) {
        const task = taskId === undefined ? undefined : cluster.view.tasks.get(taskId);
        count(`slots: ${task?.status.state} ${task?.spec.process.env.join(" ")}`);
      }
    }
    return [...counts].map(([text, number]) => `${number} ${text}`).toSorted();
  },
  update: ({ cluster }, [name = ""]) => {
    const { updateStatus, job } = cluster.service(name);
    if (job !== undefined) {
      const { iteration, skipped } = job;
      return [`run ${iteration}${skipped === undefined ? "" : `, left out: ${skipped}`}`];
    }
    if (updateStatus === undefined) return ["no update"];
    const message = updateStatus.message.replace(/id\d+/, "…");
    return [`${updateStatus.state}: ${message}`];
  },
  /** The tasks that get the service's traffic, according to the routes sent to every node. */
  traffic: ({ cluster }, [name = ""]) => {
    const route = listRoutes(cluster.view).find((one) => one.name === name);
    const tasks = (route?.backends ?? []).map(({ taskId }) => {
      const { slot, nodeId: on, spec } = must(cluster.view.tasks.get(taskId), taskId);
      return `${name}.${slot} on ${on}  ${spec.process.env.join(" ")}`.trimEnd();
    });
    return tasks.length === 0 ? ["nobody"] : tasks.toSorted();
  },
  explain: ({ cluster }, [name = ""]) => {
    const response = explainObject(cluster.context, name);
    return response.ok
      ? response.value.lines.map((line) => line.replace(/id\d+/, "…"))
      : ["nothing"];
  },
  history: ({ cluster }, [name = ""]) =>
    listServiceVersions(cluster.service(name)).map(({ changes }) => {
      const texts = changes.map(({ path, before, after }) => `${path}: ${before} -> ${after}`);
      return texts.length === 0 ? "(first)" : texts.join("; ");
    }),
  timeline: ({ cluster }, [object]) =>
    buildTimeline(cluster.view, cluster.changes, { object, limit: 100 }).map(
      (entry) => `${entry.object}  ${entry.text.replace(/id\d+/, "…")}`,
    ),
};
