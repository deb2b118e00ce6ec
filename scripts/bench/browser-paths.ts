/** Sets up the paths that the browser benchmark compares. Each serves HTTP/2 over TLS. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { findFreePort } from "../../test/support/free-port.ts";
import { makeImage } from "../../test/support/image.ts";
import type { LocalCluster } from "../../test/support/local-cluster.ts";
import { runH2load } from "./h2load.ts";
import { PeerProcess } from "./peer-process.ts";

export interface BrowserPath {
  readonly name: string;
  /** Without a path. */
  readonly url: string;
  /** The processes whose CPU time is counted. */
  readonly pids: readonly number[];
  /** A peer that is compared with only this path of Skein. */
  readonly only?: string;
}

const TASK = `const bodies = { "/small": Buffer.alloc(1e4), "/large": Buffer.alloc(1e6) };
require("http")
  .createServer((request, response) =>
    request.resume().on("end", () => response.end(bodies[request.url])))
  .listen(Number(process.argv[1]), process.argv[2]);`;
/** It relies on the task: a head arrives in one read, and each path has one length. */
const BARE_PROXY = `const [port, taskPort, pemFile, module] = process.argv.slice(1);
const pem = require("fs").readFileSync(pemFile);
const idle = [];
function connect() {
  const to = { host: "127.0.0.1", port: taskPort, rejectUnauthorized: false };
  const task = require(module).connect(to).setNoDelay();
  return task.on("error", () => {}).on("data", (bytes) => task.take(bytes))
    .on("end", () => idle.includes(task) && idle.splice(idle.indexOf(task), 1));
}
function forward(stream, { ":method": method, ":path": path }, body) {
  const task = idle.pop() ?? connect();
  const length = path === "/small" ? 1e4 : 1e6;
  let left = length;
  task.take = (bytes) => {
    const part = left === length ? bytes.subarray(bytes.indexOf("\\r\\n\\r\\n") + 4) : bytes;
    left -= part.length;
    if (left === 0) idle.push(task);
    if (!stream.destroyed) stream[left === 0 ? "end" : "write"](part);
  };
  const fields = "Host: a\\r\\nContent-Length: " + body.length;
  task.write(method + " " + path + " HTTP/1.1\\r\\n" + fields + "\\r\\n\\r\\n" + body, "latin1");
}
require("http2")
  .createSecureServer({ cert: pem, key: pem })
  .on("stream", (stream, headers) => {
    stream.on("error", () => {});
    if (stream.endAfterHeaders) return forward(stream.pause(), headers, "");
    let body = "";
    stream.on("data", (bytes) => (body += bytes)).on("end", () => forward(stream, headers, body));
  })
  .listen(Number(port), "127.0.0.1");`;
/** The second hop. Like Skein, it gives each POST a new connection. A request is one read. */
const BARE_RELAY = `const [port, taskPort, pemFile] = process.argv.slice(1);
const pem = require("fs").readFileSync(pemFile);
require("tls")
  .createServer({ cert: pem, key: pem, noDelay: true }, (proxy) => {
    let task;
    proxy.on("error", () => {}).on("data", (bytes) => {
      if (task === undefined || bytes[0] === 80) {
        task?.resetAndDestroy();
        task = require("net").connect({ host: "127.0.0.1", port: taskPort, noDelay: true });
        task.on("error", () => {}).on("data", (part) => proxy.write(part));
        task.on("end", () => proxy.end());
      }
      task.write(bytes);
    });
  })
  .listen(Number(port), "127.0.0.1");`;

/** Starts a cluster with one manager, which has the task's image and the certificate. */
export async function startWebCluster(
  cluster: LocalCluster,
  workers: number,
  directory: string,
  pemFile: string,
): Promise<void> {
  await cluster.up(1, workers);
  const imageDirectory = join(directory, cluster.name);
  mkdirSync(imageDirectory);
  const { archive } = makeImage(imageDirectory, { name: "web:v1", programs: ["node"] });
  await cluster.skein("image", "load", archive);
  await cluster.skein("secret", "create", "site", pemFile);
}

/** `flags` are separated by spaces. Returns the published port. */
export async function createWebService(
  cluster: LocalCluster,
  flags: string,
  { usesTls = true, task = TASK } = {},
): Promise<number> {
  const port = await findFreePort();
  const tls = usesTls ? " --label skein.tls=site" : "";
  const options = `${flags} -p ${port}:3000${tls} --stop-signal SIGKILL`;
  await cluster.skein(
    ...["service", "create", ...options.split(" ")],
    ...["web:v1", "node", "-e", task, "3000", "0.0.0.0"],
  );
  return port;
}

/** Runs the task on the first of two workers. Returns the path through each of them. */
export async function startSkeinPaths(
  cluster: LocalCluster,
  directory: string,
  pemFile: string,
): Promise<readonly BrowserPath[]> {
  await startWebCluster(cluster, 2, directory, pemFile);
  const port = await createWebService(cluster, "--name web --constraint node.hostname==worker-1");
  const workers = [cluster.node("worker-1"), cluster.node("worker-2")];
  const pids = workers.map((worker) => must(worker.pids.worker, "a worker's pid"));
  return workers.map(({ address }, at) => ({
    name: at === 0 ? "local" : "remote",
    url: `https://${address}:${port}`,
    pids,
  }));
}

export type ProxyName = keyof typeof PROXIES;

/** The proxies come first, then bare Node.js. Adds the processes that it starts to `started`. */
export async function startPeerPaths(
  proxies: readonly ProxyName[],
  directory: string,
  pemFile: string,
  started: PeerProcess[],
): Promise<readonly BrowserPath[]> {
  const taskPort = await findFreePort();
  const task = [process.execPath, "-e", TASK, `${taskPort}`, "127.0.0.1"];
  started.push(new PeerProcess(task, join(directory, "task.log")));
  const start = async (name: string, command: (port: number) => readonly string[]) => {
    const port = await findFreePort();
    const peer = new PeerProcess(command(port), join(directory, `${port}.log`));
    started.push(peer);
    const url = `https://127.0.0.1:${port}`;
    await peer.waitUntil(() => runH2load(`${url}/small`, []));
    return { name, url, pids: [must(peer.pid, `the pid of ${name}`)] };
  };
  const node = (program: string, port: number, to: number, ...rest: string[]) => [
    ...[process.execPath, "-e", program, `${port}`, `${to}`, pemFile, ...rest],
  ];
  const relayPort = await findFreePort();
  const relay = new PeerProcess(
    node(BARE_RELAY, relayPort, taskPort),
    join(directory, "relay.log"),
  );
  started.push(relay);
  const paths: BrowserPath[] = [];
  for (const name of proxies) {
    const path = await start(name, (port) => PROXIES[name]({ port, taskPort, pemFile, directory }));
    // The first one is compared with both paths of Skein.
    paths.push(paths.length === 0 ? path : { ...path, only: "local" });
  }
  const one = await start("bare Node.js", (port) => node(BARE_PROXY, port, taskPort, "net"));
  const two = await start("two bare Node.js", (port) => node(BARE_PROXY, port, relayPort, "tls"));
  return [
    ...paths,
    { ...one, only: "local" },
    { ...two, only: "remote", pids: [...two.pids, must(relay.pid, "the pid of the relay")] },
  ];
}

interface ProxySetup {
  readonly port: number;
  readonly taskPort: number;
  readonly pemFile: string;
  readonly directory: string;
}

/** Each writes its configuration, and returns its command. */
const PROXIES = { HAProxy: configureHaproxy, Caddy: configureCaddy, Traefik: configureTraefik };

function configureHaproxy({ port, taskPort, pemFile, directory }: ProxySetup): readonly string[] {
  const text = `global
  nbthread 1
  maxconn 1000
  log stdout format raw local0
defaults
  mode http
  log global
  option httplog
  option forwardfor
  http-reuse always
  timeout connect 5s
  timeout client 30s
  timeout server 30s
listen web
  bind 127.0.0.1:${port} ssl crt ${pemFile} alpn h2,http/1.1
  server task 127.0.0.1:${taskPort}
`;
  const file = join(directory, "haproxy.cfg");
  writeFileSync(file, text);
  return ["sh", "-c", 'exec haproxy -db -f "$0" >/dev/null', file];
}

function configureTraefik({ port, taskPort, pemFile, directory }: ProxySetup): readonly string[] {
  const servers = [{ url: `http://127.0.0.1:${taskPort}` }];
  const http = {
    routers: { web: { rule: "PathPrefix(`/`)", service: "web", tls: {} } },
    services: { web: { loadBalancer: { servers } } },
  };
  const defaultCertificate = { certFile: pemFile, keyFile: pemFile };
  const file = join(directory, "traefik.yml");
  writeFileSync(
    file,
    JSON.stringify({ http, tls: { stores: { default: { defaultCertificate } } } }),
  );
  return [
    ...["env", "GOMAXPROCS=1", "traefik", "--global.checknewversion=false"],
    `--entrypoints.web.address=127.0.0.1:${port}`,
    `--providers.file.filename=${file}`,
    "--accesslog.filepath=/dev/null",
  ];
}

export function configureCaddy(
  { port, taskPort, pemFile, directory }: ProxySetup,
  directive = "",
): readonly string[] {
  const text = `{
  admin off
  auto_https off
  servers {
    protocols h1 h2
  }
}
https://:${port} {
  bind 127.0.0.1
  tls ${pemFile} ${pemFile}
  log {
    output file /dev/null {
      roll_disabled
    }
  }
  ${directive}
  reverse_proxy 127.0.0.1:${taskPort}
}
`;
  const file = join(directory, "Caddyfile");
  writeFileSync(file, text);
  return ["env", "GOMAXPROCS=1", `HOME=${directory}`, "caddy", "run", "--config", file];
}
