/** Many visitors open a page of photos on a small server, behind Skein and behind nginx. */
import { must } from "@skein/common/assert";
import { pause } from "../../test/support/wait.ts";
import { type BenchCase, reportSamples } from "./report.ts";
import { type Site, type SitePlacement, type SitePlan, startSite, withSites } from "./site.ts";
import { readProxyMebibytes, type SiteVisit, visitSite } from "./site-visit.ts";
import type { Crowd } from "./site-visitors.ts";

const PLACEMENTS: readonly SitePlacement[] = ["same node", "another node"];
/** The line carries a page in 1.26 s. */
const PAGE_SECONDS_MAX = 1.5;
const SLACK_SECONDS = 10;
/** A proxy that is this close to its idle size has given its memory back. */
const RESTED_MEBIBYTES = 50;

interface Figure {
  readonly name: string;
  readonly unit: string;
  readonly better?: BenchCase["better"];
  readonly read: (visit: SiteVisit) => number;
}

const PEAK: Figure = {
  name: "The proxy's peak",
  unit: "MiB",
  read: ({ peaks }) => Math.max(...peaks),
};
const KILLED: Figure = { name: "Killed", unit: "processes", read: ({ killed }) => killed.length };
const FIGURES: readonly Figure[] = [
  PEAK,
  KILLED,
  { name: "Broken", unit: "photos", read: ({ photos }) => photos.broken },
  { name: "Refused", unit: "photos", read: ({ photos }) => photos.refused },
  { name: "Unfinished", unit: "photos", read: ({ photos }) => photos.unfinished },
  {
    name: "Received",
    unit: "Mbit/s",
    better: "higher",
    read: ({ photos }) => (photos.bytes * 8e-6) / photos.seconds,
  },
  ...(["requests", "WebSockets", "queries"] as const).map(
    (unit): Figure => ({
      name: `The shop's failed ${unit}`,
      unit,
      read: ({ neighbor }) => neighbor[unit].length,
    }),
  ),
];

export async function benchPhotos(visitors: number): Promise<void> {
  await visitInTurn("photos", planWholePages(visitors));
}

export async function benchPhotosCrowd(seconds: number): Promise<void> {
  await visitInTurn("photos-crowd", {
    visitors: 1500,
    arrivalsPerSecond: 100,
    secondsMax: seconds,
  });
}

/** Sites that ran together would take each other's CPU and disk, and fail each other's shops. */
async function visitInTurn(bench: string, crowd: Crowd): Promise<void> {
  const visits: SiteVisit[] = [];
  for (const plan of PLACEMENTS.flatMap(planPair)) {
    await withSites([plan], async (sites) => {
      visits.push(...(await visitAll(sites, crowd)));
    });
  }
  reportVisits(bench, visits, FIGURES);
}

export async function benchPhotosRest(secondsMax: number): Promise<void> {
  await withSites(planPair("another node"), async (sites) => {
    const visits = await visitAll(sites, planWholePages(60));
    const ours = must(visits[0], "Skein's visit");

    const since = performance.now();
    const readSeconds = (): number => Math.floor((performance.now() - since) / 1000);
    while (readGrowth(ours) > RESTED_MEBIBYTES && readSeconds() < secondsMax) await pause(1000);

    reportVisits("photos-rest", visits, [
      { name: "The idle proxy", unit: "MiB", read: ({ idle }) => Math.max(...idle) },
      PEAK,
      { name: `Above idle after ${readSeconds()} s`, unit: "MiB", read: readGrowth },
      KILLED,
    ]);
  });
}

/** Of the proxy that has grown most. */
function readGrowth({ site, idle }: SiteVisit): number {
  return Math.max(
    ...site.machines.map((machine, at) => readProxyMebibytes(machine) - (idle[at] ?? 0)),
  );
}

function planPair(placement: SitePlacement): readonly SitePlan[] {
  return [
    { proxy: "Skein", placement },
    { proxy: "nginx", placement },
  ];
}

function planWholePages(visitors: number): Crowd {
  return {
    visitors,
    arrivalsPerSecond: 10,
    secondsMax: visitors * PAGE_SECONDS_MAX + SLACK_SECONDS,
  };
}

async function visitAll(sites: readonly Site[], crowd: Crowd): Promise<readonly SiteVisit[]> {
  await Promise.all(sites.map(startSite));
  return Promise.all(sites.map((site) => visitSite(site, crowd)));
}

function reportVisits(
  bench: string,
  visits: readonly SiteVisit[],
  figures: readonly Figure[],
): void {
  for (const ours of visits.filter(({ site }) => site.proxy === "Skein")) {
    const { placement } = ours.site;
    const theirs = visits.filter((visit) => visit !== ours && visit.site.placement === placement);
    for (const { name, unit, better = "lower", read } of figures) {
      const about = { bench, case: `${name}, ${placement}`, unit, better };
      reportSamples(about, [read(ours)], { name: "nginx", values: theirs.map(read) });
    }
  }
}
