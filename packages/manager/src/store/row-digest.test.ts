import { logIndex } from "@skein/common/ids";
import { expect } from "chai";
import fc from "fast-check";
import { encodeEnvelope } from "./envelope.ts";
import { toEnvelope } from "./random-commands.testing.ts";
import { drawArbitrary } from "./random-draw.testing.ts";
import { computeRowsDigest, IncrementalDigest } from "./row-digest.ts";
import { createStore, type Store } from "./store.ts";
import { createBench, createCluster, createConfig, createService } from "./testing.ts";

/** Computes the digest from scratch, over every row and response that a snapshot would hold. */
function summed(store: Store): string {
  const { view } = store;
  const { index, time } = view;
  const rows: [string, string, object][] = [];
  const put = (table: string, id: string, row: object) => rows.push([table, id, row]);
  if (view.cluster !== undefined) put("cluster", view.cluster.id, view.cluster);
  for (const row of view.nodes.list()) put("node", row.id, row);
  for (const row of view.services.list()) put("service", row.id, row);
  for (const row of view.slots.list()) put("slot", `${row.serviceId}.${row.slot}`, row);
  for (const row of view.tasks.list()) put("task", row.id, row);
  for (const row of view.configs.list()) put("config", row.id, row);
  for (const row of view.networks.list()) put("network", row.id, row);
  for (const row of view.stacks.list()) put("stack", row.id, row);
  for (const row of view.images.list()) put("image", row.id, row);
  for (const row of view.volumes.list()) put("volume", row.id, row);
  for (const row of view.volumeSets.list()) put("volume-set", row.id, row);
  for (const row of view.bundles.list()) put("bundle", row.id, row);
  for (const row of view.secrets.list()) put("secret", row.id, row);
  for (const response of listResponses(store)) put("request", response.request, response);
  // The view is really a StoreView. It has the cursor, although its public type hides it.
  const addressCursor = Number(Reflect.get(view, "addressCursor"));
  return computeRowsDigest({ index, time, addressCursor }, rows);
}

function listResponses(store: Store) {
  const requests = store.requests as unknown as {
    list(): readonly (object & { readonly request: string })[];
  };
  return requests.list();
}

function digested(store: Store, rowsMax = Number.POSITIVE_INFINITY): string | undefined {
  store.checkpoint(store.view.index);
  for (;;) {
    const { finished, isWorking } = store.digestWork(rowsMax);
    if (finished !== undefined || !isWorking) return finished?.digest;
  }
}

describe("the incremental digest", () => {
  const runs = { numRuns: 15, seed: Number(process.env["SEED"] ?? 20_261_124) };

  it("is that of all rows, whatever was written in between (G1)", () => {
    const history = fc.array(drawArbitrary, { minLength: 1, maxLength: 100, size: "max" });
    fc.assert(
      fc.property(history, fc.integer({ min: 1, max: 30 }), (draws, every) => {
        const store = createStore();
        for (const [at, draw] of draws.entries()) {
          // Go through bytes, because a log holds only commands that decode.
          const bytes = encodeEnvelope(toEnvelope(store.view, draw));
          store.applyEntry(logIndex(store.view.index + 1), bytes);
          if (at % every === 0) expect(digested(store, 3)).to.equal(summed(store));
        }
        expect(digested(store)).to.equal(summed(store));
        const other = createStore();
        other.restore(store.view.index, store.snapshot());
        expect(digested(other)).to.equal(summed(store));
      }),
      runs,
    );
  });

  it("reflects the state at its checkpoint, however late it is computed (G2)", () => {
    const bench = createCluster();
    bench.run(createService("web"));
    const then = summed(bench.store);
    bench.store.checkpoint(bench.store.view.index);
    bench.run(createConfig("f"));
    bench.store.checkpoint(bench.store.view.index);
    const found: string[] = [];
    for (;;) {
      const { finished, isWorking } = bench.store.digestWork(1);
      if (finished !== undefined) found.push(finished.digest);
      if (!isWorking) break;
    }
    expect(found).to.deep.equal([then, summed(bench.store)]);
  });

  it("differs when any row does", () => {
    const [one, other] = [createCluster(), createCluster()];
    one.run(createConfig("f", "same"));
    other.run(createConfig("g", "same"));
    expect(digested(one.store)).to.not.equal(digested(other.store));
    expect(digested(createBench().store)).to.be.a("string");
  });

  it("hashes long rows in separate slices, with the same result", () => {
    const ctx = { index: logIndex(1), time: 0, addressCursor: 0 };
    const rows = ["a", "b", "c"].map((id) => ["task", id, { env: id.repeat(100_000) }] as const);
    const digest = new IncrementalDigest();
    for (const [table, id, after] of rows) digest.note({ table, id, before: undefined, after });
    digest.checkpoint(ctx);
    const slices = rows.map(() => digest.work(200, 50_000)?.digest);
    expect(slices).to.deep.equal([undefined, undefined, computeRowsDigest(ctx, rows)]);
  });
});
