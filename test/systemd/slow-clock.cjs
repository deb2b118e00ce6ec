// A preload that slows a process's timers and monotonic clock, for the peer of an emulated guest.
// In real time such a guest misses every deadline, beginning with the 2 s of a TLS handshake.
const { syncBuiltinESMExports } = require("node:module");
const { Socket } = require("node:net");
const promised = require("node:timers/promises");

const FACTOR = 20;
const DELAY_MS_MAX = 2 ** 31 - 1;

/** Stretches the argument at `index` of a method. */
function stretch(owner, name, index) {
  const method = owner[name];
  owner[name] = function stretched(...args) {
    if (args[index] > 0) args[index] = Math.min(args[index] * FACTOR, DELAY_MS_MAX);
    return method.apply(this, args);
  };
}

stretch(globalThis, "setTimeout", 1);
stretch(globalThis, "setInterval", 1);
stretch(promised, "setTimeout", 0);
stretch(AbortSignal, "timeout", 0);
stretch(Socket.prototype, "setTimeout", 0);
syncBuiltinESMExports();

const readReal = process.hrtime.bigint;
const bigint = () => readReal() / BigInt(FACTOR);
const hrtime = () => {
  const nanoseconds = bigint();
  return [Number(nanoseconds / 1_000_000_000n), Number(nanoseconds % 1_000_000_000n)];
};
process.hrtime = Object.assign(hrtime, { bigint });
const readElapsed = performance.now.bind(performance);
performance.now = () => readElapsed() / FACTOR;
