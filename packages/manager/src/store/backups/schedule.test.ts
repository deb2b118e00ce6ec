import { mergeClusterLabels } from "@skein/common/api/cluster-labels";
import { must } from "@skein/common/assert";
import { nodeId, secretId } from "@skein/common/ids";
import { BACKUP_PASSPHRASE_SECRET, type BackupReport } from "@skein/common/model/backup-schedule";
import { expect } from "chai";
import fc from "fast-check";
import { findBackupProblems } from "../../api/status/backup-problems.ts";
import { trust } from "../random-trust.testing.ts";
import { type Bench, createCluster } from "../testing.ts";
import {
  formatBackupName,
  isBackupDue,
  listExpiredBackups,
  parseBackupSettings,
} from "./schedule.ts";

const NIGHTLY = { "skein.backup.schedule": "0 3 * * *" };
const at = (time: string): number => Date.parse(`2026-01-${time}:00Z`);
const name = (day: string, node = "n1") => formatBackupName(`2026-01-${day}T03:00:00.123Z`, node);

describe("the settings of scheduled backups", () => {
  it("are refused with the reason", () => {
    const reason = (more: Record<string, string>) => {
      const parsed = parseBackupSettings({ ...NIGHTLY, ...more });
      return parsed.ok ? "accepted" : parsed.error;
    };
    expect(reason({ "skein.backup.schedule": "nightly" })).to.contain("five fields");
    expect(reason({ "skein.backup.keep": "0" })).to.contain("from 1 to 1000");
    expect(reason({ "skein.backup.directory": "backups" })).to.contain("absolute path");
    expect(reason({ "skein.backup.directory": "/a\nb" })).to.contain("absolute path");
    expect(reason({ "skein.backup.directory": "" })).to.equal("accepted");
  });

  it("never let a manager keep no file, whatever the labels say", () => {
    const value = fc.oneof(fc.string(), fc.constantFrom("@daily", "off", "-1", "00", "3", "/a"));
    const property = fc.property(value, value, value, (schedule, keep, directory) => {
      const parsed = parseBackupSettings({
        "skein.backup.schedule": schedule,
        "skein.backup.keep": keep,
        "skein.backup.directory": directory,
      });
      return !parsed.ok || (parsed.value?.keep ?? 1) >= 1;
    });
    fc.assert(property, { numRuns: 500 });
  });

  it("survive an update that omits them", () => {
    const cluster = { labels: { ...NIGHTLY, team: "a" } };
    expect(mergeClusterLabels(cluster.labels, {})).to.have.deep.property("value", NIGHTLY);
  });

  it("of a rehearsal end only when an update says so", () => {
    const labels = { "skein.rehearsal": "true", "skein.backup.restored-from": "c0" };
    const cluster = { ...must(createCluster().store.view.cluster, "a cluster"), labels };
    expect(mergeClusterLabels(cluster.labels, {})).to.have.deep.property("value", labels);
    const end = { "skein.rehearsal": "false" };
    expect(mergeClusterLabels(cluster.labels, end)).to.have.deep.property("value", {
      ...labels,
      ...end,
    });
  });
});

describe("a scheduled backup", () => {
  const parsed = parseBackupSettings(NIGHTLY);
  const plan = { ...must(parsed.ok ? parsed.value : undefined, "settings"), id: "a" };
  const report = { settings: "a", saved: { at: at("10T03:00"), file: "", bytes: 1 } };

  it("is due at its time, and once after missed times", () => {
    expect(isBackupDue(plan, report, at("10T03:00"))).to.equal(false);
    expect(isBackupDue(plan, report, at("11T02:59"))).to.equal(false);
    expect(isBackupDue(plan, report, at("11T03:00"))).to.equal(true);
    expect(isBackupDue(plan, report, at("20T12:00"))).to.equal(true);
  });

  it("is due on a new manager, with new settings, and after a failure", () => {
    for (const last of [undefined, { ...report, settings: "b" }, { ...report, error: "full" }]) {
      expect(isBackupDue(plan, last, at("10T04:00"))).to.equal(true);
    }
  });

  it("is due after a large step back of the clock, but not after a small one", () => {
    expect(isBackupDue(plan, report, at("10T02:58"))).to.equal(false);
    expect(isBackupDue(plan, report, at("02T12:00"))).to.equal(true);
  });

  it("expires only this manager's oldest files and its partial ones", () => {
    const partial = `${name("04")}.new-77`;
    const others = [name("01", "n2"), `${name("01", "n2")}.new-5`, "manual.bak", name("30")];
    const names = [name("05"), name("02"), partial, name("03"), name("01"), ...others];
    expect(listExpiredBackups(names, { latest: name("05"), keep: 2 })).to.have.members([
      partial,
      name("01"),
      name("02"),
    ]);
  });
});

describe("the problems of scheduled backups", () => {
  function schedule(): Bench {
    const bench = createCluster();
    const settings = { specIndex: 0, labels: NIGHTLY, taskHistoryLimit: 5 };
    bench.run({ kind: "set-trust", ...settings, trust: trust(1) });
    return bench;
  }

  it("name a missing passphrase", () => {
    expect(findBackupProblems(schedule().store.view)[0]?.problem).to.contain("is missing");
  });

  it("show a manager's failure until its next success", () => {
    const bench = schedule();
    const data = { key: "k1", box: new Uint8Array(1) };
    const spec = { name: BACKUP_PASSPHRASE_SECRET, labels: {}, data };
    bench.run({ kind: "create-secret", secretId: secretId("s"), spec });
    const after = (report: BackupReport) => {
      bench.run({ kind: "report-backup", nodeId: nodeId("m1"), report });
      return findBackupProblems(bench.store.view);
    };
    expect(after({ settings: "", error: "no room" })[0]).to.include({
      kind: "backup-failed",
      problem: "its scheduled backup failed: no room",
    });
    expect(after({ settings: "", missing: "app" })[0]?.problem).to.contain("lacks files of app");
    expect(after({ settings: "" })).to.deep.equal([]);
  });
});
