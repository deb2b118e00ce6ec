/** Times small requests beside a download, between two hosts on a long and lossy path. */
import { BridgedHosts } from "../../test/hosts/network.ts";
import { degradePath } from "./long-path.ts";
import { PlaneCluster } from "./plane-cluster.ts";
import { runProgram, startProgram } from "./programs.ts";
import { reportSamples, reportTimes } from "./report.ts";
import { takeTurns } from "./turns.ts";

const LOSS = 0.002;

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
    await degradePath(hosts, [1, 2], LOSS, ending.signal);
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
