/** The benchmarks of one busy app beside another, on small servers. */
import type { Benchmarks } from "./benchmark.ts";
import type { BenchRequirement } from "./requirements.ts";

const PHOTOS_METHOD = `150 visitors arrive within 15 s. Each requests 30 photos of 500 kB at once,
over TLS and HTTP/2, and waits for all of them. They share 100 Mbit/s, on a line that drops no
packet. A photo is refused if it gets 503 or \`REFUSED_STREAM\`, and broken if it fails in another
way. It is unfinished if it is still loading after 235 s.

A server is a set of namespaces with a memory cgroup of 1 GiB. On cgroup v1, its TCP buffers have
another 512 MiB. The first server runs the proxy and PostgreSQL. The gallery, and a shop that holds
200 MB, run there too, or on a second server at 1 Gbit/s. Skein is installed with its defaults, and
its tasks are processes with their own networks. nginx has one worker with 10,000 open files, and
its default buffers, which overflow to disk. Its \`send_timeout\` is raised to five minutes.
The four sites run one after another.

The shop's customer has a separate line. Every second it sends a request, has the shop query the
database, and pings ten WebSockets. Each fails after 5 s. A proxy's size is its anonymous memory. Of
Skein's two proxies on two nodes, the larger counts. An app, the database, a proxy, a worker or a
manager counts as killed if its first process has ended.`;

const CROWD_METHOD = `1,500 visitors arrive at the same sites within 15 s, and all leave at 60 s.
The line can carry only 3% of their photos in that time, so the question is what else suffers.`;

const REST_METHOD = `60 visitors load the whole page across two nodes, and leave. The benchmark then
waits for five minutes, or until each of Skein's proxies is within 50 MiB of its size before the
visit. nginx is measured at the same moment.`;

const DOWNLOADS_METHOD = `The two servers have 100 Mbit/s between them, and 16 downloads from the
gallery fill that line in turns of six seconds. Meanwhile the shop gets five requests a second, each
on a new connection. Plain downloads cross the same line outside Skein, while the shop's requests
still pass through Skein. nginx carries both the downloads and the requests.`;

const FAR_METHOD = `The two servers have a round trip of 80 ms, and use CUBIC. curl downloads from
the gallery through the first server, in turns of six seconds that include the slow start. A process
delays the packets, so the plain download shows what that path can carry. A turn is slower if CUBIC
leaves its slow start early, which happens with either release.`;

const NEEDS: readonly BenchRequirement[] = ["root", "openssl", "pgbench"];

export const SITE_BENCHMARKS: Benchmarks = {
  photos: {
    measures: "A page of photos on a server with 1 GiB, and another app there, beside nginx",
    argument: { counts: "visitors", full: 150, short: 15 },
    needs: [...NEEDS, "nginx"],
    page: {
      title: "A page of photos",
      method: PHOTOS_METHOD,
      options: { rounds: 150, short: false },
    },
    run: async ({ rounds }) => (await import("./photos.ts")).benchPhotos(rounds),
  },
  "photos-crowd": {
    measures: "What 1,500 visitors of that page get killed, beside nginx",
    argument: { counts: "seconds", full: 60, short: 20 },
    needs: [...NEEDS, "nginx"],
    page: {
      title: "Too many visitors",
      method: CROWD_METHOD,
      options: { rounds: 60, short: false },
    },
    run: async ({ rounds }) => (await import("./photos.ts")).benchPhotosCrowd(rounds),
  },
  "photos-rest": {
    measures: "The proxy's memory after 60 visitors have left, beside nginx",
    argument: { counts: "seconds", full: 300, short: 20 },
    needs: [...NEEDS, "nginx"],
    page: {
      title: "Memory after a visit",
      method: REST_METHOD,
      options: { rounds: 300, short: false },
    },
    run: async ({ rounds }) => (await import("./photos.ts")).benchPhotosRest(rounds),
  },
  downloads: {
    measures: "Another app's request beside 16 downloads between nodes, and beside plain ones",
    argument: { counts: "rounds", full: 6, short: 2, max: 15 },
    needs: [...NEEDS, "nginx", "curl"],
    page: { title: "A request beside downloads", method: DOWNLOADS_METHOD },
    run: async ({ rounds }) => (await import("./downloads.ts")).benchDownloads(rounds),
  },
  "download-far": {
    measures: "One download between distant nodes, in turns with the last release",
    argument: { counts: "rounds", full: 9, short: 3, max: 15 },
    needs: [...NEEDS, "socat", "curl"],
    page: { title: "A distant download", method: FAR_METHOD, options: { rounds: 9, short: false } },
    run: async ({ rounds }) => (await import("./downloads.ts")).benchFarDownload(rounds),
  },
};
