import { expect } from "chai";
import { matchesPassword } from "./password-hashes.ts";

describe("password hashes", () => {
  // Made by OpenSSL and libxcrypt.
  const HASHES = [
    ["secret", "$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/"],
    ["", "$apr1$q$qnoBAcGhblL0pIKbcxCkt0"],
    ["a long päss:word of more than sixteen bytes", "$1$xy$eN3tIaTdwA9JuOdnP6Y3B/"],
    ["secret", "$2y$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"],
    ["päss", "$2b$04$abcdefghijklmnopqrstuuF7KK/SfP9IRGj0pPJMr8GdtCS8xpmpC"],
    ["secret", "{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ="],
  ] as const;
  for (const [password, hash] of HASHES) {
    it(`match only ${JSON.stringify(password)} with ${hash.slice(0, 5)}`, () => {
      expect(matchesPassword(Buffer.from(password), hash)).to.equal(true);
      expect(matchesPassword(Buffer.from(`${password}x`), hash)).to.equal(false);
    });
  }
});
