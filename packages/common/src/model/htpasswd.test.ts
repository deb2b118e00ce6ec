import { expect } from "chai";
import fc from "fast-check";
import { parseHtpasswd } from "./htpasswd.ts";

const APR1 = "$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/";
const BCRYPT = "$2y$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW";

function read(text: string | Buffer) {
  const users = parseHtpasswd(Buffer.from(text));
  return users.ok ? Object.fromEntries(users.value) : users.error;
}

describe("an htpasswd file", () => {
  it("is read as people save it", () => {
    const doubled = BCRYPT.split("$").join("$$");
    const text = `\ufeff# staff\r\nann:${APR1} \r\n\r\n  bo b:${doubled}:from Compose\n\n`;
    expect(read(text)).to.deep.equal({ ann: APR1, "bo b": BCRYPT });
  });

  it("is refused with the line and the cause, and is never quoted", () => {
    const noHash = "line 1 has no complete bcrypt, MD5 or SHA-1 hash";
    expect(read("# nobody\n")).to.equal("it has no user");
    expect(read("\nhunter2")).to.equal("line 2 is not USER:HASH");
    expect(read("ann:hunter2")).to.equal(noHash);
    expect(read("ann:")).to.equal(noHash);
    expect(read(`ann:${BCRYPT.slice(0, -1)}`)).to.equal(noHash);
    expect(read(`ann:${APR1}\nann:${BCRYPT}`)).to.equal("line 2 repeats a user");
    expect(read(`ann:${BCRYPT.replace("04", "31")}`)).to.include("cost 31, not 4 to 14");
    expect(read(Buffer.from(`ann:${APR1}`, "utf16le"))).to.include("UTF-16");
  });

  it("yields only its own hashes, and names that fit a header", () => {
    const piece = fc.oneof(
      fc.constantFrom(`:${APR1}\n`, `:${BCRYPT}\r\n`, ":", "#", "\n", "ann"),
      fc.string({ unit: "binary", maxLength: 4 }),
    );
    let accepted = 0;
    const property = fc.property(fc.array(piece, { maxLength: 4 }), (pieces) => {
      const users = parseHtpasswd(Buffer.from(pieces.join("")));
      for (const [user, hash] of users.ok ? users.value : []) {
        accepted += 1;
        expect(user).to.match(/^[\x20-\x7e\x80-\xff]+$/);
        expect(hash).to.be.oneOf([APR1, BCRYPT]);
      }
    });
    fc.assert(property, { seed: 1, numRuns: 2000 });
    expect(accepted).to.be.above(10);
  });
});
