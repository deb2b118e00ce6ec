import { nodeId, serviceId, type TaskId, taskId } from "@skein/common/ids";
import { SUCCESSOR_WAIT_MS } from "@skein/common/limits";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import * as fc from "fast-check";
import {
  BACKEND_WAIT_MS,
  BUSY_BACKEND_WAIT_MS,
  CONNECT_HEDGE_DELAY_MS,
  CONNECT_TIMEOUT_MS,
  PORT_CONNECTIONS_MAX,
} from "../limits.ts";
import { Balancer } from "./balancer.ts";
import {
  BACKEND_RETRY_MS,
  type ConnectionEffect,
  ProxyConnections,
  RETRIES_MAX,
} from "./connections.ts";
import { CONNECT_SLOW_WINDOW_MS, CONNECT_TIMEOUT_MS_MAX } from "./pending-connection.ts";
import { RETRY_BUDGET_MAX } from "./retry-budget.ts";
import { ServiceCounters } from "./service-counters.ts";

/** Deadlines are rounded up to a multiple of this many milliseconds. */
const GRID = 25;

describe("a pinned client", () => {
  const REJECTED = "no task of web is available at this replica's address";
  const pin = (port: Port, id: number, task: string): readonly string[] =>
    port.text(port.connections.begin(port.now, { id, publishedPort: 80, pinnedTo: taskId(task) }));

  it("gets its task, also one that the table lacks, and takes no other client's turn", () => {
    const port = new Port("a", "b");
    expect([...port.accept(1), ...pin(port, 2, "c"), ...port.accept(3)]).to.deep.equal([
      "connect 1.1 a",
      "connect 2.1 c",
      "connect 3.1 b",
    ]);
  });

  it("is rejected at once if its task is gone, refuses or fails", () => {
    const port = new Port("a", "b");
    port.closedTasks.add(taskId("gone"));
    expect(pin(port, 1, "gone")).to.deep.equal([`reject 1 ${REJECTED}`]);
    pin(port, 2, "a");
    expect(port.fail(2, 1)).to.deep.equal([`reject 2 ${REJECTED}`]);
    pin(port, 3, "a");
    port.connections.connected(port.now, 3, 1);
    expect(port.hedge(3)).to.deep.equal([]);
    expect(port.connections.lost(port.now, 3).map(({ kind }) => kind)).to.deep.equal(["reject"]);
  });

  it("races no other task while its own is slow, even after a new table", () => {
    const port = new Port("a", "b");
    pin(port, 1, "a");
    expect([...port.after(CONNECT_HEDGE_DELAY_MS + GRID), ...port.table("a", "b", "c")]).to.eql([]);
    expect(port.after(CONNECT_TIMEOUT_MS)).to.deep.equal(["abort 1.1", `reject 1 ${REJECTED}`]);
  });

  it("does not shorten the wait of other clients", () => {
    const port = new Port();
    pin(port, 1, "a");
    port.fail(1, 1);
    port.after(2 * BACKEND_WAIT_MS);
    expect([...port.accept(2), ...port.after(BACKEND_WAIT_MS / 2)]).to.deep.equal([]);
  });
});

describe("client connections and suspect backends", () => {
  it("uses only the least suspect backends", () => {
    const port = new Port("a", "busy", "down");
    expect([...port.accept(1), ...port.accept(2)]).to.deep.equal([
      "connect 1.1 a",
      "connect 2.1 a",
    ]);
    port.table("busy", "down");
    expect(port.accept(3)).to.deep.equal(["connect 3.1 down"]);
    port.table("busy");
    expect(port.accept(4)).to.deep.equal(["connect 4.1 busy"]);
  });

  it("keeps the client of a busy task whose accept queue is full, within a bound", () => {
    const port = new Port("busy");
    port.accept(1);
    expect(port.after(BUSY_BACKEND_WAIT_MS).join()).to.not.include("reject");
    expect(port.after(2 * CONNECT_TIMEOUT_MS_MAX).join()).to.include("reject 1");
  });

  it("tries a new backend at once while the attempt on a down node hangs", () => {
    const port = new Port("down");
    port.accept(1);
    expect(port.after(2 * CONNECT_HEDGE_DELAY_MS)).to.deep.equal([]);
    expect(port.table("a", "down")).to.deep.equal(["connect 1.2 a"]);
  });
});

describe("client connections and a successor", () => {
  function restart(): Port {
    const port = new Port("old");
    port.after(600_000);
    port.hasSuccessor = true;
    port.table();
    port.accept(1);
    return port;
  }

  it("wait until it serves", () => {
    const port = restart();
    expect(port.after(SUCCESSOR_WAIT_MS - 1000)).to.deep.equal([]);
    port.hasSuccessor = false;
    expect(port.table("new")).to.deep.equal(["connect 1.1 new"]);
  });

  it("go to it in their order, a few at a time", () => {
    const port = restart();
    for (let id = 2; id <= 200; id += 1) {
      port.after(100);
      port.accept(id);
    }
    const first = [1, 2, 3, 4].map((id) => `connect ${id}.1 new`);
    expect(port.table("new")).to.deep.equal(first);
    expect(port.connections.counts()).to.include({ waiting: 196, connecting: 4 });

    port.connections.connected(port.now, 1, 1);
    port.connections.closed(port.now, 5);
    expect(port.text(port.connections.closed(port.now, 1))).to.deep.equal(["connect 6.1 new"]);
  });

  it("are held once if they are requests, also behind a slow attempt", () => {
    const ask = (port: Port): readonly string[] => {
      const client = { id: 2, publishedPort: 80, request: { host: "a", target: "/" } };
      return port.text(port.connections.begin(port.now, client));
    };
    const waiting = restart();
    expect(ask(waiting)).to.deep.equal(["hold 2"]);
    expect(waiting.after(1000)).to.deep.equal([]);

    const slow = new Port("a");
    expect(ask(slow)).to.deep.equal(["connect 2.1 a"]);
    expect(slow.after(CONNECT_HEDGE_DELAY_MS + GRID)).to.deep.equal(["hold 2"]);
  });

  it("go to it at once if they are few", () => {
    const port = restart();
    port.after(50_000);
    port.accept(2);
    expect(port.table("new")).to.have.members(["connect 1.1 new", "connect 2.1 new"]);
  });

  it("wait no longer than a minute after the last task, whatever tables follow (W1)", () => {
    const port = restart();
    port.after(SUCCESSOR_WAIT_MS - 1000);
    port.table();
    expect(port.accept(2)).to.deep.equal([]);
    expect(port.after(2000).join()).to.match(/^reject 1 .*reject 2/);
    expect(port.accept(3).join()).to.include("reject 3");
  });

  it("wait as after a crash once it is no longer announced (W2)", () => {
    const port = restart();
    port.after(20_000);
    port.hasSuccessor = false;
    expect([...port.table(), ...port.after(BACKEND_WAIT_MS - 500)]).to.deep.equal([]);
    port.table();
    expect(port.after(1000).join()).to.include("reject 1");
  });

  it("go on waiting if a rollback announces another", () => {
    const port = restart();
    for (const hasSuccessor of [false, true]) {
      port.hasSuccessor = hasSuccessor;
      expect([...port.table(), ...port.after(BACKEND_WAIT_MS - 500)]).to.deep.equal([]);
    }
    expect(port.after(30_000)).to.deep.equal([]);
  });

  it("do not wait for it if this node has never had a task for the route", () => {
    const port = new Port();
    port.hasSuccessor = true;
    port.table();
    port.accept(1);
    expect(port.after(BACKEND_WAIT_MS + 500).join()).to.include("reject 1");
  });
});

describe("client connections", () => {
  it("starts an unsent request again on the same task, without a retry (C7)", () => {
    const port = new Port("a");
    for (let id = 1; id <= 2 * RETRY_BUDGET_MAX; id += 1) {
      port.accept(id);
      port.connections.connected(port.now, id, 1);
      expect(port.text(port.connections.unsent(port.now, id))).to.deep.equal([`connect ${id}.2 a`]);
      port.connections.closed(port.now, id);
    }
    expect(port.connections.counts()).to.deep.equal({ waiting: 0, connecting: 0, active: 0 });
    expect(port.balancer.counts(port.now).ejected).to.equal(0);
    expect(port.meters.list().map(({ retries }) => retries)).to.deep.equal([0]);
  });

  it("offers a connection to a backend and joins it when that answers", () => {
    const port = new Port("a", "b");
    expect(port.accept(1)).to.deep.equal(["connect 1.1 a"]);
    expect(port.text(port.connections.connected(port.now, 1, 1))).to.deep.equal(["pipe 1.1"]);
    expect(port.connections.counts().active).to.equal(1);
    expect(port.connections.closed(port.now, 1)).to.deep.equal([]);
    expect(port.connections.counts()).to.deep.equal({ waiting: 0, connecting: 0, active: 0 });
  });

  it("takes the next backend for one that failed, each once per round", () => {
    const port = new Port("a", "b", "c");
    port.accept(1);
    expect(port.fail(1, 1)).to.deep.equal(["connect 1.2 b"]);
    expect(port.fail(1, 2)).to.deep.equal(["connect 1.3 c"]);
    expect(port.fail(1, 3)).to.deep.equal([]);
    expect(port.connections.counts().waiting).to.equal(1);
    expect(port.after(BACKEND_RETRY_MS + GRID)).to.deep.equal(["connect 1.4 a"]);
    expect(port.meters.list()[0]).to.include({ connections: 1, retries: 3, failures: 0 });
  });

  it("races the next backend against one that is slow, and aborts the loser", () => {
    const port = new Port("a", "b");
    port.accept(1);
    expect(port.after(CONNECT_HEDGE_DELAY_MS - 1)).to.deep.equal([]);
    expect(port.after(1)).to.deep.equal(["connect 1.2 b"]);
    const effects = port.text(port.connections.connected(port.now, 1, 2));
    expect(effects).to.deep.equal(["abort 1.1", "pipe 1.2"]);
    expect(port.connections.connected(port.now, 1, 1)).to.deep.equal([]);
    expect(port.fail(1, 1)).to.deep.equal([]);
    // The slow backend is not the first choice for the next client.
    expect(port.accept(2)).to.deep.equal(["connect 2.1 b"]);
  });

  it("lets a slow backend win when it answers first", () => {
    const port = new Port("a", "b");
    port.accept(1);
    port.after(CONNECT_HEDGE_DELAY_MS);
    const effects = port.text(port.connections.connected(port.now, 1, 1));
    expect(effects).to.deep.equal(["abort 1.2", "pipe 1.1"]);
  });

  it("gives a silent backend up after a second", () => {
    const port = new Port("a");
    port.accept(1);
    expect(port.after(CONNECT_TIMEOUT_MS - 1)).to.deep.equal([]);
    expect(port.after(GRID)).to.deep.equal(["abort 1.1"]);
    expect(port.after(BACKEND_RETRY_MS + GRID)).to.deep.equal(["connect 1.2 a"]);
  });

  it("gives the next round twice as long after a round that timed out", () => {
    const port = new Port("a");
    port.accept(1);
    expect(port.after(CONNECT_TIMEOUT_MS + 200)).to.deep.equal(["abort 1.1", "connect 1.2 a"]);
    expect(port.after(1.5 * CONNECT_TIMEOUT_MS)).to.deep.equal([]);
    expect(port.text(port.connections.connected(port.now, 1, 2))).to.deep.equal(["pipe 1.2"]);
  });

  it("neither races nor aborts while every connection is slow, and does again later", () => {
    const port = new Port("a", "b");
    port.accept(1);
    port.after(900);
    port.connections.connected(port.now, 1, 1);
    port.accept(2);
    expect(port.after(1400)).to.deep.equal([]);
    expect(port.text(port.connections.connected(port.now, 2, 1))).to.deep.equal(["pipe 2.1"]);
    port.after(CONNECT_SLOW_WINDOW_MS);
    port.accept(3);
    expect(port.after(CONNECT_HEDGE_DELAY_MS + GRID).join()).to.contain("connect 3.2");
  });

  it("repeats a request that was lost at another backend, a limited number of times", () => {
    const port = new Port("a", "b");
    port.accept(1);
    for (let attempt = 1; attempt <= RETRIES_MAX; attempt += 1) {
      port.connections.connected(port.now, 1, attempt);
      const again = port.text(port.connections.lost(port.now, 1));
      expect(again).to.deep.equal([`connect 1.${attempt + 1} ${attempt % 2 === 1 ? "b" : "a"}`]);
    }
    port.connections.connected(port.now, 1, RETRIES_MAX + 1);
    expect(port.text(port.connections.lost(port.now, 1))).to.deep.equal([
      "reject 1 retry budget exhausted",
    ]);
    expect(port.connections.counts()).to.deep.equal({ waiting: 0, connecting: 0, active: 0 });
  });

  it("repeats lost requests within the budget of their route", () => {
    const port = new Port("a", "b");
    const ids = Array.from({ length: RETRY_BUDGET_MAX + 1 }, (_, at) => at + 1);
    for (const id of ids) {
      port.accept(id);
      port.connections.connected(port.now, id, 1);
    }
    const kinds = ids.map((id) => port.connections.lost(port.now, id)[0]?.kind);
    expect(kinds).to.deep.equal([...Array(RETRY_BUDGET_MAX).fill("connect"), "reject"]);
  });

  it("rejects new clients at once when all tasks have been down for 5 s", () => {
    const port = new Port();
    port.accept(1);
    port.after(BACKEND_WAIT_MS + BACKEND_RETRY_MS + GRID);
    expect(port.accept(2)).to.deep.equal(["reject 2 no task of web is available"]);
    port.table("a");
    expect(port.accept(3)).to.deep.equal(["connect 3.1 a"]);
    expect(port.fail(3, 1), "a new outage, a new patience").to.deep.equal([]);
  });

  it("skips a backend that is known to be closed, without counting a retry", () => {
    const port = new Port("a", "b");
    port.closedTasks.add(taskId("a"));
    expect(port.accept(1)).to.deep.equal(["connect 1.1 b"]);
    expect(port.meters.list()[0]?.retries).to.equal(0);
  });

  it("holds a client while no task is in rotation, and serves it as soon as one is", () => {
    const port = new Port();
    expect(port.accept(1)).to.deep.equal([]);
    expect(port.after(BACKEND_WAIT_MS - 500)).to.deep.equal([]);
    expect(port.table("a")).to.deep.equal(["connect 1.1 a"]);
  });

  it("rejects a client after 5 s", () => {
    const port = new Port();
    port.accept(1);
    const effects = port.after(BACKEND_WAIT_MS + BACKEND_RETRY_MS + GRID);
    expect(effects).to.deep.equal(["reject 1 no task of web is available"]);
    expect(port.meters.list()[0]?.failures).to.equal(1);
    expect(port.connections.wakeAt()).to.equal(undefined);
  });

  it("rejects waiting clients when the port is no longer published", () => {
    const port = new Port();
    port.accept(1);
    port.balancer.replace([], port.now);
    expect(port.text(port.connections.tableChanged(port.now))).to.have.lengthOf(1);
  });

  it("aborts the attempt of a client that left", () => {
    const port = new Port("a");
    port.accept(1);
    expect(port.text(port.connections.closed(port.now, 1))).to.deep.equal(["abort 1.1"]);
    expect(port.connections.connected(port.now, 1, 1)).to.deep.equal([]);
    expect(port.connections.wakeAt()).to.equal(undefined);
  });

  it("limits the open connections of a port, and names the port in the rejection", () => {
    const port = new Port("a");
    for (let id = 1; id <= PORT_CONNECTIONS_MAX; id += 1) {
      port.accept(id);
      port.connections.connected(port.now, id, 1);
    }
    expect(port.accept(0)).to.deep.equal(["reject 0 port 80 has too many connections"]);
    port.connections.closed(port.now, 1);
    expect(port.accept(PORT_CONNECTIONS_MAX + 1)).to.have.lengthOf(1);
    expect(port.meters.list()[0]?.rejected).to.equal(1);
  });

  it("keeps nothing of connections that ended, and decides each exactly once", () => {
    const events = fc.array(fc.tuple(fc.nat(8), fc.nat(7)), { maxLength: 120 });
    fc.assert(fc.property(events, (all) => soak(all)));
  });
});

describe("a request whose node is silent", () => {
  /** Request 1 is active on task `a`. */
  function serving(...others: readonly string[]): Port {
    const port = new Port("a", ...others);
    port.accept(1);
    port.connections.connected(port.now, 1, 1);
    return port;
  }

  it("keeps its task until another accepts", () => {
    const port = serving("b");
    expect(port.hedge(1)).to.deep.equal(["connect 1.2 b"]);
    expect(port.hedge(1)).to.deep.equal([]);
    expect(port.connections.serving(1)).to.equal("a");
    expect(port.text(port.connections.connected(port.now, 1, 2))).to.deep.equal(["pipe 1.2"]);
    expect(port.connections.serving(1)).to.equal("b");
    expect([port.balancer.load(taskId("a")), port.balancer.load(taskId("b"))]).to.eql([0, 1]);
  });

  it("is not rejected if no other task accepts, and takes a later replacement", () => {
    const port = serving("b");
    port.hedge(1);
    expect(port.after(2 * BACKEND_WAIT_MS)).to.deep.equal(["abort 1.2"]);
    expect(port.connections.counts()).to.deep.equal({ waiting: 0, connecting: 0, active: 1 });
    expect(port.meters.list()[0]?.failures).to.equal(0);
    port.table("c");
    expect(port.hedge(1)).to.deep.equal(["connect 1.2 c"]);
  });

  it("stays if the other tasks are on silent nodes, or the budget is used up", () => {
    expect(serving().hedge(1)).to.deep.equal([]);
    const port = serving("b");
    port.balancer.nodeSilent(nodeId("n1"));
    expect(port.hedge(1)).to.deep.equal([]);
    port.balancer.nodeResponsive(nodeId("n1"));
    for (let count = 0; count < RETRY_BUDGET_MAX; count += 1) {
      expect(port.hedge(1)).to.deep.equal(["connect 1.2 b"]);
      expect(port.text(port.connections.stopConnecting(1))).to.deep.equal(["abort 1.2"]);
    }
    expect(port.hedge(1)).to.deep.equal([]);
    expect(port.connections.serving(1)).to.equal("a");
  });

  for (const move of ["hedge", "lost"] as const) {
    it(`spends no budget on "${move}" if it went out with the ping (C8)`, () => {
      const port = new Port("a", "b");
      const ids = Array.from({ length: 3 * RETRY_BUDGET_MAX }, (_, at) => at + 1);
      for (const id of ids) {
        port.accept(id);
        port.connections.connected(port.now, id, 1);
      }
      const isFree = (id: number) => id <= 2 * RETRY_BUDGET_MAX;
      const kinds = ids.map((id) => port.connections[move](port.now, id, isFree(id))[0]?.kind);
      expect(kinds).to.deep.equal(ids.map(() => "connect"));
    });
  }

  it("is retried by the same attempt if its task fails meanwhile", () => {
    const port = serving("b");
    port.hedge(1);
    expect(port.connections.lost(port.now, 1)).to.deep.equal([]);
    expect(port.fail(1, 2)).to.deep.equal([]);
    expect(port.connections.counts()).to.deep.equal({ waiting: 1, connecting: 0, active: 0 });
  });
});

/** Applies random events to random connections, then closes all clients. */
function soak(events: readonly (readonly [number, number])[]): void {
  const port = new Port("a", "b");
  const decided = new Map<number, string>();
  const attempts = new Map<number, number>();
  const hedged = new Set<number>();
  let accepted = 0;
  function take(texts: readonly string[]): void {
    for (const text of texts) {
      const [, kind, id, attempt] = /^(\w+) (\d+)\.?(\d+)?/.exec(text) ?? [];
      if (kind === "connect") attempts.set(Number(id), Number(attempt));
      if (kind !== "pipe" && kind !== "reject") continue;
      // Only a reject may follow an earlier decision: a piped request can still lose its backend.
      expect(decided.get(Number(id)) === "reject", text).to.equal(false);
      // A hedged request is piped once more, and is not rejected while it has a task.
      if (kind === "reject") expect(port.connections.serving(Number(id))).to.equal(undefined);
      else if (!hedged.delete(Number(id))) expect(decided.has(Number(id)), text).to.equal(false);
      decided.set(Number(id), kind);
    }
  }
  for (const [what, which] of events) {
    const id = (which % Math.max(accepted, 1)) + 1;
    const attempt = attempts.get(id) ?? 0;
    if (what === 0) {
      accepted += 1;
      take(port.accept(accepted));
    } else if (what === 1) take(port.text(port.connections.connected(port.now, id, attempt)));
    else if (what === 2) take(port.fail(id, attempt));
    else if (what === 6) {
      if (decided.get(id) === "pipe") decided.delete(id);
      take(port.text(port.connections.lost(port.now, id)));
    } else if (what === 3) take(port.after(which * 200));
    else if (what === 4) take(port.table(...["a", "b", "c"].slice(0, which % 4)));
    else if (what === 7) {
      const effects = port.hedge(id);
      if (effects.length > 0) hedged.add(id);
      take(effects);
    } else if (what === 8) port.connections.stopConnecting(id);
    else port.connections.closed(port.now, id);
  }
  for (const task of ["a", "b", "c"].map(taskId)) {
    const ids = Array.from({ length: accepted }, (_, at) => at + 1);
    const served = ids.filter((id) => port.connections.serving(id) === task);
    expect(port.balancer.load(task), task).to.equal(served.length);
  }
  for (let id = 1; id <= accepted; id += 1) port.connections.closed(port.now, id);
  expect(port.connections.counts()).to.deep.equal({ waiting: 0, connecting: 0, active: 0 });
  expect(port.connections.wakeAt()).to.equal(undefined);
}

/** Published port 80 of one service with its clock. */
class Port {
  readonly balancer = new Balancer();
  readonly meters = new ServiceCounters();
  readonly closedTasks = new Set<TaskId>();
  readonly connections: ProxyConnections;
  now = instant(0);
  hasSuccessor = false;

  constructor(...tasks: readonly string[]) {
    const resolve = (task: TaskId, port: number) =>
      this.closedTasks.has(task) ? undefined : ({ kind: "local", address: task, port } as const);
    this.connections = new ProxyConnections(this.balancer, this.meters, {
      picked: (_now, { backend, targetPort }) => resolve(backend.taskId, targetPort),
      pinned: ({ targetPort }, task) => resolve(task, targetPort),
    });
    this.table(...tasks);
  }

  accept(id: number): readonly string[] {
    return this.text(this.connections.begin(this.now, { id, publishedPort: 80 }));
  }

  fail(id: number, attempt: number): readonly string[] {
    return this.text(this.connections.connectFailed(this.now, id, attempt));
  }

  hedge(id: number): readonly string[] {
    return this.text(this.connections.hedge(this.now, id));
  }

  table(...tasks: readonly string[]): readonly string[] {
    const backends = tasks.map((task) => ({
      taskId: taskId(task),
      ...(task === "busy" && { suspect: "busy" as const }),
      ...(task === "down" && { suspect: "node" as const }),
      nodeId: nodeId("n1"),
      dataAddress: "127.0.1.1:4789",
      address: "10.65.0.1",
    }));
    const ports = [{ publishedPort: 80, targetPort: 3000 }];
    const route = { serviceId: serviceId("s"), name: "web", ports, backends };
    this.balancer.replace([this.hasSuccessor ? { ...route, hasSuccessor: true } : route], this.now);
    return this.text(this.connections.tableChanged(this.now));
  }

  /** Advances the clock and returns the effects of the wake-ups on the way. */
  after(milliseconds: number): readonly string[] {
    const end = this.now + milliseconds;
    const effects: string[] = [];
    for (
      let at = this.connections.wakeAt();
      at !== undefined && at <= end;
      at = this.connections.wakeAt()
    ) {
      this.now = at;
      effects.push(...this.text(this.connections.wake(at)));
    }
    this.now = instant(end);
    return effects;
  }

  text(effects: readonly ConnectionEffect[]): readonly string[] {
    return effects.map((effect) => {
      if (effect.kind === "reject") return `reject ${effect.id} ${effect.reason}`;
      if (effect.kind === "hold") return `hold ${effect.id}`;
      const name = `${effect.kind} ${effect.id}.${effect.attempt}`;
      const local = effect.kind === "connect" && effect.target.kind === "local";
      return local ? `${name} ${effect.target.address}` : name;
    });
  }
}
