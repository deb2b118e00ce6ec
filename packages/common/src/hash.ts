/** Small hashes: ring positions, and the root hash that shows whether two members are in sync. */

/** A hash of a member's state in two 32-bit halves, so the chance of a collision is 2^-64. */
export type RootHash = readonly [number, number];

export function hashText(text: string, seed: number): number {
  let hash = mix(seed ^ text.length);
  for (let at = 0; at < text.length; at += 1) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  }
  return mix(hash);
}

/** Folds integers of up to 53 bits into a hash. */
export function hashNumbers(hash: number, numbers: readonly number[]): number {
  let folded = hash;
  for (const number of numbers) {
    folded = mix(folded ^ (number >>> 0));
    folded = mix(folded ^ Math.floor(number / 2 ** 32));
  }
  return folded >>> 0;
}

/** An order-independent hash of a set: the XOR of its entries' hashes. */
export class XorSetHash {
  private a = 0;
  private b = 0;

  /** Adds the entry if it is absent, and removes it if it is present. */
  toggle(id: string, numbers: readonly number[]): void {
    this.a = (this.a ^ hashNumbers(hashText(id, 1), numbers)) >>> 0;
    this.b = (this.b ^ hashNumbers(hashText(id, 2), numbers)) >>> 0;
  }

  toRoot(): RootHash {
    return [this.a, this.b];
  }

  copy(): XorSetHash {
    const copy = new XorSetHash();
    [copy.a, copy.b] = [this.a, this.b];
    return copy;
  }
}

export function isSameRootHash(a: RootHash, b: RootHash): boolean {
  return a[0] === b[0] && a[1] === b[1];
}

function mix(word: number): number {
  let z = (word + 0x9e3779b9) | 0;
  z = Math.imul(z ^ (z >>> 16), 0x21f0aaad);
  z = Math.imul(z ^ (z >>> 15), 0x735a2d97);
  return z ^ (z >>> 15);
}
