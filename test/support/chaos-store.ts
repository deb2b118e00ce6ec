/** Runs test/fixtures/chaos/store.mjs, and the arbiter by which its replicas notice a partition. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestCluster } from "@skein/cli/library/declarations";
import { REPOSITORY } from "./local-cluster.ts";

const STORE = join(REPOSITORY, "test/fixtures/chaos/store.mjs");
const ECHO = `net.createServer((peer) => peer.on("error", () => {}).pipe(peer))
  .listen(0, "127.0.0.1", function () { console.log(String(this.address().port)); })`;

/** Unlike `cluster.skein`, it returns the table of a failed run too. */
export async function runChaosCommand({ host }: TestCluster, ...args: readonly string[]) {
  const command = [join(REPOSITORY, "packages/cli/bin/skein"), "--host", host, "chaos", ...args];
  const child = spawn(process.execPath, command, { stdio: ["ignore", "pipe", "inherit"] });
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, "exit")]);
  return { output, code };
}

export class ChaosStore {
  #arbiter: ChildProcess | undefined;
  #port = "";

  /** The arbiter is a process, because no fault reaches the ports of the test's own. */
  async start(): Promise<void> {
    const arbiter = spawn(process.execPath, ["-e", ECHO]);
    this.#arbiter = arbiter;
    this.#port = String(await once(arbiter.stdout, "data")).trim();
  }

  stop(): void {
    this.#arbiter?.kill();
  }

  /** Returns its URL. The name is also its kind, and that of its file in `directory`. */
  async run(cluster: TestCluster, directory: string, name: string, replicas: number) {
    const command = ["node", STORE, join(directory, name), this.#port, name];
    return (await cluster.run({ name, command, replicas, port: 3000 })).url;
  }
}
