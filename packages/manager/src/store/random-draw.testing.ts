/** The random numbers from which a test makes one command. */

import fc from "fast-check";

const small = fc.nat({ max: 23 });
const offByLittle = fc.oneof(
  { weight: 6, arbitrary: fc.constant(0) },
  { weight: 1, arbitrary: fc.integer({ min: -2, max: 2 }) },
  { weight: 1, arbitrary: fc.constant(Number.MAX_SAFE_INTEGER) },
);

export const drawArbitrary = fc.record({
  kind: fc.nat(),
  a: small,
  b: small,
  items: fc.array(fc.record({ a: small, b: small, off: offByLittle }), { maxLength: 6 }),
  off: offByLittle,
  flag: fc.boolean(),
  request: fc.oneof(
    { weight: 9, arbitrary: fc.constant(undefined) },
    { weight: 1, arbitrary: fc.nat({ max: 9 }) },
  ),
  time: fc.nat({ max: 500 }),
  version: fc.oneof(
    { weight: 40, arbitrary: fc.constant(1) },
    { weight: 1, arbitrary: fc.nat({ max: 3 }) },
  ),
});
export type Draw = typeof drawArbitrary extends fc.Arbitrary<infer T> ? T : never;
