import { expect } from "chai";
import { BufferPool, SPARE_BYTES_MAX } from "./buffers.ts";

describe("BufferPool", () => {
  it("reuses a buffer only after its release, and shows none of its old bytes", () => {
    const pool = new BufferPool();
    const first = pool.copy(Buffer.alloc(10_000, "a"));
    expect(pool.copy(Buffer.alloc(10_000, "b")).buffer).to.not.equal(first.buffer);
    expect(first.toString()).to.equal("a".repeat(10_000));

    pool.release(first);
    const next = pool.copy(Buffer.alloc(9900, "c"));
    expect(next.buffer).to.equal(first.buffer);
    expect(next.toString()).to.equal("c".repeat(9900));
  });

  it("never hands out memory that is not its own", () => {
    const pool = new BufferPool();
    const [foreign, short] = [Buffer.alloc(8192), pool.copy(Buffer.alloc(10))];
    for (const bytes of [foreign, short]) pool.release(bytes);
    expect(pool.copy(Buffer.alloc(8192)).buffer).to.not.be.oneOf([foreign.buffer, short.buffer]);
  });

  it("keeps a bounded number of released bytes", () => {
    const pool = new BufferPool();
    const bytes = Buffer.alloc(64 * 1024);
    const take = () => Array.from({ length: 200 }, () => pool.copy(bytes));
    const copies = take();
    for (const copy of copies) pool.release(copy);
    const released = new Set(copies.map(({ buffer }) => buffer));
    const reused = take().filter(({ buffer }) => released.has(buffer));
    expect(reused.length * bytes.length).to.be.within(1, SPARE_BYTES_MAX);
  });
});
