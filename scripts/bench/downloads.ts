/** Downloads that enter at one node, from an app on another. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { must } from "@skein/common/assert";
import { pause } from "../../test/support/wait.ts";
import { prepareBaseline } from "./engines.ts";
import { degradePath } from "./long-path.ts";
import { PeerProcess } from "./peer-process.ts";
import { runProgram } from "./programs.ts";
import { reportSamples, reportTimes } from "./report.ts";
import { type Site, type SitePlan, startSite, withSites } from "./site.ts";
import { limitBackLine } from "./site-lines.ts";
import { requestSite } from "./site-neighbor.ts";
import { formatSiteDomain, GALLERY_COMMAND, SITE_PORTS } from "./site-programs.ts";
import { takeSamples, takeTurns, timeWork } from "./turns.ts";

const SKEIN: SitePlan = { proxy: "Skein", placement: "another node" };
const CURL = ["curl", "--silent", "--fail", "--insecure", "--noproxy", "*", "-o", "/dev/null"];
const CURL_TIMED_OUT = 28;
const DOWNLOADS = 16;
const TURN_SECONDS = 6;
/** The requests begin when the queues have filled, and end a second before the downloads. */
const FILL_MS = 2000;
const REQUESTS = 15;
const REQUEST_PERIOD_MS = 200;
const DRAIN_MS = 1000;
const RATE = { unit: "Mbit/s", better: "higher" } as const;

interface Turn {
  readonly times: readonly number[];
  readonly rate: number;
}

export async function benchDownloads(rounds: number): Promise<void> {
  await withSites([SKEIN, { ...SKEIN, proxy: "nginx" }], async (sites) => {
    await Promise.all(sites.map(startSite));
    for (const site of sites) {
      limitBackLine(site, 100);
      await takeSamples(REQUESTS, () => requestSite(site.front.address, "shop", "/"));
    }

    const [skein, nginx] = [must(sites[0], "Skein"), must(sites[1], "nginx")];
    const server = await startPlainServer(skein);
    const paths = [
      () => timeShop(skein, buildProxiedCurl(skein)),
      () => timeShop(skein, buildPlainCurl(skein)),
      () => timeShop(nginx, buildProxiedCurl(nginx)),
    ];
    const [ours = [], plain = [], theirs = []] = await takeTurns(rounds, paths, (run) => run());
    await server.stop();

    reportTurns(ours, "plain downloads", plain);
    reportTurns(ours, "nginx", theirs);
  });
}

export async function benchFarDownload(rounds: number): Promise<void> {
  const ending = new AbortController();
  const root = prepareBaseline();
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  await withSites([SKEIN, { ...SKEIN, root }], async (sites) => {
    for (const { hosts, front, back } of sites) {
      await degradePath(hosts, [front.at, back.at], 0, ending.signal);
    }
    await Promise.all(sites.map(startSite));

    const skein = must(sites[0], "Skein");
    const server = await startPlainServer(skein);
    const curls = sites.map(buildProxiedCurl);
    const [ours = [], old = []] = await takeTurns(rounds, curls, download);
    const plain = await download(buildPlainCurl(skein));
    await server.stop();
    ending.abort();

    const about = { bench: "download-far", case: "One download", ...RATE };
    reportSamples(about, ours, { name: `Skein ${version}`, values: old });
    reportSamples(about, ours, { name: "plain download", values: [plain] });
  });
}

async function timeShop({ front }: Site, curl: readonly string[]): Promise<Turn> {
  const downloads = Array.from({ length: DOWNLOADS }, () => download(curl));
  const requests = Array.from({ length: REQUESTS }, async (_, at) => {
    await pause(FILL_MS + at * REQUEST_PERIOD_MS);
    return timeWork(() => requestSite(front.address, "shop", "/"));
  });
  const [rates, times] = await Promise.all([Promise.all(downloads), Promise.all(requests)]);

  await pause(DRAIN_MS);
  return { times, rate: rates.reduce((sum, rate) => sum + rate, 0) };
}

function reportTurns(ours: readonly Turn[], name: string, theirs: readonly Turn[]): void {
  const listTimes = (turns: readonly Turn[]): number[] => turns.flatMap(({ times }) => times);
  const listRates = (turns: readonly Turn[]): number[] => turns.map(({ rate }) => rate);
  const bench = "downloads";
  reportTimes(bench, "The shop's request", listTimes(ours), { name, times: listTimes(theirs) });
  const about = { bench, case: "All downloads", ...RATE };
  reportSamples(about, listRates(ours), { name, values: listRates(theirs) });
}

/** Downloads for one turn, and returns the rate in Mbit/s. */
async function download([program = "", ...args]: readonly string[]): Promise<number> {
  const curl = spawn(program, [
    ...args,
    "--max-time",
    `${TURN_SECONDS}`,
    "-w",
    "%{speed_download}",
  ]);
  const [speed, [code]] = await Promise.all([text(curl.stdout), once(curl, "exit")]);
  if (code !== CURL_TIMED_OUT) throw new Error(`A download broke off: curl exited with ${code}`);
  return Number(speed) * 8e-6;
}

/** Runs another gallery on the apps' server, outside the cluster. */
async function startPlainServer(site: Site): Promise<PeerProcess> {
  const { inNetwork, directory } = site.back;
  const server = new PeerProcess([...inNetwork, ...GALLERY_COMMAND], join(directory, "plain.log"));
  await server.waitUntil(() => runProgram(buildPlainCurl(site, "/")));
  return server;
}

function buildProxiedCurl({ front }: Site): readonly string[] {
  const domain = formatSiteDomain("gallery");
  return [...CURL, "--resolve", `${domain}:443:${front.address}`, `https://${domain}/endless`];
}

function buildPlainCurl({ front, back }: Site, path = "/endless"): readonly string[] {
  return [...front.inNetwork, ...CURL, `http://${back.address}:${SITE_PORTS.gallery}${path}`];
}
