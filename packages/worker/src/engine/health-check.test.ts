import { taskId } from "@skein/common/ids";
import { systemClock } from "@skein/common/system/system-clock";
import { expect } from "chai";
import { runHealthCheck } from "./health-check.ts";

function check(argv: readonly string[], cgroups: readonly string[] = []) {
  const spec = { taskId: taskId("t1"), argv, env: {}, timeoutMs: 60_000, cgroups };
  return runHealthCheck(spec, systemClock(), undefined);
}

describe("one run of a health check", () => {
  it("counts a program that is missing or fails against the task", async () => {
    for (const argv of [["/no/such/program"], ["/bin/sh", "-c", "exit 126"]]) {
      expect(await check(argv))
        .to.include({ healthy: false })
        .and.not.have.property("skipped");
    }
  });

  it("reports both ends of a long output", async () => {
    const { output } = await check(["/bin/sh", "-c", "echo first; seq 500; echo last; exit 1"]);
    expect(output)
      .to.match(/^first 1 2 .*….* 499 500 last$/)
      .and.have.lengthOf(512);
  });

  it("is skipped if the node's helper fails before the program", async () => {
    const result = await check(["/bin/sh", "-c", ":"], ["/no/such/cgroup"]);
    expect(result).to.include({ skipped: true });
    expect(result.log?.output).to.match(/^the node could not run the check: .*no.such.cgroup/);
  });
});
