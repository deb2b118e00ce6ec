/**
 * Who can reach whom, on every plane: each cell of the security page's table, over TCP and UDP, and
 * each restriction against each way into a task (restriction-table.ts).
 */
import { readFileSync } from "node:fs";
import { expect } from "chai";
import { toTaskAlias } from "../../packages/worker/src/dataplane/task-alias.ts";
import { TUNNEL_PORT } from "../../packages/worker/src/planes/kernel/rules.ts";
import { encodeDatagramFrame } from "../../packages/worker/src/planes/rootless/packet.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { until } from "../support/wait.ts";
import { DEADLINE_MS, HOSTS, PORTS, ReachCluster } from "./reach-cluster.ts";
import {
  createSourceService,
  GATEWAY,
  PROXY_ADDRESS,
  REQUESTS,
  readSource,
} from "./reach-source.ts";
import { formatReachTable, type Plane } from "./reach-table.ts";
import { findWaysAround } from "./restriction-check.ts";
import { needRootless } from "./rootless.ts";

const readPage = (name: string): string =>
  readFileSync(new URL(`../../docs/${name}.md`, import.meta.url), "utf8");

/** The ports that the manual lists for a node. The first is the manager, with all networks. */
function listDocumentedPorts(plane: Plane, isFirst: boolean): readonly string[] {
  const rows = [
    ...readPage("operations/requirements").matchAll(/^\| (\d+\/(?:tcp|udp)[^|]*)\|([^|]*)\|/gm),
  ];
  return rows
    .filter(([, ports = ""]) => !ports.includes("if you enable it"))
    .filter(([, , nodes = ""]) => isFirst || !/Managers|encrypted/.test(nodes))
    .filter(([, , nodes = ""]) => plane === "kernel" || !nodes.includes("kernel"))
    .filter(
      ([, , nodes = ""]) => !nodes.includes(plane === "rootless" ? "as root" : "without root"),
    )
    .flatMap(([, ports = ""]) => ports.match(/\d+\/(?:tcp|udp)/g) ?? []);
}

describe("the security page", () => {
  it("shows the table of who can reach whom", () => {
    expect(readPage("reference/security")).to.include(formatReachTable());
  });
});

for (const plane of ["loopback", "rootless", "kernel"] as const) {
  describe(`who can reach whom on the ${plane} plane`, function reach() {
    this.timeout(240_000);
    let cluster: ReachCluster;

    before("a cluster", async function start() {
      needContainerNetworks(this);
      if (plane === "rootless") needRootless(this);
      cluster = new ReachCluster(plane);
      await cluster.start();
      await cluster.startBuild();
    });
    afterEach("logs of a failure", function logs() {
      if (this.currentTest?.state !== "failed") return;
      console.log(cluster.machines[0].output().split("\n").slice(-15).join("\n"));
    });
    after("no trace", () => cluster?.remove());

    it("is as the table says", async () => {
      expect(await cluster.findForbiddenPaths()).to.deep.equal([]);
    });

    it("listens only on the manual's ports and the published ones", async () => {
      for (const at of [HOSTS.first, HOSTS.second]) {
        const published = [`${PORTS.published}/tcp`, `${PORTS.published}/udp`];
        const expected = [...listDocumentedPorts(plane, at === HOSTS.first), ...published];
        const sockets = await cluster.listSockets(at);
        const offered = sockets
          .filter(({ address }) => !/^(127\.|169\.254\.|\[::1\])/.test(address))
          // The egress proxy's sockets for datagrams accept replies only.
          .filter(({ port }) => !port.endsWith("udp") || Number.parseInt(port, 10) < 32_768)
          .map(({ port }) => port);
        expect([...new Set(offered)]).to.have.members(expected);
        expect(sockets.filter(({ port }) => port.startsWith(`${PORTS.task}/`))).to.deep.equal([]);
      }
    });

    it("answers DNS queries of other nodes", async () => {
      for (const transport of ["tcp", "udp"]) {
        await until(DEADLINE_MS, "a reply", () => cluster.reaches("second", "dns", transport));
      }
    });

    it("lets no container or neighbour use the proxy address or a task's alias", async () => {
      const alias = { host: toTaskAlias(cluster.address("local", 0)), port: PORTS.task };
      const reaches = (source: string, to: object, timeoutMs = 1000): Promise<boolean> =>
        cluster.probe(source).call("probe", { ...to, transport: "tcp", timeoutMs });
      if (plane === "kernel") expect(await reaches("first", alias, DEADLINE_MS)).to.equal(true);
      const paths = ["same", "other", "internal", "standalone", "neighbour"].flatMap((source) =>
        [alias, { host: PROXY_ADDRESS, port: PORTS.open }].map(async (to) => {
          return (await reaches(source, to)) ? [`${source} to ${to.host}`] : [];
        }),
      );
      expect((await Promise.all(paths)).flat()).to.deep.equal([]);
    });

    it("sends only checked requests from the proxy address, unless it is off", async () => {
      await createSourceService(cluster);
      const { get, post, websocket, h2c, other, either, tcp } = REQUESTS;
      for (const machine of cluster.machines) {
        // In turns, so that each kind finds pooled connections of the other.
        for (const [checked, unchecked] of [
          [get, other],
          [h2c, other],
          [post, tcp],
          [websocket, either],
        ] as const) {
          expect(await readSource(machine, checked), checked).to.equal(PROXY_ADDRESS);
          expect(await readSource(machine, unchecked), unchecked).to.equal(GATEWAY);
        }
        // A task is dialled for a silent client before its protocol is known.
        expect(await readSource(machine, get, 100)).to.equal(PROXY_ADDRESS);
      }
      const update =
        "service update --detach --label-add skein.http.proxy-address=link-local source";
      const { code, text } = await cluster.machines[0].skein(...update.split(" "));
      expect(code, text).to.equal(0);
      for (const machine of cluster.machines) {
        await until(DEADLINE_MS, GATEWAY, async () => (await readSource(machine, get)) === GATEWAY);
      }
    });

    it("holds each restriction on each way into a task", async () => {
      expect(await findWaysAround(cluster)).to.deep.equal([]);
    });

    if (plane !== "kernel") return;

    it("takes frames for a task from other nodes only", async () => {
      const [first, second] = cluster.machines;
      for (const at of [HOSTS.first, HOSTS.neighbour]) {
        await cluster.hosts.addAddress(at, cluster.hosts.address6(at));
      }
      const send = (source: string, host: string, task: string, node: string): Promise<void> => {
        const to = { address: cluster.address(task), port: PORTS.task };
        const from = { address: cluster.address("same"), port: 1000 };
        const frame = Buffer.from(
          encodeDatagramFrame({ from, to, bytes: Buffer.from(source) }, node),
        );
        const hex = frame.toString("hex");
        return cluster.probe(source).call("send", { host, port: TUNNEL_PORT, hex });
      };
      const received = (task: string) => cluster.probe(task).call<string[]>("received");
      await until(DEADLINE_MS, "the frames of nodes arrive", async () => {
        await send("neighbour", first.address, "local", first.address);
        await send("neighbour", cluster.hosts.address6(HOSTS.first), "local", first.address);
        for (const source of ["other", "standalone", "first"]) {
          await send(source, second.address, "remote", second.address);
        }
        await send("second", first.address, "local", first.address);
        return (await received("local")).length >= 3 && (await received("remote")).length >= 3;
      });
      expect([...new Set(await received("local"))]).to.deep.equal(["second"]);
      expect([...new Set(await received("remote"))]).to.deep.equal(["first"]);
    });

    it("routes between other networks only while another program asks for that", async () => {
      const forward = (value: number) =>
        cluster.run(HOSTS.first, `echo ${value} >/proc/sys/net/ipv4/ip_forward`);
      await forward(1);
      await until(DEADLINE_MS, "a route", () => cluster.reaches("neighbour", "behind", "tcp"));
      await forward(0);
      expect(await cluster.findForbiddenPaths(["behind", "published", "remoteTask"])).to.deep.equal(
        [],
      );
    });

    it("turns forwarding off when the node stops", async () => {
      const read = () => cluster.run(HOSTS.second, "cat /proc/sys/net/ipv4/conf/eth0/forwarding");
      expect(Number(await read())).to.be.above(0);
      await cluster.machines[1].stop();
      expect(Number(await read())).to.equal(0);
    });
  });
}
