/** The socket broker with its real helper process, which stays in this network. */
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { must } from "@skein/common/assert";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import { killProcess } from "@skein/common/system/process/kill";
import { systemClock } from "@skein/common/system/system-clock";
import { IGNORE_EVENTS } from "@skein/worker/dataplane/shell/sockets/conn";
import { loadTcpBinding } from "@skein/worker/dataplane/shell/sockets/raw-tcp";
import {
  BROKER_SPARE_SOCKETS_MAX,
  SocketBroker,
} from "@skein/worker/planes/rootless/socket-broker";
import { StallReporter } from "@skein/worker/watchdog/stall-reports";
import { expect } from "chai";
import { REPOSITORY } from "../support/local-cluster.ts";
import { until } from "../support/wait.ts";

const HELPER = pathToFileURL(join(REPOSITORY, "packages/worker/dist/door.mjs"));
const WAIT_MS = 30_000;

describe("the socket broker", function () {
  this.timeout(60_000);
  let directory: string;
  let server: Server;
  let broker: SocketBroker;

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), "skein-broker-"));
    server = createServer((socket) => socket.on("error", () => undefined).pipe(socket));
    await once(server.listen(0, "127.0.0.1"), "listening");
  });
  afterEach(() => {
    broker.close();
    server.close();
    rmSync(directory, { recursive: true });
  });

  /** `code` runs in the helper before its first request. */
  function start(code = ""): void {
    const program = join(directory, "helper.mjs");
    const pidFile = JSON.stringify(join(directory, "pid"));
    const imports = `import "${HELPER}"; import fs from "node:fs";`;
    writeFileSync(program, `${imports} fs.writeFileSync(${pidFile}, "" + process.pid); ${code}`);
    const stalls = new StallReporter({ clock: systemClock(), log: silentLog, metrics: noMetrics });
    broker = new SocketBroker(
      pathToFileURL(program),
      must(loadTcpBinding(), "handles"),
      stalls,
      (address) => address,
    );
    broker.enter([]);
  }

  const readPid = () => Number(readFileSync(join(directory, "pid"), "utf8"));

  function echo(text: string): Promise<string> {
    const { port } = server.address() as AddressInfo;
    return new Promise((resolve, reject) => {
      broker.connect("127.0.0.1", port, (conn) => {
        if ("error" in conn) return reject(new Error(conn.error));
        const data = (bytes: Buffer): void => {
          resolve(bytes.toString());
          conn.reset();
        };
        conn.listen({ ...IGNORE_EVENTS, data });
        conn.resume();
        conn.writeText(text);
      });
    });
  }

  async function expectEchoes(length: number): Promise<void> {
    const texts = Array.from({ length }, (_, at) => `request ${at}`);
    expect(await Promise.all(texts.map(echo))).to.deep.equal(texts);
  }

  it("passes spare sockets without process.send, and neither process keeps one", async () => {
    start("const { send } = process; process.send = (m, h) => h || send.call(process, m);");
    await expectEchoes(1);
    const count = (pid: number) => readdirSync(`/proc/${pid}/fd`).length;
    const before = [process.pid, readPid()].map((pid) => ({ pid, open: count(pid) }));
    for (let round = 0; round < 20; round += 1) await expectEchoes(50);
    await until(WAIT_MS, "only the spare sockets stay open", () =>
      before.every(({ pid, open }) => count(pid) <= open + BROKER_SPARE_SOCKETS_MAX),
    );
  });

  it("gives each request its own kind of socket when they overlap", async () => {
    start();
    const any = { address: "127.0.0.1", port: 0 };
    const mixed = async () => {
      const [udp, listener] = await Promise.all([
        broker.udp(any),
        broker.server(any),
        expectEchoes(20),
      ]);
      expect([udp.address(), listener.address()]).to.have.nested.property("1.port");
      udp.close();
      listener.close();
    };
    for (let round = 0; round < 5; round += 1) await Promise.all([mixed(), mixed(), mixed()]);
  });

  it("serves services in turn, and skips what is no longer wanted", async () => {
    start();
    const served: string[] = [];
    const ask = async (service: string) => {
      const claim = { service, isWanted: () => !served.includes("shop") };
      (await broker.udp({ address: "127.0.0.1", port: 0 }, claim)).close();
      served.push(service);
    };
    await Promise.allSettled([...Array.from({ length: 500 }, () => ask("blog")), ask("shop")]);
    expect(served).to.include("shop").and.have.length.below(50);
  });

  it("has no socket to the machine without a host link", async () => {
    start();
    expect(await broker.udpToMachine()).to.equal(undefined);
  });

  it("asks again for a spare socket that did not arrive", async () => {
    start(`process.prependListener("message", ({ ids = [] }) =>
      ids.splice(0).forEach((id) => process.send({ id, unacknowledged: true })));`);
    await expectEchoes(100);
  });

  it("serves waiting connections after its helper is killed", async () => {
    start();
    await expectEchoes(1);
    killProcess(readPid(), "SIGKILL");
    await expectEchoes(100);
  });
});
