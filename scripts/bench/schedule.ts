/**
 * Measures placement and reconciliation on a bare store: 5,000 nodes, one core, no network and no
 * disk. `placements` counts the scheduler's decisions per second of processor time, without and
 * with applying them. `reconcile` times one run of every controller after one task has changed, for
 * several numbers of tasks: that is what a change costs a leader.
 */
import { serviceId } from "@skein/common/ids";
import type { TaskSpec } from "@skein/common/model/service";
import { controllers } from "@skein/manager/leader/controllers";
import { scheduleTasks } from "@skein/manager/leader/scheduler/schedule";
import type { Command } from "@skein/manager/store/command";
import { report } from "./report.ts";
import { cpuMs, StoreOnlyCluster } from "./store-cluster.ts";

const NODES = 5000;

export function benchSchedule(short: boolean): Promise<void> {
  const shapes = [
    { name: "no constraints", services: 10, task: {} },
    {
      name: "two constraints, spread, reservations",
      services: 10,
      task: {
        constraints: ["node.labels.disk==ssd", "node.role==worker"],
        spread: ["zone"],
        reservedNanoCpus: 1_000_000,
        reservedMemoryBytes: 1_000_000,
      },
    },
    { name: "2,000 services of one task", services: 2000, task: {} },
  ];
  for (const shape of shapes) placements(shape);
  for (const tasks of short ? [1000, 10_000] : [1000, 10_000, 100_000]) reconcile(tasks);
  return Promise.resolve();
}

interface Shape {
  readonly name: string;
  readonly services: number;
  readonly task: Partial<TaskSpec>;
}

function placements({ name, services, task }: Shape): void {
  const cluster = new StoreOnlyCluster(NODES);
  const total = services > 100 ? services : 50_000;
  const each = Math.min(10_000, total / services);
  for (let index = 0; index < services; index += 1) cluster.create(`s${index}`, each, task);
  cluster.settle();
  let decideMs = 0;
  let applyMs = 0;
  let placed = 0;
  let longestMs = 0;
  for (;;) {
    let commands: readonly Command[] = [];
    const ms = cpuMs(() => {
      commands = cluster.decide(scheduleTasks);
    });
    decideMs += ms;
    longestMs = Math.max(longestMs, ms);
    if (commands.length === 0) break;
    for (const item of commands) if (item.kind === "assign-tasks") placed += item.items.length;
    applyMs += cpuMs(() => {
      for (const command of commands) cluster.apply(command);
    });
  }
  const result = (what: string, unit: string, ours: number, better: "higher" | "lower"): void =>
    reportCase(`${name}: ${what}`, { unit, ours, better });
  result("decided", "placements/s", Math.round((placed * 1000) / decideMs), "higher");
  const both = Math.round((placed * 1000) / (decideMs + applyMs));
  result("decided and applied", "placements/s", both, "higher");
  result("longest run", "ms", Math.round(longestMs), "lower");
}

/** Fails one of `tasks` tasks, and times each controller once its caches are warm. */
function reconcile(tasks: number): void {
  const cluster = new StoreOnlyCluster(NODES);
  for (let index = 0; index < tasks / 1000; index += 1) cluster.create(`s${index}`, 1000);
  cluster.settle();
  for (
    let commands = cluster.decide(scheduleTasks);
    commands.length > 0;
    commands = cluster.decide(scheduleTasks)
  ) {
    for (const command of commands) cluster.apply(command);
  }
  cluster.oblige();
  cluster.settle();
  const [task] = cluster.view.tasksOfService(serviceId("s0"));
  if (task?.nodeId === undefined) return;
  const status = { state: "failed", at: 0, message: "", error: "x" } as const;
  const items = [{ taskId: task.id, status }];
  cluster.apply({ kind: "report-tasks", nodeId: task.nodeId, items });
  let all = 0;
  const slow: string[] = [];
  for (const { name, decide } of controllers) {
    const times = [0, 1, 2].map(() => cpuMs(() => void cluster.decide(decide)));
    const ms = Math.min(...times);
    all += ms;
    if (ms >= 1) slow.push(`${name} ${ms.toFixed(1)}`);
  }
  const ours = Math.round(all * 10) / 10;
  const what = `one run of all controllers, ${tasks} tasks, one changed`;
  reportCase(what, { unit: "ms", ours, better: "lower", detail: slow.join(", ") });
  const heapMb = Math.round(process.memoryUsage().heapUsed / 1048576);
  reportCase(`heap with ${tasks} tasks`, { unit: "MB", ours: heapMb, better: "lower" });
}

interface Timing {
  readonly unit: string;
  readonly ours: number;
  readonly better: "higher" | "lower";
  readonly detail?: string;
}

function reportCase(name: string, result: Timing): void {
  report({ bench: "schedule", case: name, ...result, peer: null });
}
