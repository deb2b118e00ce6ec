/** `skein slow --disk hang` on a local cluster. machines/failed-disk.long.test.ts uses ext4. */
import { expect } from "chai";
import { until } from "../support/wait.ts";
import { send } from "./support/load.ts";
import { useCluster } from "./support/suite.ts";
import { runWeb } from "./support/web.ts";

const REPORTED_MS = 30_000;

describe("disks that are made to hang", function hungDisks() {
  this.timeout(180_000);
  const cluster = useCluster(1, 1);

  it("are named until they are healed, while their nodes serve", async () => {
    const { port } = await runWeb(cluster(), { name: "web", replicas: 1 });
    const names = ["manager-1", "worker-1"];
    const countNamed = async (): Promise<number> => {
      const { out } = await cluster().attempt("status");
      return names.filter((name) => out.includes(`node ${name}: its disk hangs`)).length;
    };
    expect(await cluster().skein("slow", ...names, "--disk", "hang")).to.include("(disk hangs)");
    await until(REPORTED_MS, "both are named", async () => (await countNamed()) === 2);
    const doctor = await cluster().attempt("doctor");
    expect(doctor.out).to.include("node manager-1: its disk hangs");
    expect(doctor.code).to.equal(1);
    expect((await send(cluster().node("worker-1").address, port)).error).to.equal(undefined);

    await cluster().skein("heal");
    await until(REPORTED_MS, "both are back", async () => (await countNamed()) === 0);
    await cluster().skein("service", "update", "--force", "web");
  });
});
