import { createHash } from "node:crypto";
import { posix } from "node:path";
import { expect } from "chai";
import fc from "fast-check";
import type { Entry } from "./entry.ts";
import { type Edit, encodeEdit, PATCH_FIRST_LINE, PATCH_RECORD, readPatch } from "./patch.ts";
import { CHECKSUM_TYPE, FormatError } from "./records.ts";

type RawRecord = readonly [type: number, payload: Buffer];

const DIGEST = "0".repeat(64);
const json = (type: number, value: unknown): RawRecord => [
  type,
  Buffer.from(JSON.stringify(value)),
];
const SUMMARY = json(PATCH_RECORD.summary, { baseDigest: DIGEST, digest: DIGEST, bytes: 0 });

function put(path: string, kind: Entry["kind"], more: object = {}): RawRecord {
  const entry = { path, kind, mode: 0, uid: 0, gid: 0, mtimeUs: 0, size: 0, ...more };
  return json(PATCH_RECORD.put, { entry, isNew: true, ...(kind === "file" && { file: 0 }) });
}
const PARENTS = [put("db", "directory"), put("db/_data", "directory")];

function frame([type, payload]: RawRecord): Buffer {
  const head = Buffer.of(type, 0, 0, 0, 0);
  head.writeUInt32BE(payload.length, 1);
  return Buffer.concat([head, payload]);
}

function encode(...records: readonly RawRecord[]): Buffer {
  const body = Buffer.concat([Buffer.from(PATCH_FIRST_LINE), ...records.map(frame)]);
  return Buffer.concat([body, frame([CHECKSUM_TYPE, createHash("sha256").update(body).digest()])]);
}

/** Undefined if the patch is refused. */
function parse(bytes: Buffer, onEdit?: (edit: Edit) => void) {
  let at = 0;
  const read = (length: number): Buffer => {
    at += length;
    return bytes.subarray(at - length, at);
  };
  try {
    return readPatch(read, onEdit);
  } catch (error) {
    if (error instanceof FormatError) return undefined;
    throw error;
  }
}

const writes = fc.array(
  fc.record({
    file: fc.nat(),
    at: fc.integer({ min: 0, max: 2 ** 40 }),
    bytes: fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes)),
  }),
);
const encodeWrite = ({ file, at, bytes }: Omit<Edit & { kind: "write" }, "kind">): RawRecord => [
  PATCH_RECORD.write,
  Buffer.concat([encodeEdit(file, at, bytes.length), bytes]),
];

describe("the parser of patches", () => {
  it("returns the edits that were written", () => {
    fc.assert(
      fc.property(writes, (written) => {
        const read: Edit[] = [];
        const patch = parse(encode(...written.map(encodeWrite), ...PARENTS, SUMMARY), (edit) => {
          read.push(edit);
        });
        expect(patch?.changes).to.have.length(2);
        expect(read).to.deep.equal(written.map((edit) => ({ kind: "write", ...edit })));
      }),
    );
  });

  it("refuses a patch that is cut, extended or has a changed bit", () => {
    fc.assert(
      fc.property(writes, fc.nat(), fc.nat(7), (written, position, bit) => {
        const bytes = encode(...written.map(encodeWrite), ...PARENTS, SUMMARY);
        const at = position % bytes.length;
        expect(parse(bytes.subarray(0, at))).to.equal(undefined);
        expect(parse(Buffer.concat([bytes, Buffer.of(0)]))).to.equal(undefined);
        bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << bit), at);
        expect(parse(bytes)).to.equal(undefined);
      }),
    );
  });

  it("throws no other error for any records with a right checksum", () => {
    const payload = fc
      .oneof(fc.uint8Array({ maxLength: 20 }), fc.json())
      .map((it) => Buffer.from(it));
    fc.assert(
      fc.property(fc.array(fc.tuple(fc.nat(7), payload), { maxLength: 3 }), (records) => {
        parse(encode(...records, SUMMARY));
      }),
      { numRuns: 500 },
    );
  });

  it("accepts only paths and hard links that stay in the volume", () => {
    const names = ["", ".", "..", "a", "\xff\n", "a\0", "\u012e\u012e", "_data", "identity"];
    const path = fc
      .tuple(
        fc.constantFrom("db/_data", "db/_data", "db", "web/_data", ""),
        fc.array(fc.constantFrom(...names), { minLength: 1, maxLength: 2 }),
      )
      .map(([start, rest]) => [start, ...rest].join("/"));
    let accepted = 0;
    fc.assert(
      fc.property(path, path, (name, target) => {
        if (parse(encode(...PARENTS, put(name, "link", { target }), SUMMARY)) === undefined) return;
        accepted++;
        for (const text of [name, target]) {
          const seen = Buffer.from(text, "latin1").toString("latin1");
          expect(posix.resolve("/", seen))
            .to.equal(`/${text}`)
            .and.match(/^\/db\/_data\/[^\0]+$/);
        }
      }),
      { numRuns: 1000 },
    );
    expect(accepted).to.be.above(0);
  });

  const REFUSED: Readonly<Record<string, readonly RawRecord[]>> = {
    "_data as a link": [put("db", "directory"), put("db/_data", "symlink", { target: "/" })],
    "volume.json as a link": [...PARENTS, put("db/volume.json", "symlink", { target: "/a" })],
    "a huge volume.json": [...PARENTS, put("db/volume.json", "file", { size: 2 ** 30 })],
    "an identity": [...PARENTS, put("db/identity", "file")],
    "a path twice": [...PARENTS, put("db/_data/a", "fifo"), put("db/_data/a", "directory")],
    "a path in a file": [...PARENTS, put("db/_data/a", "file"), put("db/_data/a/b", "fifo")],
    "one number for two files": [...PARENTS, put("db/_data/a", "file"), put("db/_data/b", "file")],
    "a name that ends tar's keyword": [put("db", "directory", { attributes: [["a=b", ""]] })],
  };
  for (const [name, records] of Object.entries(REFUSED))
    it(`refuses ${name}`, () => expect(parse(encode(...records, SUMMARY))).to.equal(undefined));
});
