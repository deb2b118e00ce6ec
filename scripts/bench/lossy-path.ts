/** Times small requests beside a download, between two hosts on a long and lossy path. */
import { execFile, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { promisify } from "node:util";
import { BridgedHosts } from "../../test/hosts/network.ts";
import { until } from "../../test/support/wait.ts";
import { PlaneCluster } from "./plane-cluster.ts";
import { reportSamples, reportTimes } from "./report.ts";
import { takeTurns } from "./turns.ts";

const ONE_WAY_MS = 40;
const LOSS = 0.002;
const TUNNEL_PORT = 7000;

const SERVE = `http.createServer(({ url }, response) => {
  if (url === "/small") response.end("hello");
  else fs.createReadStream("/dev/zero").pipe(response);
}).listen(8080)`;
const SERVER = [process.execPath, "-e", SERVE];
const FETCH = `
  get() { curl --silent --noproxy "*" --max-time 10 -o /dev/null -w "$2\\n" "$0:8080/$1"; }
  get large "rate %{speed_download}" &
  while sleep 0.1; kill -0 $! 2>/dev/null; do get small "time %{time_total} %{exitcode}"; done
  true`;

export async function benchLossyPath(rounds: number): Promise<void> {
  const hosts = new BridgedHosts(2);
  const cluster = new PlaneCluster(hosts, "loopback", 1);
  const ending = new AbortController();
  try {
    await hosts.make();
    await degradePath(hosts, ending.signal);
    await cluster.start();
    await cluster.create("web", SERVER);
    startProgram([...hosts.inside(2), ...SERVER], ending.signal);
    await cluster.waitFor("client", [
      "curl",
      "--noproxy",
      "*",
      "--max-time",
      "5",
      "web:8080/small",
    ]);

    const paths = [
      () => cluster.exec("client", ["sh", "-c", FETCH, "web"]),
      () => runProgram([...hosts.inside(1), "sh", "-c", FETCH, hosts.address(2)]),
    ];
    const [inside = [], outside = []] = await takeTurns(rounds, paths, (run) => run());
    reportFetches(inside.join(""), outside.join(""));
  } finally {
    await cluster.remove();
    ending.abort();
    await hosts.remove();
  }
}

function reportFetches(inside: string, outside: string): void {
  // A request that timed out (28) counts with its time. Any other failure would look quick.
  if (/^time \S+ (?!0|28)/m.test(inside + outside)) throw new Error("a small request failed");
  const read = (text: string, pattern: RegExp, scale: number): number[] =>
    [...text.matchAll(pattern)].map(([, value]) => Number(value) * scale);
  const readTimes = (text: string): number[] => read(text, /^time (\S+)/gm, 1000);
  const readRates = (text: string): number[] => read(text, /^rate (\S+)/gm, 8e-6);

  const [bench, name] = ["lossy-path", "outside the overlay"];
  reportTimes(bench, "A small request", readTimes(inside), { name, times: readTimes(outside) });
  const about = { bench, case: "The download", unit: "Mbit/s", better: "higher" } as const;
  reportSamples(about, readRates(inside), { name, values: readRates(outside) });
}

/** Routes the packets between both hosts through this process, because some kernels lack netem. */
async function degradePath(hosts: BridgedHosts, signal: AbortSignal): Promise<void> {
  const findPeer = (address: string): string => hosts.address(address === hosts.address(1) ? 2 : 1);
  const router = createSocket({ type: "udp4", recvBufferSize: 4 << 20, signal });
  router.on("message", (packet, { address }) => {
    const forward = () => signal.aborted || router.send(packet, TUNNEL_PORT, findPeer(address));
    if (Math.random() >= LOSS) setTimeout(forward, ONE_WAY_MS);
  });
  await once(router.bind(TUNNEL_PORT, hosts.address(254)), "listening");

  for (const at of [1, 2]) {
    const own = hosts.address(at);
    const device = `TUN:${own}/32,tun-name=far,iff-no-pi,iff-up`;
    const socket = `UDP4:${hosts.address(254)}:${TUNNEL_PORT},sp=${TUNNEL_PORT},rcvbuf=${4 << 20}`;
    startProgram([...hosts.inside(at), "socat", device, socket], signal);
    const route = `ip route add ${findPeer(own)} dev far mtu 1472 congctl cubic`.split(" ");
    await until(10_000, "a route", () =>
      runProgram([...hosts.inside(at), ...route]).then(() => true),
    );
  }
}

function startProgram([program = "", ...args]: readonly string[], signal: AbortSignal): void {
  const child = spawn(program, args, { stdio: "inherit" });
  signal.addEventListener("abort", () => child.kill());
}

async function runProgram([program = "", ...args]: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args)).stdout;
}
