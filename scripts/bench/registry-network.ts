/** The benchmarks of published ports and networks. */
import type { Benchmarks } from "./benchmark.ts";

const BROWSER_METHOD = `h2load sends requests over TLS and HTTP/2, four at a time on each of eight
connections. A POST has 500 bytes, and its response 10 kB. The task is a Node.js server in a
container, on one of two workers of a local cluster. A local request arrives at that worker, and a
remote one at the other, so it passes two data planes with TLS between them. HAProxy and Caddy reach
the same server as a plain process on loopback, and have no such hop.

The paths take turns of one second, after a warm-up. HAProxy has one thread and Caddy one core
(\`GOMAXPROCS=1\`). All log their requests: Skein to a file, the others to \`/dev/null\`. The client
and the task share the machine with the proxies. Skein's CPU time is that of both workers. A failed
request ends the benchmark.

Bare Node.js shows the limit of the runtime: a proxy of 30 lines on its HTTP/2 server, with pooled
connections to the plain process. It parses no head, forwards no header, and writes no log. For the
remote path, it passes each request over TLS to a second one, which gives each POST a new
connection.`;

const LARGE_METHOD = `The paths and the GETs of 10 kB are those of a browser, above. Eight
connections ask for 1 MB, one response at a time. One client has a single request of 10 kB open, so
its rate shows the latency. Traefik has one core, logs to \`/dev/null\`, and reaches the task on
loopback. Skein's remote path encrypts each byte twice, as that of the two bare relays does.`;

const COMPRESSION_METHOD = `h2load asks for the first 100 kB of Mocha's script for browsers, over
TLS and HTTP/2, with Chromium's \`Accept-Encoding\`. Skein has the task on the same node, and sends
gzip. Caddy has \`encode zstd gzip\`, and is also measured with a client that accepts only gzip.
Caddy has one core, and Skein compresses in threads beside its proxy.

Skein compresses the same script only once, and Caddy each time. New scripts differ in every block,
as pages and JSON do. One client has a single request open, and gets every response compressed. 32
open requests for new scripts are more than either can compress at once. Caddy lets them wait, and
Skein sends the excess uncompressed, so read that rate together with its size. The sizes include
the parts of responses that were open when a turn ended.`;

const BALANCING_METHOD = `The requests and the task are those of a browser, above. Two services
have a replica on each of three workers. One has \`skein.lb.policy=prefer-local\`, and the other the
default. An h2load at each worker keeps 12 requests open, or 32, of which \`prefer-local\` sends a
part to other nodes. The services take turns of one second.`;

const INGRESS_METHOD = `wrk sends GET requests on 32 connections, or on one, and a task responds
with five bytes. The paths take turns of one second, after a warm-up. Each proxy has one thread, and
all processes share the machine. HTTP requests are logged: Skein writes a file, and HAProxy writes
to \`/dev/null\`. A request to another node passes two data planes with TLS between them, and the
CPU time is that of both. It is compared with one HAProxy, which has no such hop, and with two that
use HTTP/2 over TLS between them. The TCP rows forward the same requests without parsing them.`;

const OVERLAY_METHOD = `iperf3 sends one TCP stream through a virtual IP, between tasks with their
own networks on two nodes. The nodes are network namespaces on one machine, so the CPU limits the
rate. The planes take turns of two seconds. The loopback plane is the default, and runs in a thread
of the worker here. It and the rootless plane encrypt this traffic. The kernel plane does not.`;

const QUERIES_METHOD = `\`pgbench -S\` reads single rows from PostgreSQL, on the nodes of the
previous section. The paths take turns of one second, after a warm-up. Two bare Node.js relays show
the limit of the runtime: they pipe the bytes over the database's own loopback, with TLS between
them. A real network adds its round trip to each query.`;

const LOSSY_METHOD = `Two nodes on the default plane have a round trip of 80 ms, lose 0.2% of their
packets, and use CUBIC. curl downloads for ten seconds, while another curl fetches a few bytes, each
time on a new connection. Both run between two tasks, and in turn between the two hosts. There
each download gains from a new connection's slow start, while the link between nodes stays open.`;

export const NETWORK_BENCHMARKS: Benchmarks = {
  browser: {
    measures: "HTTP/2 over TLS to a container on this node and another, beside HAProxy and Caddy",
    argument: { counts: "rounds", full: 9, short: 5, max: 15 },
    needs: ["crun", "haproxy", "caddy", "h2load"],
    page: { title: "Requests of a browser", method: BROWSER_METHOD },
    run: async ({ rounds }) => (await import("./browser.ts")).benchBrowser(rounds),
  },
  "large-responses": {
    measures: "Large responses, and the requests of one client, beside Traefik and bare Node.js",
    argument: { counts: "rounds", full: 7, short: 3, max: 15 },
    needs: ["crun", "h2load"],
    peers: ["traefik"],
    page: {
      title: "Large responses and lone requests",
      method: LARGE_METHOD,
      options: { rounds: 7, short: false },
    },
    run: async ({ rounds }) => (await import("./browser.ts")).benchLargeResponses(rounds),
  },
  compression: {
    measures: "A script that the proxy compresses, beside Caddy's `encode`",
    argument: { counts: "rounds", full: 7, short: 3, max: 15 },
    needs: ["crun", "caddy", "h2load"],
    page: {
      title: "Compression",
      method: COMPRESSION_METHOD,
      options: { rounds: 7, short: false },
    },
    run: async ({ rounds }) => (await import("./compression.ts")).benchCompression(rounds),
  },
  "browser-paired": {
    measures: "The requests of `browser`, in turns with the last release",
    purpose: "Guards that a release does not slow the ingress",
    argument: { counts: "rounds", full: 9, short: 5, max: 15 },
    needs: ["crun", "h2load"],
    run: async ({ rounds }) => {
      const { prepareBaseline } = await import("./engines.ts");
      await (await import("./browser.ts")).benchBrowserPaired(rounds, prepareBaseline());
    },
  },
  balancing: {
    measures: "Three replicas on three nodes with the policy prefer-local, beside round robin",
    argument: { counts: "rounds", full: 9, short: 7, max: 15 },
    needs: ["crun", "h2load"],
    page: { title: "Requests served where they enter", method: BALANCING_METHOD },
    run: async ({ rounds }) => (await import("./balancing.ts")).benchBalancing(rounds),
  },
  ingress: {
    measures: "Published ports, beside HAProxy",
    argument: { counts: "rounds", full: 7, short: 7, max: 15 },
    needs: ["haproxy", "wrk"],
    page: { title: "Published ports", method: INGRESS_METHOD },
    run: async ({ rounds }) => (await import("./ingress.ts")).benchIngress(rounds),
  },
  "ingress-soak": {
    measures: "Failed, late and wrong responses over HTTP and TLS, and memory growth",
    purpose: "Guards that the ingress drops and corrupts no response",
    argument: { counts: "minutes", full: 60, short: 2 },
    run: async ({ rounds }) => (await import("./ingress-soak.ts")).benchIngressSoak(rounds),
  },
  overlay: {
    measures: "Throughput between containers on two nodes, on each plane",
    argument: { counts: "rounds", full: 9, short: 5, max: 15 },
    needs: ["root", "iperf3"],
    page: { title: "Networks", method: OVERLAY_METHOD },
    run: async ({ rounds }) => (await import("./overlay.ts")).benchOverlay(rounds),
  },
  queries: {
    measures: "PostgreSQL queries between tasks, beside the kernel plane and bare Node.js relays",
    argument: { counts: "rounds", full: 9, short: 5, max: 15 },
    needs: ["root", "pgbench"],
    page: { title: "Database queries", method: QUERIES_METHOD },
    run: async ({ rounds }) => (await import("./queries.ts")).benchQueries(rounds),
  },
  "lossy-path": {
    measures: "A small request beside a download between distant nodes, and outside the overlay",
    argument: { counts: "rounds", full: 9, short: 4, max: 15 },
    needs: ["root", "socat", "curl"],
    page: { title: "A lossy path", method: LOSSY_METHOD },
    run: async ({ rounds }) => (await import("./lossy-path.ts")).benchLossyPath(rounds),
  },
};
