/** Compares this machine with the reference machine of the stored times, by a fixed workload. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

/** Like the tests, it starts Node.js, compiles and allocates. A change voids the stored times. */
const WORKLOAD = `
const rows = new Map();
for (let at = 0; at < 60000; at += 1) {
  rows.set("row-" + (at % 20000), JSON.parse(JSON.stringify({ at, labels: { name: "a" + at } })));
}
const { user, system } = process.cpuUsage();
console.log((user + system) / 1e6);`;
/** The workload's CPU time on the reference machine. A 2.0 GHz Xeon takes 1.4 times as long. */
const REFERENCE_SECONDS = 0.25;
/** A shared machine changes its speed, so the samples are spread over the run. */
const SAMPLE_EVERY_MS = 30_000;
const SAMPLES_MIN = 3;

export class MachineSpeed {
  readonly #samples: number[] = [];
  readonly #timer = setInterval(() => void this.#sample(), SAMPLE_EVERY_MS).unref();

  /** Returns how many seconds this machine needed for one second of the reference machine. */
  async stop(): Promise<number> {
    clearInterval(this.#timer);
    while (this.#samples.length < SAMPLES_MIN) await this.#sample();
    const sum = this.#samples.reduce((all, seconds) => all + seconds);
    return sum / this.#samples.length / REFERENCE_SECONDS;
  }

  async #sample(): Promise<void> {
    const { stdout } = await promisify(execFile)(process.execPath, ["-e", WORKLOAD], { env: {} });
    this.#samples.push(Number(stdout));
  }
}
