import { LINK_WINDOW_BYTES_MAX } from "@skein/worker/dataplane/link-window";
import { expect } from "chai";
import { IS_LONG } from "../../support/tier.ts";
import { listSeeds } from "../seeds.ts";
import { SimRandom } from "../sim-random.ts";
import { StreamWorld, type Transfer } from "./world.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
/** A server with 1 GiB, at 100 Mbit/s. */
const SMALL = { budgetBytes: 64 * MIB, bytesPerMs: 12_500, delayMs: 1 };
const FAR = { ...SMALL, delayMs: 40, hasSlowStart: true };
const POOL_BYTES = (SMALL.budgetBytes * 9) / 8;
const REQUEST = { sends: 200 };

const tookMs = ({ at, client }: Transfer) => (client.closed?.at ?? Infinity) - at;
const slowestMs = (transfers: readonly Transfer[]) => Math.max(...transfers.map(tookMs));
const times = <T>(length: number, make: (at: number) => T) =>
  Array.from({ length }, (_, at) => make(at));

/** Ten requests a second. */
function visit(world: StreamWorld, service: string, seconds: number) {
  return times(10 * seconds, (at) => world.add(service, 500 + 100 * at, REQUEST, { sends: 2000 }));
}

/** Runs the world, and checks what must hold after any traffic. */
async function finish(world: StreamWorld) {
  await world.run();

  for (const { client, task } of world.transfers.filter(({ isRefused }) => !isRefused)) {
    expect([client.closed, task.closed], "every stream ends").to.not.include(undefined);
    if (client.program.resets || task.program.resets) continue;
    expect(client.closed?.error ?? task.closed?.error).to.equal(undefined);
    expect(client.bytesWritten).to.equal(task.program.sends);
    expect(task.bytesWritten).to.equal(client.program.sends);
  }
  for (const { mux, buffers } of [world.entry, world.relay]) {
    expect([mux.streamCount(), buffers.gate.pool.used]).to.deep.equal([0, 0]);
  }
  expect(world.peak.onWire).to.be.below(LINK_WINDOW_BYTES_MAX + 512 * KIB);
}

describe("streams on a shared link", function () {
  this.timeout(120_000);

  for (const seed of listSeeds({ count: IS_LONG ? 40 : 2, variable: "SKEIN_STREAM_SEEDS" })) {
    it(`holds the budgets with 3,000 streams and slow readers, seed ${seed}`, async () => {
      const random = new SimRandom(seed);
      const wire = { bytesPerMs: random.between(12_500, 125_000), delayMs: random.between(1, 40) };
      const world = new StreamWorld({ ...SMALL, ...wire });
      const spreadMs = random.between(1000, 10_000);
      times(3000, () => {
        const writer = {
          sends: random.below(random.once(20) ? MIB : 100 * KIB),
          resets: random.once(30),
        };
        const reader = {
          ...REQUEST,
          readsFrom: random.once(2) ? random.below(40_000) : 0,
          bytesPerMs: random.between(20, 2000),
          ...(random.once(30) && { resets: true, sendsFrom: random.below(20_000) }),
        };
        const [client, task] = random.once(5) ? [writer, reader] : [reader, writer];
        world.add(random.once(4) ? "files" : "blog", random.below(spreadMs), client, task);
      });
      const visits = visit(world, "shop", 20);

      await finish(world);
      expect(world.peak.buffered).to.be.within(SMALL.budgetBytes / 4, POOL_BYTES);
      expect(slowestMs(visits)).to.be.below(150 + 16 * wire.delayMs);
    });
  }

  it("carries one broadcast to 5,000 idle clients within the budget", async () => {
    const world = new StreamWorld(SMALL);
    times(5000, () => world.add("chat", 0, REQUEST, { sends: 40_000, sendsFrom: 1000 }));
    const visits = visit(world, "shop", 10);

    await finish(world);
    expect(world.transfers.filter(({ isRefused }) => isRefused)).to.have.length(0);
    expect(world.peak.buffered).to.be.below(POOL_BYTES);
    expect(slowestMs(visits)).to.be.below(100);
  });

  it("refuses only new work of the service whose clients stall", async () => {
    const world = new StreamWorld({ ...SMALL, budgetBytes: 16 * MIB });
    const open = world.add("blog", 0, REQUEST, { sends: MIB, sendsFrom: 20_000 });
    const stalled = { ...REQUEST, readsFrom: 100_000 };
    const crowd = times(1000, (at) =>
      world.add("blog", 10 * at, stalled, { sends: 100 * KIB, sendsFrom: 10 * at + 20 }),
    );
    const late = world.add("blog", 90_000, REQUEST, { sends: 2000 });
    const visits = visit(world, "shop", 30);

    await finish(world);
    expect(crowd.filter(({ isRefused }) => isRefused).length).to.be.within(1, 600);
    expect(tookMs(late), "delayed until there is room").to.be.within(10_000, 15_000);
    expect(tookMs(open)).to.be.below(21_000);
    expect(slowestMs(visits)).to.be.below(100);
    expect(world.peak.buffered).to.be.below(18 * MIB);
  });

  it("gives services equal turns, and lets a page pass its own service's downloads", async () => {
    const world = new StreamWorld(SMALL);
    times(100, () => world.add("blog", 0, REQUEST, { sends: MIB }));
    const few = times(2, () => world.add("files", 0, REQUEST, { sends: 6_250_000 }));
    const pages = visit(world, "blog", 3);

    await finish(world);
    expect(slowestMs(few), "a second's bytes at half the rate").to.be.below(2600);
    expect(slowestMs(pages)).to.be.below(100);
  });

  it("fills a long, fast link", async () => {
    const world = new StreamWorld({ ...SMALL, bytesPerMs: 25_000, delayMs: 40 });
    times(10, () => world.add("files", 0, REQUEST, { sends: 12_500_000 }));

    await finish(world);
    expect(slowestMs(world.transfers), "five seconds' bytes").to.be.below(5800);
  });

  it("matches the fixed window for one stream on a long path, also after a pause", async () => {
    const timeDownloads = async (hasFixedWindow: boolean) => {
      const world = new StreamWorld({ ...FAR, hasFixedWindow });
      // The first opens the link. The second ends in TCP's slow start, and shows too low a rate.
      const downloads = [2000, 400 * KIB, 5 * MIB, 5 * MIB].map((sends, at) =>
        world.add("files", 12_000 * at, REQUEST, { sends }),
      );

      await finish(world);
      return downloads.map(tookMs);
    };

    const fixedMs = await timeDownloads(true);
    const measuredMs = await timeDownloads(false);
    for (const [at, ms] of measuredMs.entries()) {
      expect(ms / (fixedMs[at] ?? 0), `download ${at}`).to.be.below(1.02);
    }
  });

  it("gives up the initial window on a long path that is slow", async () => {
    const world = new StreamWorld({ ...FAR, bytesPerMs: 1250 });
    for (const at of [500, 20_000]) world.add("files", at, REQUEST, { sends: 5 * MIB });
    const visits = [3000, 20_500].map((at) => world.add("shop", at, REQUEST, { sends: 2000 }));

    await finish(world);
    expect(slowestMs(visits)).to.be.below(300);
  });

  it("delivers a task's last bytes before its reset, although they wait for the link", async () => {
    const world = new StreamWorld(SMALL);
    times(20, () => world.add("blog", 0, REQUEST, { sends: MIB }));
    const { client } = world.add("blog", 500, REQUEST, { sends: 20_000, resets: true });

    await finish(world);
    expect([client.bytesWritten, client.closed?.error]).to.deep.equal([20_000, "reset"]);
  });
});
