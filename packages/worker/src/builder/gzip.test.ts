import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import { expect } from "chai";
import { gzipInParallel } from "./gzip.ts";

describe("parallel gzip", () => {
  const noise = createHash("shake128", { outputLength: 2 ** 20 }).digest();
  const text = Buffer.alloc(1_500_000, "text");
  const gzip = (chunks: Buffer[]) => buffer(gzipInParallel(Readable.from(chunks)));

  it("shrinks what it can, to the same bytes however the input is cut", async () => {
    for (const chunks of [[], [noise], [text, noise, text]]) {
      const [whole, packed] = [Buffer.concat(chunks), await gzip(chunks)];
      expect(gunzipSync(packed).equals(whole)).to.equal(true);
      expect(packed.equals(await gzip([whole]))).to.equal(true);
      expect(packed.length).to.be.below(1.1 * noise.length);
    }
  });
});
