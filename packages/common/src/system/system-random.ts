/** Implements `Random` with the system's random source. */
import { randomInt } from "node:crypto";
import { customAlphabet } from "nanoid";
import { deriveHexId } from "../api/container.ts";
import type { Random } from "../io/random.ts";

const ID_ALPHABET = "0123456789abcdefghijklmnopqrstuvwxyz";
/** 25 base-36 characters are 129 bits, so ids do not collide. */
const ID_LENGTH = 25;

/**
 * A container's hostname is the start of the hex id that is derived from its task's id. glibc takes
 * a name of only digits for an address, and does not resolve it. One id in 280 would give one.
 */
const NUMERIC_HOSTNAME = /^\d{12}/;

export function systemRandom(): Random {
  const draw = customAlphabet(ID_ALPHABET, ID_LENGTH);
  const id = (): string => {
    const drawn = draw();
    return NUMERIC_HOSTNAME.test(deriveHexId(drawn)) ? id() : drawn;
  };
  return { below: (bound) => randomInt(bound), id };
}
