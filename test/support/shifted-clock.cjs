// A preload that shifts `Date` by the seconds in the file SKEIN_TEST_CLOCK, such as "+7200".
const { readFileSync } = require("node:fs");

const SystemDate = Date;
const file = process.env.SKEIN_TEST_CLOCK;
const now = () => SystemDate.now() + 1000 * Number(readFileSync(file, "utf8"));

globalThis.Date = new Proxy(SystemDate, {
  construct: (target, values, derived) =>
    Reflect.construct(target, values.length === 0 ? [now()] : values, derived),
  get: (target, key) => (key === "now" ? now : Reflect.get(target, key)),
});
