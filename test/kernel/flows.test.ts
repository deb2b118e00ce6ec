/** A flow ends with its task and with nothing else, on every plane (docs/internals/overlay.md). */
import { expect } from "chai";
import { LINK_SILENCE_MAX_MS } from "../../packages/common/src/system/link/ws-link.ts";
import { REPLACED_TASK_RESET_MS } from "../../packages/worker/src/discovery/limits.ts";
import { OUTBOUND_TIMEOUT_MS } from "../../packages/worker/src/planes/rootless/limits.ts";
import { IS_LONG, selectRows } from "../support/tier.ts";
import { pause, until } from "../support/wait.ts";
import { DEADLINE_MS, type Flow, FlowCluster, PORT } from "./flow-cluster.ts";
import { needRootless } from "./rootless.ts";

const PUBLISHED = 8080;
const APP = "app@first";
const DB = "db@second";
/** Far above the 5 s that the manual states, and below every timeout of the kernel. */
const END_DEADLINE_MS = 25_000;

for (const mode of selectRows({
  full: ["own-network"],
  long: ["own-network", "kernel", "rootless", "plain"],
})) {
  describe(`flows between ${mode} tasks`, function flows() {
    this.timeout(240_000);
    let cluster: FlowCluster;
    const inLongTier = (title: string, test: () => Promise<void>): void => {
      if (IS_LONG) it(title, test);
    };

    before("a cluster", async function start() {
      if (mode === "rootless") needRootless(this);
      cluster = new FlowCluster(mode);
      await cluster.start();
      const ports = `-p ${PUBLISHED}:${PORT} -p ${PUBLISHED}:${PORT}/udp`;
      await Promise.all([
        cluster.createService("app", "--constraint node.hostname==first"),
        cluster.createService("db", `--constraint node.hostname==second ${ports}`),
        cluster.createService("both", "--mode global"),
      ]);
    });
    afterEach("logs of a failure", async function logs() {
      if (this.currentTest?.state === "failed") console.log(await cluster.readLog());
    });
    after("no trace", () => cluster?.remove());

    const resolve = (from: string, host: string, label = "IPv4"): Promise<string> =>
      until(DEADLINE_MS, `${host} resolves`, () => cluster.ask("resolve", { from, label, host }));

    /** The ways from the first server to a service: its virtual address, and its published port. */
    async function listWays(service: string): Promise<Flow[]> {
      const ways = (cluster.hasIpv6 ? ["IPv4", "IPv6"] : ["IPv4"]).map(async (family) => {
        const host = await resolve(APP, service, family);
        return { from: APP, label: `to ${service} over ${family}`, host };
      });
      const port = { label: "published", host: cluster.first.address, port: PUBLISHED };
      const published = service === "db" ? [{ from: "outside", ...port }] : [];
      return [...(await Promise.all(ways)), ...published];
    }

    /** While its task starts, the data plane proxies a published port, even on the kernel plane. */
    async function waitUntilForwarded(): Promise<void> {
      await until(DEADLINE_MS, "the kernel forwards the published port", async () =>
        (await cluster.first.sh("nft list maps")).includes(`tcp . ${PUBLISHED} : goto`),
      );
    }

    /** Opens idle connections with tasks of the second server, and returns their other ends. */
    async function connectToSecond(): Promise<readonly Flow[]> {
      const held: Flow[] = [];
      for (const way of await listWays("db")) {
        if (mode === "kernel" && way.from === "outside") await waitUntilForwarded();
        held.push(await cluster.open("connect", way, DB));
      }
      for (const way of await listWays("both")) {
        held.push(await cluster.open("connect", way, "both@second"));
      }
      // A plain process has an address on its own machine only.
      if (mode !== "plain") {
        const direct = { from: APP, label: "to a task", host: await resolve(APP, "tasks.db") };
        held.push(await cluster.open("connect", direct, DB));
      }
      const host = await resolve(DB, "app");
      const { label } = await cluster.open("connect", { from: DB, label: "from db", host }, APP);
      return [...held, { from: APP, label: `accepted ${label}` }];
    }

    /** Connections through the same virtual address as some that end. */
    async function connectToSurvivor(): Promise<readonly Flow[]> {
      const held: Flow[] = [];
      for (const way of await listWays("both")) {
        const label = `${way.label}, which stays`;
        held.push(await cluster.open("connect", { ...way, label }, "both@first"));
      }
      return held;
    }

    async function expectReset(held: readonly Flow[], deadlineMs = END_DEADLINE_MS): Promise<void> {
      await Promise.all(
        held.map(async (flow) => {
          const state = await until(deadlineMs, `the end of ${flow.label}`, async () => {
            const now = await cluster.ask("state", flow);
            return now === "open" ? undefined : now;
          });
          expect(state, flow.label).to.equal("ECONNRESET");
        }),
      );
    }

    async function expectWorking(held: readonly Flow[]): Promise<void> {
      for (const flow of held) {
        expect(await cluster.ask("state", flow), flow.label).to.equal("open");
        if (flow.label.startsWith("accepted")) continue;
        await until(END_DEADLINE_MS, `a reply ${flow.label}`, () => cluster.ask("talk", flow));
      }
    }

    /** A plain process cannot send datagrams to a virtual address. */
    async function openSenders(service: string, server: string) {
      const ways = await listWays(service);
      const usable = ways.filter(({ from }) => mode !== "plain" || from === "outside");
      return Promise.all(usable.map((way) => cluster.open("send", way, server)));
    }

    async function expectSuccessor(senders: readonly (Flow & { task: string })[]): Promise<void> {
      await Promise.all(
        senders.map((sender) =>
          until(END_DEADLINE_MS, `a datagram ${sender.label} reaches a new task`, async () => {
            const task = await cluster.ask("send", sender);
            return task !== undefined && task !== sender.task;
          }),
        ),
      );
    }

    it("leads UDP senders to the successor of their task, and leaves others alone", async () => {
      const staying = await openSenders("both", "both@second");
      let senders = await openSenders("db", DB);
      for (const _update of IS_LONG ? [1, 2] : [1]) {
        await cluster.skein("service update -q -d --force db");
        await expectSuccessor(senders);
        const { task } = await cluster.open("connect", { from: APP, label: "new", host: "db" }, DB);
        senders = senders.map((sender) => ({ ...sender, task }));
      }
      for (const sender of staying) {
        const task = await until(END_DEADLINE_MS, "a reply", () => cluster.ask("send", sender));
        expect(task, sender.label).to.equal(sender.task);
      }
    });

    it("resets the idle connections of a server that lost power, once it is back", async () => {
      const [held, staying] = [await connectToSecond(), await connectToSurvivor()];
      await cluster.second.cutPower();
      await cluster.bootSecond();
      await expectReset(held);
      await expectWorking(staying);
    });

    inLongTier("keeps connections through a partition that heals", async () => {
      const all = await connectToSecond();
      await cluster.hosts.partition([1], [2]);
      await pause(2000);
      await cluster.hosts.heal();
      await expectWorking(all);
      if (mode === "plain") return;
      // The next partition outlasts a link's timeout, and a stream ends with its link.
      const isStream = ({ from }: Flow): boolean => mode !== "kernel" && from === "outside";
      const held = all.filter((flow) => !isStream(flow));
      await cluster.hosts.partition([1], [2]);
      await until(DEADLINE_MS, "the node is down", async () =>
        /second.*down/i.test(await cluster.skein("node ls")),
      );
      await pause(LINK_SILENCE_MAX_MS);
      await cluster.hosts.heal();
      await until(DEADLINE_MS, "the node is back", async () =>
        /second.*ready/i.test(await cluster.skein("node ls")),
      );
      await pause(5000);
      await expectWorking(held);
    });

    inLongTier("resets connections to a task that started again without a leader", async () => {
      const held = await connectToSecond();
      const way = { from: APP, label: "again", host: "db" };
      const before = await cluster.open("connect", way, DB);
      await cluster.hosts.partition([1], [2]);
      await cluster.second.cutPower();
      await cluster.bootSecond();
      for (const from of [DB, "both@second"]) {
        await until(DEADLINE_MS, `${from} runs`, () => cluster.ask("state", { from, label: "" }));
      }
      await cluster.hosts.heal();
      await expectReset(held);
      const after = await cluster.open("connect", way, DB);
      expect(after.task).to.equal(before.task);
      await pause(5000);
      await expectWorking([after]);
    });

    if (mode === "own-network" || mode === "rootless") {
      it("probes outbound connections, except on a node with --no-outbound-timeout", async () => {
        const way = { label: "outbound", host: cluster.hosts.address(254) };
        await cluster.open("connect", { ...way, from: "both@second" }, "outside");
        await cluster.open("connect", { ...way, from: "both@first" }, "outside");
        const list = `ss -Htno state established dst ${way.host}:${PORT}`;
        await until(DEADLINE_MS, "a keep-alive timer", async () =>
          (await cluster.first.sh(list)).includes("keepalive"),
        );
        expect(await cluster.second.sh(list))
          .to.include(way.host)
          .and.not.include("keepalive");
      });

      inLongTier("fails outbound connections to a server that has vanished", async () => {
        const way = { from: APP, host: cluster.hosts.address(254) };
        const idle = await cluster.open("connect", { ...way, label: "idle" }, "outside");
        const busy = await cluster.open("connect", { ...way, label: "busy" }, "outside");
        await cluster.first.sh(`nft 'add table ip gone
          add chain ip gone in { type filter hook input priority 0; }
          add rule ip gone in ip saddr ${way.host} tcp sport ${PORT} drop'`);
        expect(await cluster.ask("talk", busy)).to.equal(undefined);
        await expectReset([idle, busy], OUTBOUND_TIMEOUT_MS + END_DEADLINE_MS);
      });
    }

    inLongTier("ends the flows of a replaced task whose server stays off", async () => {
      const [held, senders] = [await connectToSecond(), await openSenders("db", DB)];
      await cluster.second.cutPower();
      await cluster.skein("service update -q -d --constraint-rm node.hostname==second db");
      await expectSuccessor(senders);
      const ofDb = held.filter(({ label }) => !label.includes("both"));
      await expectReset(ofDb, REPLACED_TASK_RESET_MS + END_DEADLINE_MS);
      await cluster.skein("node rm --force second");
      await expectReset(held);
    });
  });
}
