/** Snapshots of a directory that a seeded program changes all the time. */
import { readFileSync } from "node:fs";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import { until } from "../../support/wait.ts";
import { type CopyFixture, createFreeze, expectTree, findScript, listTree } from "./fixture.ts";

export async function runRandomRounds(
  fixture: CopyFixture,
  seed: number,
  rounds: number,
): Promise<void> {
  const writer = fixture.startPython(findScript("random-writer.py"), fixture.data, String(seed));
  await writer.ask("200");
  writer.send("run");
  let frozen = new Map<string, bigint>();
  // The writer has one thread, so a signal stops it as the cgroup freezer would.
  const stop = async (): Promise<void> => {
    killProcess(writer.pid, "SIGSTOP");
    const isStopped = (): boolean => /\) T /.test(readFileSync(`/proc/${writer.pid}/stat`, "utf8"));
    await until(60_000, "the writer has stopped", isStopped);
    frozen = listTree(fixture.root);
  };
  const freeze = createFreeze(stop, () => killProcess(writer.pid, "SIGCONT"));
  for (let round = 0; round < rounds; round++) {
    if (round % 3 === 2) await fixture.transfer({ mode: "prepare", freeze });
    const { digest } = await fixture.transfer({ freeze });
    expectTree(fixture.standby, frozen);
    if (round % 4 === 1) expect(await fixture.reindex()).to.equal(digest);
  }
  await stop();
  await fixture.transfer({ mode: "final" });
  expectTree(fixture.standby, frozen);
  expect(frozen.size).to.be.above(5);
}
