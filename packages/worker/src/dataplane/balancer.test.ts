import { nodeId, serviceId, type TaskId, taskId } from "@skein/common/ids";
import { PUBLISHED_PORTS_MAX } from "@skein/common/limits";
import {
  type BalancingPolicy,
  DEFAULT_INGRESS,
  type IngressOptions,
} from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import * as fc from "fast-check";
import {
  Balancer,
  EJECT_MAX_MS,
  EJECT_MIN_MS,
  LOCAL_LEAD_MAX,
  stickyCookieValue,
} from "./balancer.ts";

const NONE: ReadonlySet<TaskId> = new Set();
const T0 = instant(1000);

describe("balancer", () => {
  it("gives each task its turn, in order of ids", () => {
    const balancer = balancing("c", "a", "b");
    expect(pickMany(balancer, 7).join("")).to.equal("abcabca");
  });

  it("keeps the ports that it serves when a table exceeds the limit (B6)", () => {
    const ports = Array.from({ length: PUBLISHED_PORTS_MAX }, (_, at) => {
      return { publishedPort: 2000 + at, targetPort: 3000 };
    });
    const web = { ...route("web", ["a"]), udpPorts: [{ publishedPort: 8080, targetPort: 53 }] };
    const range = { ...route("range", ["b"]), ports, udpPorts: ports };
    const balancer = new Balancer();
    balancer.replace([web], T0);
    for (const served of [balancer.replace([range, web], T0), balancer.udpPorts()]) {
      expect(served).to.have.length(PUBLISHED_PORTS_MAX).and.include(8080).and.not.include(2999);
    }
    expect(balancer.replace([range], T0)).to.include(2999);
    // After an upgrade it opens the ports that the earlier release had open.
    expect(new Balancer().replace([range, web], T0).at(-1)).to.equal(2999);
    const both = new Balancer().replace([{ ...range, hostMode: true }, web], T0);
    expect(both).to.have.length(PUBLISHED_PORTS_MAX + 1);
  });

  it("starts at a different task on each node, so that a few requests spread (B5)", () => {
    const firsts = ["n1", "n2", "n3"].map((self) => {
      const balancer = new Balancer(self);
      balancer.replace([route("web", ["a", "b", "c"])], T0);
      return pickMany(balancer, 1).join("");
    });
    expect(firsts.toSorted()).to.deep.equal(["a", "b", "c"]);
  });

  it("continues a round-robin position that nodes share", () => {
    const nodes = ["n1", "n2"].map((self) => new Balancer(self));
    for (const balancer of nodes) balancer.replace([route("web", ["a", "b", "c"])], T0);
    const taken = [0, 1, 1, 0, 1, 0].map((at, position) => {
      nodes[at]?.setPosition(8080, position);
      return nodes[at]?.pick("8080/web", T0, NONE)?.backend.taskId;
    });
    expect(taken.join("")).to.equal("abcabc");
  });

  it("does not pick a task that was already tried", () => {
    const balancer = balancing("a", "b");
    expect(balancer.pick("8080/web", T0, new Set([taskId("a"), taskId("b")]))).to.equal(undefined);
    expect(balancer.pick("8080/web", T0, new Set([taskId("a")]))?.backend.taskId).to.equal("b");
  });

  it("picks nothing for a port that is not published", () => {
    expect(balancing("a").pick("81/web", T0, NONE)).to.equal(undefined);
    expect(balancing("a").publishes(81)).to.equal(false);
  });

  it("keeps its round-robin position when the table changes", () => {
    const balancer = balancing("a", "b", "d");
    expect(pickMany(balancer, 2).join("")).to.equal("ab");
    balancer.replace([route("web", ["a", "b", "c", "d"])], T0);
    expect(pickMany(balancer, 3).join("")).to.equal("dab");
    balancer.replace([route("web", ["a", "d"])], T0);
    expect(pickMany(balancer, 3).join("")).to.equal("dad");
  });

  it("takes a task that failed last, and tries it again when all failed", () => {
    const balancer = balancing("a", "b", "c");
    balancer.failed(taskId("b"), T0);
    expect(pickMany(balancer, 4).join("")).to.equal("acac");
    balancer.failed(taskId("a"), T0);
    balancer.failed(taskId("c"), T0);
    expect(pickMany(balancer, 3).sort().join("")).to.equal("abc");
  });

  it("ejects for 250 ms, doubling to 5 s, and resets at the first answer", () => {
    const balancer = balancing("a", "b");
    let now = T0;
    for (const backoff of [EJECT_MIN_MS, 500, 1000, 2000, 4000, EJECT_MAX_MS, EJECT_MAX_MS]) {
      balancer.failed(taskId("a"), now);
      expect(balancer.counts(instant(now + backoff - 1)).ejected, `${backoff}`).to.equal(1);
      expect(balancer.counts(instant(now + backoff)).ejected, `${backoff}`).to.equal(0);
      now = instant(now + backoff);
    }
    balancer.succeeded(taskId("a"));
    balancer.failed(taskId("a"), now);
    expect(balancer.counts(instant(now + EJECT_MIN_MS)).ejected).to.equal(0);
  });

  it("counts failures that come together once", () => {
    const balancer = balancing("a", "b");
    for (let i = 0; i < 50; i += 1) balancer.failed(taskId("a"), T0);
    expect(balancer.counts(instant(T0 + EJECT_MIN_MS)).ejected).to.equal(0);
  });

  it("keeps no ejection for a task that is not in the table", () => {
    const balancer = balancing("a", "b");
    balancer.failed(taskId("a"), T0);
    balancer.failed(taskId("z"), T0);
    balancer.replace([route("web", ["b", "z"])], T0);
    expect(balancer.counts(T0).ejected).to.equal(0);
  });

  it("serves a port that two services claim from the first of them", () => {
    const balancer = new Balancer();
    balancer.replace([route("zed", ["z"]), route("abc", ["a"])], T0);
    expect(balancer.find(8080)?.serviceName).to.equal("abc");
  });

  it("is fair to within one connection, whatever fails in one round", () => {
    const ids = fc.uniqueArray(fc.stringMatching(/^[a-z]{1,3}$/), { minLength: 1, maxLength: 9 });
    fc.assert(
      fc.property(ids, fc.integer({ min: 1, max: 60 }), (names, count) => {
        const counts = new Map<string, number>();
        for (const name of pickMany(balancing(...names), count)) {
          counts.set(name, (counts.get(name) ?? 0) + 1);
        }
        const least = names.length > counts.size ? 0 : Math.min(...counts.values());
        expect(Math.max(...counts.values()) - least).to.be.at.most(1);
      }),
    );
  });

  it("picks every task once in a round, whichever tasks are ejected", () => {
    const names = ["a", "b", "c", "d", "e"];
    fc.assert(
      fc.property(fc.subarray(names), fc.nat(7), (failing, skip) => {
        const balancer = balancing(...names);
        pickMany(balancer, skip);
        for (const name of failing) balancer.failed(taskId(name), T0);
        const tried = new Set<TaskId>();
        for (let i = 0; i < names.length; i += 1) {
          const picked = balancer.pick("8080/web", T0, tried)?.backend.taskId;
          expect(picked).to.not.equal(undefined);
          if (picked !== undefined) tried.add(picked);
        }
        expect([...tried].sort()).to.deep.equal(names);
        expect(balancer.pick("8080/web", T0, tried)).to.equal(undefined);
      }),
    );
  });
});

describe("balancing policies", () => {
  const three = ["a", "b", "c"];

  it("gives to the task with the fewest connections, in turn among equals", () => {
    const balancer = balancing.policy("least-connections", three);
    balancer.count(taskId("a"), false, 1);
    balancer.count(taskId("a"), false, 1);
    balancer.count(taskId("b"), false, 1);
    expect(pickMany(balancer, 1).join("")).to.equal("c");
    balancer.count(taskId("c"), false, 1);
    expect(pickMany(balancer, 4).join("")).to.equal("bcbc");
  });

  it("picks the less loaded of two random tasks, so never the busiest", () => {
    const balancer = balancing.policy("power-of-two", three);
    for (let i = 0; i < 9; i += 1) balancer.count(taskId("b"), false, 1);
    const taken = pickMany(balancer, 60);
    expect(taken).to.not.include("b");
    expect(new Set(taken).size).to.equal(2);
  });

  it("keeps a source with its task, and moves only those whose task went", () => {
    const sources = Array.from({ length: 60 }, (_, i) => `10.0.0.${i}`);
    const before = balancing.policy("source-hash", three);
    const homes = sources.map((source) => pickBySource(before, source));
    expect(new Set(homes).size).to.equal(3);
    expect(sources.map((source) => pickBySource(before, source))).to.deep.equal(homes);
    const after = balancing.policy("source-hash", ["a", "c"]);
    sources.forEach((source, i) => {
      if (homes[i] !== "b") expect(pickBySource(after, source)).to.equal(homes[i]);
    });
  });

  it("keeps a client that has a cookie with its task while the task is healthy", () => {
    const balancer = new Balancer();
    const ingress = { ...DEFAULT_INGRESS, stickyCookie: "at" };
    balancer.replace([{ ...route("web", three), ingress }], T0);
    const client = { cookies: `x=y; at=${stickyCookieValue(taskId("b"))}` };
    const pick = () => balancer.pick("8080/web", T0, NONE, client)?.backend.taskId;
    expect([pick(), pick(), pick()]).to.deep.equal(["b", "b", "b"]);
    balancer.failed(taskId("b"), T0);
    expect(pick()).to.not.equal("b");
  });

  it("ignores ejections when most tasks are ejected (B4), but never a silent node", () => {
    const balancer = balancing("a", "b", "c", "d");
    for (const task of ["a", "b"]) balancer.failed(taskId(task), T0);
    expect(new Set(pickMany(balancer, 8))).to.deep.equal(new Set(["c", "d"]));
    balancer.failed(taskId("c"), T0);
    expect(new Set(pickMany(balancer, 8)).size).to.equal(4);
    balancer.nodeSilent(nodeId("n1"));
    expect(balancer.pick("8080/web", T0, NONE), "silent is the last choice").to.not.equal(
      undefined,
    );
  });

  it("takes tasks of a silent node last, until it answers", () => {
    const balancer = new Balancer();
    const both = route("web", ["a", "b"]);
    const backends = both.backends.map((backend, i) => ({ ...backend, nodeId: nodeId(`n${i}`) }));
    balancer.replace([{ ...both, backends }], T0);
    balancer.nodeSilent(nodeId("n0"));
    expect(pickMany(balancer, 3).join("")).to.equal("bbb");
    balancer.nodeResponsive(nodeId("n0"));
    expect(pickMany(balancer, 2).sort().join("")).to.equal("ab");
  });

  it("raises the share of a new task gradually", () => {
    const balancer = new Balancer();
    const slow = { ...DEFAULT_INGRESS, slowStartMs: 10_000 };
    balancer.replace([{ ...route("web", ["a"]), ingress: slow }], T0);
    balancer.replace([{ ...route("web", ["a", "b"]), ingress: slow }], T0);
    const share = (at: number): number =>
      Array.from({ length: 200 }, () => balancer.pick("8080/web", instant(T0 + at), NONE)).filter(
        (pick) => pick?.backend.taskId === "b",
      ).length;
    expect(share(0)).to.be.within(1, 40);
    expect(share(5000)).to.be.within(40, 95);
    expect(share(10_000)).to.equal(100);
  });
});

describe("the policy prefer-local", () => {
  const REQUEST = { request: { host: "a", path: "/" } };

  /** A task's first letter is its node, and this node is `b`. */
  function onNodeB(...tasks: readonly string[]): Balancer {
    const web = route("web", tasks);
    const backends = web.backends.map((each) => ({
      ...each,
      nodeId: nodeId(each.taskId.charAt(0)),
    }));
    const balancer = new Balancer("b");
    balancer.replace(
      [{ ...web, backends, ingress: { ...DEFAULT_INGRESS, prefersLocal: true } }],
      T0,
    );
    return balancer;
  }

  /** Leaves each of them open. */
  function open(balancer: Balancer, count: number, client: object = REQUEST): string[] {
    return Array.from({ length: count }, () => {
      const task = taskId(`${balancer.pick("8080/web", T0, NONE, client)?.backend.taskId}`);
      balancer.count(task, client === REQUEST, 1);
      return task;
    });
  }

  it("uses the tasks of this node in turn", () => {
    const taken = pickMany(onNodeB("a1", "b1", "b2", "c1"), 6);
    expect(taken.toSorted().join(" ")).to.equal("b1 b1 b1 b2 b2 b2");
  });

  it("uses all tasks in turn if this node has none", () => {
    expect(pickMany(onNodeB("a1", "c1"), 4).toSorted().join(" ")).to.equal("a1 a1 c1 c1");
  });

  for (const [name, client] of Object.entries({ requests: REQUEST, connections: {} })) {
    it(`uses every replica once the local task is ahead by enough ${name}`, () => {
      const balancer = onNodeB("a1", "b1", "c1");
      expect(new Set(open(balancer, LOCAL_LEAD_MAX, client))).to.deep.equal(new Set(["b1"]));
      open(balancer, 30, client);
      const loads = ["a1", "b1", "c1"].map((task) => balancer.load(taskId(task)));
      expect(loads).to.deep.equal([10, 10 + LOCAL_LEAD_MAX, 10]);
    });
  }

  it("keeps requests local beside many WebSockets", () => {
    const balancer = onNodeB("a1", "b1");
    for (let i = 0; i < 100; i += 1) balancer.count(taskId("b1"), false, 1);
    expect(open(balancer, 3)).to.deep.equal(["b1", "b1", "b1"]);
  });

  it("goes elsewhere while the local task fails, or if it was skipped", () => {
    const balancer = onNodeB("a1", "b1", "c1");
    const skipped = balancer.pick("8080/web", T0, new Set([taskId("b1")]));
    expect(skipped?.backend.taskId).to.be.oneOf(["a1", "c1"]);
    balancer.failed(taskId("b1"), T0);
    expect(pickMany(balancer, 4).toSorted().join(" ")).to.equal("a1 a1 c1 c1");
    balancer.succeeded(taskId("b1"));
    expect(pickMany(balancer, 2)).to.deep.equal(["b1", "b1"]);
  });
});

describe("balancer during a trial (B7)", () => {
  /** The task "m" is on trial, on another node. */
  function table(tasks: string, options: Partial<IngressOptions> = {}): ServiceRoute[] {
    const web = route("web", [...tasks]);
    const backends = web.backends.map((backend) =>
      backend.taskId === "m" ? { ...backend, nodeId: nodeId("n2"), trial: true as const } : backend,
    );
    return [{ ...web, backends, ingress: { ...DEFAULT_INGRESS, ...options } }];
  }

  function onTrial(...args: Parameters<typeof table>): Balancer {
    const balancer = new Balancer("n1");
    balancer.replace(table(...args), T0);
    return balancer;
  }

  const count = (picks: readonly string[], task = "m") =>
    picks.filter((each) => each === task).length;

  for (const options of [
    {},
    { policy: "least-connections" },
    { policy: "power-of-two" },
    { prefersLocal: true },
  ] as const) {
    it(`gives even a loaded task its share with ${JSON.stringify(options)}`, () => {
      for (const [tasks, share] of [
        ["am", 100],
        ["abmz", 100],
        ["abcdmxyz", 50],
      ] as const) {
        const balancer = onTrial(tasks, options);
        balancer.count(taskId("m"), true, 1);
        const picks = pickMany(balancer, 400);
        expect(count(picks)).to.be.closeTo(share, 2);
        expect(picks.join("")).to.not.match(/mm|[^m]{13}/);
      }
    });
  }

  it("keeps the share and the others' turns while the table changes", () => {
    const balancer = onTrial("abmz");
    const picks = Array.from({ length: 80 }, () => {
      balancer.replace(table("abmz"), T0);
      return pickBySource(balancer, "");
    });
    for (const task of "abmz") expect(count(picks, task)).to.be.closeTo(20, 1);
  });

  it("shows it every path of a client that cycles through four", () => {
    const paths = pickMany(onTrial("am"), 80).flatMap((task, at) => (task === "m" ? [at % 4] : []));
    expect(new Set(paths).size).to.equal(4);
  });

  it("keeps its turn while it is ejected, and gives it a retry last", () => {
    const balancer = onTrial("abm");
    balancer.failed(taskId("m"), T0);
    expect(pickMany(balancer, 20)).to.not.include("m");
    balancer.succeeded(taskId("m"));
    const retry = (tried: string) =>
      balancer.pick("8080/web", T0, new Set([...tried].map(taskId)))?.backend.taskId;
    expect([retry("a"), retry("ab"), retry("")]).to.deep.equal(["b", "m", "m"]);
  });

  it("keeps clients with a sticky cookie", () => {
    const balancer = onTrial("am", { stickyCookie: "s" });
    for (const task of "am".repeat(10)) {
      const cookies = `s=${stickyCookieValue(taskId(task))}`;
      expect(balancer.pick("8080/web", T0, NONE, { cookies })?.backend.taskId).to.equal(task);
    }
  });

  it("moves a fixed quarter of hashed clients, and no others", () => {
    const pickAll = (balancer: Balancer) =>
      Array.from({ length: 1000 }, (_, at) => pickBySource(balancer, `client ${at}`));
    const before = pickAll(onTrial("ab", { policy: "source-hash" }));
    const balancer = onTrial("abm", { policy: "source-hash" });
    const picks = pickAll(balancer);
    expect(count(picks)).to.be.closeTo(250, 40);
    expect(pickAll(balancer)).to.deep.equal(picks);
    expect(picks.filter((task, at) => task !== "m" && task !== before[at])).to.deep.equal([]);
  });
});

function pickBySource(balancer: Balancer, source: string): string {
  return String(balancer.pick("8080/web", T0, NONE, { source })?.backend.taskId);
}

balancing.policy = (policy: BalancingPolicy, tasks: readonly string[]): Balancer => {
  const balancer = new Balancer();
  balancer.replace([{ ...route("web", tasks), ingress: { ...DEFAULT_INGRESS, policy } }], T0);
  return balancer;
};

function balancing(...tasks: readonly string[]): Balancer {
  const balancer = new Balancer();
  balancer.replace([route("web", tasks)], T0);
  return balancer;
}

function pickMany(balancer: Balancer, count: number): string[] {
  return Array.from({ length: count }, () => {
    const pick = balancer.pick("8080/web", T0, NONE);
    return String(pick?.backend.taskId);
  });
}

function route(name: string, tasks: readonly string[]): ServiceRoute {
  return {
    serviceId: serviceId(name),
    name,
    ports: [{ publishedPort: 8080, targetPort: 3000 }],
    backends: tasks.map((task) => ({
      taskId: taskId(task),
      nodeId: nodeId("n1"),
      dataAddress: "127.0.1.1:4789",
      address: "10.65.0.1",
    })),
  };
}
