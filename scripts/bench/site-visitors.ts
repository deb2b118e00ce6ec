/**
 * `site-visitors.ts FROM TO CROWD` opens the gallery's page in many browsers, and prints the counts
 * as JSON. It is a process of its own, so that its work does not delay the shop's customer.
 */
import { type ClientHttp2Session, connect } from "node:http2";
import { createSecureContext } from "node:tls";
import { pause } from "../../test/support/wait.ts";
import { formatSiteDomain, PHOTO_BYTES } from "./site-programs.ts";

export interface Crowd {
  readonly visitors: number;
  readonly arrivalsPerSecond: number;
  /** The visitors leave then, or once they have all photos. They have no other timeout. */
  readonly secondsMax: number;
}

export interface PhotoCounts {
  complete: number;
  /** Answered with 503 or REFUSED_STREAM. */
  refused: number;
  broken: number;
  /** Still loading when the visitors left. */
  unfinished: number;
  bytes: number;
  seconds: number;
  readonly reasons: Record<string, number>;
}

const PHOTOS = 30;
/** Windows as large as a browser's, so that only the line slows a page. */
const STREAM_WINDOW_BYTES = 6 << 20;
const SESSION_WINDOW_BYTES = 15 << 20;
/** Node.js resets streams beyond this. Its default is less than a page. */
const SESSION_MEGABYTES_MAX = 1000;

const [localAddress = "", address = "", plan = ""] = process.argv.slice(2);
const crowd: Crowd = JSON.parse(plan);
const domain = formatSiteDomain("gallery");
const options = {
  localAddress,
  servername: domain,
  secureContext: createSecureContext(),
  rejectUnauthorized: false,
  maxSessionMemory: SESSION_MEGABYTES_MAX,
  settings: { initialWindowSize: STREAM_WINDOW_BYTES },
};
const counts: PhotoCounts = {
  complete: 0,
  refused: 0,
  broken: 0,
  unfinished: crowd.visitors * PHOTOS,
  bytes: 0,
  seconds: 0,
  reasons: {},
};

const since = performance.now();
const visits = Array.from({ length: crowd.visitors }, (_, at) =>
  pause((1000 * at) / crowd.arrivalsPerSecond).then(visit),
);
await Promise.race([Promise.all(visits), pause(1000 * crowd.secondsMax)]);
counts.seconds = (performance.now() - since) / 1000;
process.stdout.write(JSON.stringify(counts), () => process.exit());

async function visit(): Promise<void> {
  const session = connect(`https://${address}`, options);
  session.on("connect", () => session.setLocalWindowSize(SESSION_WINDOW_BYTES));
  // Its streams get the error too.
  session.on("error", () => undefined);
  await Promise.all(Array.from({ length: PHOTOS }, (_, at) => loadPhoto(session, at).then(count)));
  session.close();
}

/** Resolves to the reason if the photo does not arrive whole. */
async function loadPhoto(session: ClientHttp2Session, at: number): Promise<string | undefined> {
  const stream = session.request({ ":authority": domain, ":path": `/${at}.jpg` });
  let failure: string | undefined;
  let bytes = 0;
  stream.on("response", ({ ":status": status }) => {
    if (status !== 200) failure = `status ${status}`;
  });
  stream.on("error", ({ message }: Error) => {
    failure ??= message;
  });
  stream.on("data", ({ length }: Buffer) => {
    bytes += length;
    counts.bytes += length;
  });

  await new Promise((resolve) => stream.on("close", resolve));
  return failure ?? (bytes === PHOTO_BYTES ? undefined : "wrong length");
}

function count(failure: string | undefined): void {
  counts.unfinished -= 1;
  if (failure === undefined) {
    counts.complete += 1;
    return;
  }

  counts[/status 503|REFUSED_STREAM/.test(failure) ? "refused" : "broken"] += 1;
  counts.reasons[failure] = (counts.reasons[failure] ?? 0) + 1;
}
