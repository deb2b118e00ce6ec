/**
 * Mocha loads this first. It gives every property test the seed in SEED, or 1, so that a run does
 * not fail on a case that an unrelated change happened to draw. The long tier sets a new seed.
 */
import fc from "fast-check";

fc.configureGlobal({ seed: Number(process.env["SEED"] ?? 1) });
