import { readLabel } from "@skein/common/model/labels/read";
import type { ServiceSpec } from "@skein/common/model/service";
import {
  parseSnapshotKeep,
  parseSnapshotSchedule,
  readSnapshotKeep,
} from "@skein/common/model/snapshot-labels";
import { expect } from "chai";
import { VolumeCluster } from "../../leader/volumes/cluster.testing.ts";
import { buildServiceCreate, createNameResolvers } from "../services.ts";
import { listSnapshotWarnings } from "./snapshot-rules.ts";

const SCHEDULE = { "skein.snapshot.schedule": "*/5 * * * *" };
const DATA = { Type: "volume", Source: "data", Target: "/data" };
const BIND = { Type: "bind", Source: "/srv", Target: "/srv" };
const Options = { type: "none", o: "bind", device: "/mnt" };
const DEVICE = {
  ...DATA,
  Source: "dev",
  Target: "/dev1",
  VolumeOptions: { DriverConfig: { Options } },
};

describe("the snapshot labels", () => {
  const cluster = new VolumeCluster();
  const create = (Labels: object, Mounts: object[] = [DATA]) => {
    const ContainerSpec = { Image: "host", Command: ["true"], Mounts };
    const names = createNameResolvers(cluster.view);
    const body = { Name: "db", Labels, TaskTemplate: { ContainerSpec } };
    return buildServiceCreate(body, { newId: "id", defaultDirectory: "/", names });
  };
  const refusal = (...args: Parameters<typeof create>): string => {
    const created = create(...args);
    return created.ok ? "accepted" : created.error.message;
  };
  const accept = (...args: Parameters<typeof create>): ServiceSpec => {
    const created = create(...args);
    if (!created.ok) throw new Error(created.error.message);
    return created.value.command.spec;
  };

  it("refuses a bad value, and says what it must be", () => {
    const cases = [
      ["snapshot.schedule", "5m", "must be a cron schedule"],
      ["snapshot.schedule", "* * * * *", "must leave 5 minutes"],
      ["snapshot.max-pause", "2", "must be a duration from 100ms to 10m"],
      ["snapshot.max-pause", "1h", "must be a duration from 100ms to 10m"],
      ["snapshot.keep", "7", "as in 24h,7d,4w"],
      ["snapshot.keep", "1d,2d", "as in 24h,7d,4w"],
      ["snapshot.keep", "0h,0d", "at least one"],
      ["placement.drain", "stay", "must be move or wait"],
      ["snapshot.shedule", "@daily", "unknown label"],
    ];
    for (const [name, value, text] of cases) {
      expect(refusal({ [`skein.${name}`]: value })).to.contain(text);
    }
  });

  it("counts the gaps across an hour and across midnight", () => {
    const isValid = (cron: string) => parseSnapshotSchedule(cron).ok;
    expect(["*/7 * * * *", "0,58 0,23 * * *"].filter(isValid)).to.deep.equal([]);
    expect(["*/5 * * * *", "0,58 3 * * *", "@daily"].every(isValid)).to.equal(true);
  });

  it("refuses a schedule that would capture nothing, or a task that may start empty", () => {
    expect(refusal(SCHEDULE, [])).to.contain("needs a named volume");
    expect(refusal(SCHEDULE, [BIND, DEVICE])).to.contain("the bind mount /srv or the volume dev");
    expect(refusal({ ...SCHEDULE, "skein.placement.volumes": "failover" })).to.contain(
      "Remove one",
    );
  });

  it("warns of what is not captured", () => {
    expect(listSnapshotWarnings(cluster.view, accept(SCHEDULE))).to.deep.equal([]);
    const [partial] = listSnapshotWarnings(cluster.view, accept(SCHEDULE, [DATA, BIND, DEVICE]));
    expect(partial).to.contain("leave out the bind mount /srv and the volume dev");
  });

  it("are no part of the task's spec, so a change restarts nothing", () => {
    const labels = { ...SCHEDULE, "skein.snapshot.keep": "7d", "skein.placement.drain": "wait" };
    expect(accept(labels).task).to.deep.equal(accept({}).task);
  });

  it("are read totally, whatever an earlier release has stored", () => {
    const parts = ["", "0", "24", "h", "d", "w", "s", ",", " ", "-", "99999"];
    for (const text of parts.flatMap((a) => parts.flatMap((b) => parts.map((c) => a + b + c)))) {
      expect(parseSnapshotKeep(readSnapshotKeep({ "skein.snapshot.keep": text })).ok).to.equal(
        true,
      );
      expect(
        readLabel({ "skein.snapshot.max-pause": text }, "skein.snapshot.max-pause"),
      ).to.be.within(100, 600_000);
      expect(readLabel({ "skein.placement.drain": text }, "skein.placement.drain")).to.equal(
        undefined,
      );
    }
  });
});
