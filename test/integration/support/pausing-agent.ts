/** An agent that freezes groups, and thaws them when its input ends. It prints both results. */
import { text } from "node:stream/consumers";
import { systemClock } from "@skein/common/system/system-clock";
import { GroupPause } from "@skein/worker/volume-jobs/writers/pause";

const [root = "", groups = "", limitMs] = process.argv.slice(2);
const pause = new GroupPause(root, systemClock());
await pause.freeze(JSON.parse(groups), Number(limitMs));
console.log("frozen");
await text(process.stdin);
console.log(JSON.stringify(await pause.thaw()));
