/**
 * Sets up the paths to a task that the ingress benchmark compares: two data planes, and
 * HAProxy. The task is another HAProxy. Each runs on a single thread.
 */
import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { clusterId, nodeId, serviceId, taskId } from "@skein/common/ids";
import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import { systemClock } from "@skein/common/system/system-clock";
import { createRootCa, issueNodeCertificate } from "@skein/common/system/tls/certificates";
import { writeNodeIdentity } from "@skein/common/system/tls/identity";
import { build } from "esbuild";
import type {
  MessageFromDataPlane,
  MessageToDataPlane,
} from "../../packages/worker/src/dataplane/protocol.ts";
import { DATA_PLANE_GC_FLAG } from "../../packages/worker/src/planes/data-plane-runner.ts";

const NET = `127.88.${process.pid % 256}`;
/**
 * The task has one address per published port. Closed connections block their source ports for a
 * while, and one proxy's leftovers must not slow down another's search for a free port.
 */
const taskAt = (publishedPort: number): string => `${NET}.${publishedPort % 1000}`;
const PORTS = [9102, 9104, 9106, 9107, 9201, 9203, 9204, 9205, 9206];
const TASK_PORT = 9101;
const PLANE = fileURLToPath(new URL("./ingress-plane.ts", import.meta.url));

export interface IngressRoute {
  readonly name: string;
  readonly port: number;
  readonly host: string;
  readonly scheme?: "https";
  /** The processes whose CPU time is counted. */
  readonly pids: readonly number[];
  /** The names of the paths that this one is compared with. Empty unless it is Skein's. */
  readonly peers: readonly string[];
}

export async function setUpIngressRoutes(
  directory: string,
  children: ChildProcess[],
): Promise<readonly IngressRoute[]> {
  const pem = await createCertificate();
  writeFileSync(join(directory, "site.pem"), pem);
  const start = async (config: string): Promise<number> => {
    const path = join(directory, `${children.length}.conf`);
    writeFileSync(path, config);
    const child = spawn("haproxy", ["-f", path], { stdio: "ignore" });
    children.push(child);
    await once(child, "spawn");
    return child.pid ?? 0;
  };
  const server = await start(haproxyTask());
  const haproxy = await start(haproxyProxy(directory));
  const second = await start(haproxySecondHop(directory));
  const planes = await startPlanes(directory, children);
  publish(planes, server, pem);
  await sleep(2000);
  const both = planes.map(({ pid = 0 }) => pid);
  const first = both.slice(0, 1);
  return [
    via("HAProxy, TCP", 9102, [haproxy]),
    via("TCP", 9201, first, ["HAProxy, TCP"]),
    via("TCP, task on another node", 9204, both, ["HAProxy, TCP"]),
    via("HTTP", 9203, first, ["HAProxy"]),
    via("HAProxy", 9104, [haproxy]),
    via("HTTP, task on another node", 9205, both, ["HAProxy", "two HAProxies"]),
    via("two HAProxies", 9107, [haproxy, second]),
    { ...via("HAProxy, TLS", 9106, [haproxy]), scheme: "https" },
    { ...via("HTTPS", 9206, first, ["HAProxy, TLS"]), scheme: "https" },
  ];
}

function via(
  name: string,
  port: number,
  pids: readonly number[],
  peers: readonly string[] = [],
): IngressRoute {
  return { name, host: `${NET}.1`, port, pids, peers };
}

/** Returns a certificate and its key in one PEM text, as a user would supply them. */
export async function createCertificate(): Promise<string> {
  const about = { clusterId: clusterId("users"), now: systemClock().wall() };
  const authority = await createRootCa(about);
  const node = { ...about, nodeId: nodeId("site"), role: "worker", addresses: [] } as const;
  const { certificatePem, privateKeyPem } = await issueNodeCertificate(authority, node);
  return certificatePem + privateKeyPem;
}

async function startPlanes(
  directory: string,
  children: ChildProcess[],
): Promise<readonly ChildProcess[]> {
  const now = systemClock().wall();
  const cluster = clusterId("bench");
  const authority = await createRootCa({ clusterId: cluster, now });
  const program = await bundled(directory);
  const planes: ChildProcess[] = [];
  for (const number of [1, 2]) {
    const name = `node-${number}`;
    const identity = mkdtempSync(join(directory, name));
    const request = { nodeId: nodeId(name), role: "worker", clusterId: cluster, now } as const;
    writeNodeIdentity(
      identity,
      await issueNodeCertificate(authority, { ...request, addresses: [] }),
    );
    const args = [name, `${NET}.${number}`, "9300", identity];
    const child = fork(program, args, { execArgv: [DATA_PLANE_GC_FLAG] });
    children.push(child);
    planes.push(child);
    await waitForMessage(child, "ready");
  }
  return planes;
}

/** Bundles the plane as it is shipped. tsx preserves function names, which slows the code. */
async function bundled(directory: string): Promise<string> {
  const outfile = join(directory, "plane.mjs");
  const require =
    'import { createRequire as c } from "node:module"; const require = c(import.meta.url);';
  await build({
    entryPoints: [PLANE],
    outfile,
    bundle: true,
    platform: "node",
    format: "esm",
    external: ["bufferutil", "utf-8-validate"],
    banner: { js: require },
    logLevel: "error",
  });
  return outfile;
}

/** Publishes the task as running on the first node for some services, the second for others. */
function publish(planes: readonly ChildProcess[], pid: number, pem: string): void {
  const tcp = { protocol: "tcp" } as const;
  const logged = { protocol: "http" } as const;
  const routes = [
    route(9201, 1, tcp),
    route(9203, 1, logged),
    route(9204, 2, tcp),
    route(9205, 2, logged),
    route(9206, 1, { ...logged, certificates: ["site.pem"] }),
  ];
  planes.forEach((plane, at) => {
    const send = (message: MessageToDataPlane): void => void plane.send(message);
    for (const { backends, ports } of routes) {
      const backend = backends[0];
      const port = ports[0];
      if (backend?.nodeId !== `node-${at + 1}` || port === undefined) continue;
      const hostAddress = taskAt(port.publishedPort);
      const targetPorts = ports.map(({ targetPort }) => targetPort);
      const own = { hostAddress, targetPorts, pid, draining: false };
      send({ kind: "task", task: { ...own, taskId: backend.taskId, name: "web" } });
    }
    if (at > 0) return;
    send({ kind: "certificate", name: "site.pem", data: Buffer.from(pem) });
    send({ kind: "routes", routes });
  });
}

function route(port: number, node: number, options: Partial<IngressOptions>): ServiceRoute {
  return {
    serviceId: serviceId(`s${port}`),
    name: `web${port}`,
    ports: [{ publishedPort: port, targetPort: TASK_PORT }],
    ingress: { ...DEFAULT_INGRESS, ...options },
    backends: [
      {
        taskId: taskId(`task-${port}`),
        nodeId: nodeId(`node-${node}`),
        dataAddress: `${NET}.${node}:9300`,
        address: "10.65.0.1",
      },
    ],
  };
}

async function waitForMessage(
  child: ChildProcess,
  kind: MessageFromDataPlane["kind"],
): Promise<void> {
  for (;;) {
    const [message] = await once(child, "message");
    if (message.kind === "failed") throw new Error(message.error);
    if (message.kind === kind) return;
  }
}

const HAPROXY = `global
  nbthread 1
  maxconn 8000
  log stdout format raw local0
defaults
  timeout connect 5s
  timeout client 60s
  timeout server 60s
`;

function haproxyTask(): string {
  const binds = PORTS.map((port) => `  bind ${taskAt(port)}:${TASK_PORT}\n`).join("");
  return `${HAPROXY}
listen task
  mode http
${binds}  http-request return status 200 content-type text/plain string "hello"
`;
}

function haproxyProxy(directory: string): string {
  const listen = (name: string, port: number, rest: string, secure = ""): string =>
    `listen ${name}\n  bind ${NET}.1:${port}${secure}\n${rest}` +
    `  server s1 ${taskAt(port)}:${TASK_PORT}\n`;
  const logged = "  mode http\n  option forwardfor\n  option httplog\n  log global\n";
  return `${HAPROXY}
${listen("t", 9102, "  mode tcp\n")}
${listen("l", 9104, logged)}
${listen("s", 9106, logged, ` ssl crt ${directory}/site.pem`)}
listen first
  bind ${NET}.1:9107
${logged}  http-reuse always
  server s1 ${NET}.2:9107 ssl verify none alpn h2
`;
}

/** Stands for the task's node. As between Skein's nodes, requests share TLS connections. */
function haproxySecondHop(directory: string): string {
  return `${HAPROXY}
listen second
  bind ${NET}.2:9107 ssl crt ${directory}/site.pem alpn h2
  mode http
  http-reuse always
  server s1 ${taskAt(9107)}:${TASK_PORT}
`;
}
