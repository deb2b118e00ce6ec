/** One table for each decision that guards a set's data. A row changes the set or a node. */
import { must } from "@skein/common/assert";
import { nodeId } from "@skein/common/ids";
import type { VolumeJobResult } from "@skein/common/model/volume-job";
import type {
  Attempts,
  RetiredCopy,
  VolumeOperation,
  VolumeSet,
} from "@skein/common/model/volume-set";
import { expect } from "chai";
import { stepBackups } from "./attempts.ts";
import { DATA, MINUTE, type SetCluster, withStandby } from "./cluster.testing.ts";
import { stepOperation } from "./operations.ts";
import { planMove, planPromote, planRestore } from "./requests.ts";
import { planJobResult } from "./results.ts";
import { patchRow, writeSets } from "./rows.ts";
import { planSwitchBack } from "./switch.ts";

type Patch<Row extends object> = Parameters<typeof patchRow<Row>>[1];

interface Given {
  readonly set?: Patch<VolumeSet>;
  readonly backups?: Patch<Attempts>;
  readonly captures?: Patch<Attempts>;
  readonly operation?: Patch<VolumeOperation>;
  readonly down?: string;
}

const HOUR = 60 * MINUTE;
const NOW = 1000 * HOUR + 30 * MINUTE;
const failure = { at: NOW, error: "no room" };
const snapshot = { takenAt: NOW, pauseMs: 1, bytes: 1 };
const stored = { location: "here", repositoryId: "first", volumes: ["data"], bytes: 1 };
const source = { repository: "r", volumes: [{ from: "data", to: "data" }] };
const on = (name: string) => ({ nodeId: nodeId(name), nodeName: name });

function testTable<Input>(
  title: string,
  rows: readonly (readonly [name: string, input: Input, outcome: string])[],
  decide: (input: Input) => string | undefined,
): void {
  describe(title, () => {
    for (const [name, input, outcome] of rows) {
      it(`${name}: ${outcome}`, () => void expect(decide(input)).to.equal(outcome));
    }
  });
}

function arrange(cluster: SetCluster, given: Given): VolumeSet {
  if (given.down) cluster.down(given.down);
  const { backups, captures, operation } = cluster.set();
  const recent = { startedAt: NOW, verifiedAt: NOW };
  return patchRow(cluster.set(), {
    backups: backups && patchRow(backups, { ...recent, ...given.backups }),
    captures: captures && patchRow(captures, { ...recent, ...given.captures }),
    operation: operation && patchRow(operation, given.operation ?? {}),
    ...given.set,
  });
}

/** Its hourly backup has succeeded. */
function withBackup(): SetCluster {
  const cluster = withStandby();
  cluster.backUp({ "skein.backup.offsite-request": "first" });
  cluster.work(() => cluster.jobs().includes("w2 backup")).finish("backup", { stored });
  return cluster;
}

interface BackupCase extends Given {
  /** The captures before this decision, or null if there were none. */
  readonly earlier?: Patch<Attempts> | null;
  readonly isRunning?: true;
  readonly prepare?: (cluster: SetCluster) => void;
}

function decideBackup(given: BackupCase): string {
  const cluster = withBackup();
  given.prepare?.(cluster);
  const job = given.isRunning && { jobId: "old", standbyId: cluster.set().standby?.id };
  const before = arrange(cluster, { ...given, backups: { ...job, ...given.backups } });
  const { captures } = before;
  const earlier =
    given.earlier === null ? undefined : captures && patchRow(captures, given.earlier ?? {});

  const { set, waitMs } = stepBackups({ ...cluster.context, wall: NOW }, before, earlier);
  const { backups, offsiteFailure } = set;
  if (backups === undefined) return "ends";
  if (offsiteFailure && offsiteFailure !== before.offsiteFailure) return offsiteFailure.error;
  if (waitMs !== undefined) return `waits ${waitMs / MINUTE} min`;
  if (backups.checksOnly) return "checks";
  if (backups.jobId) return backups.standbyId ? "begins" : "begins in place";
  return backups.isRequested ? "is requested" : "waits";
}

const due = { backups: { startedAt: NOW - HOUR } };
const requested = { backups: { isRequested: true } } as const;
const unchecked = { backups: { verifiedAt: NOW - 25 * HOUR } };
const knownFault = { down: "w2", set: { offsiteFailure: { at: 1, error: "node w2 is down" } } };

testTable<BackupCase>(
  "a recurring attempt",
  [
    ["running", { isRunning: true }, "waits 2880 min"],
    ["running on a lost node", { isRunning: true, down: "w2" }, "node w2 is down"],
    ["hung", { isRunning: true, backups: { startedAt: 1 } }, "it did not end within 48 hours"],
    ["requested", requested, "begins"],
    ["under another plan", { backups: { basis: "old" } }, "begins"],
    ["due", due, "begins"],
    ["begun in the future", { backups: { startedAt: NOW + HOUR } }, "begins"],
    ["unchecked for a day", unchecked, "checks"],
    [
      "unchecked, after a failure",
      { ...unchecked, set: { offsiteFailure: failure } },
      "waits 30 min",
    ],
    [
      "failed thrice",
      { backups: { failures: 3 }, set: { offsiteFailure: failure } },
      "waits 1 min",
    ],
    ["not due, on a lost node", { down: "w2" }, "waits 30 min"],
    ["due, on a lost node", { ...due, down: "w2" }, "node w2 is down"],
    ["due, with a known fault", { ...due, ...knownFault }, "waits"],
    ["requested, with a known fault", { ...requested, ...knownFault }, "node w2 is down"],
  ],
  decideBackup,
);

const off = { prepare: (one: SetCluster) => one.configure({ "skein.backup.offsite": "off" }) };
const stopping = { ...due, prepare: (one: SetCluster) => one.drop("db") };
const unused = {
  ...due,
  prepare: (one: SetCluster) => {
    one.drop("db");
    one.converge();
  },
};
const bare = { standby: { id: "bare", ...on("w2") } };

testTable<BackupCase>(
  "a set's backup",
  [
    ["turned off", off, "ends"],
    ["turned off, with damage", { ...off, backups: { verifiedAt: 0 } }, "is requested"],
    [
      "failed by a writer",
      { earlier: null, set: { writer: "c", offsiteFailure: failure } },
      "is requested",
    ],
    ["running under another plan", { isRunning: true, backups: { basis: "old" } }, "is requested"],
    ["reading another standby", { isRunning: true, backups: { standbyId: "old" } }, "is requested"],
    ["while a removed service stops", stopping, "waits"],
    ["without a service", unused, "begins in place"],
    ["without a service or an owner", { ...unused, down: "w1" }, "node w1 is down"],
    ["after a failed capture", { ...due, set: { snapshotFailure: failure } }, "begins"],
    ["before the first snapshot", { ...due, set: bare }, "waits"],
    [
      "whose first snapshot failed",
      { ...due, set: { ...bare, snapshotFailure: failure } },
      "there is no snapshot: no room",
    ],
  ],
  decideBackup,
);

const capturing = { ...due, captures: { jobId: "capture" } };
const interrupted = { ...due, captures: { isRequested: true } } as const;
const unsaved = { offsite: undefined };
const moving = { nextStandby: { id: "next", ...on("w3") } };
const after = (earlier: Patch<Attempts>) => ({
  ...capturing,
  earlier: { jobId: undefined, ...earlier },
});

testTable<BackupCase>(
  "a due backup and the captures",
  [
    ["none since the request", { ...due, captures: { basis: "0" } }, "waits"],
    ["an interrupted one", interrupted, "begins"],
    ["an interrupted one, for a request", { ...interrupted, set: unsaved }, "waits"],
    ["one to the next standby", { ...capturing, set: moving }, "begins"],
    ["the same, for a request", { ...capturing, set: { ...moving, ...unsaved } }, "waits"],
    ["a running one", capturing, "waits"],
    ["one has just ended", after({}), "begins"],
    ["it was interrupted", after({ isRequested: true }), "waits"],
    ["it began before the request", after({ basis: "0" }), "waits"],
    ["it began before the schedule fired", after({ startedAt: 1 }), "waits"],
    ["the same, for a request", { ...after({ startedAt: 1 }), ...requested }, "begins"],
  ],
  decideBackup,
);

const check = { checksOnly: true } as const;

testTable<readonly [Patch<Attempts>, VolumeJobResult]>(
  "a backup's result",
  [
    ["an error", [{}, { error: "no room" }], "failed"],
    ["an error after a loss", [{}, { error: "no room", loss: "a pack" }], "loss, damaged, failed"],
    ["a check that finds a loss", [check, { snapshot, loss: "a pack" }], "loss, damaged, failed"],
    ["no snapshot", [{}, {}], "failed"],
    ["a check", [{ ...check, takenAt: NOW + 1 }, { snapshot }], "nothing"],
    ["an older standby", [{ takenAt: NOW + 1 }, { snapshot }], "failed, captures"],
    [
      "another repository",
      [{}, { snapshot, stored: { ...stored, repositoryId: "new" } }],
      "loss, saved, answers",
    ],
    ["from before a request", [{ isRequested: true }, { snapshot }], "saved"],
    ["a success", [{}, { snapshot }], "saved, answers"],
  ],
  ([attempt, result]) => {
    const cluster = withBackup();
    const job = { jobId: "job", basis: "new", standbyId: cluster.set().standby?.id };
    cluster.apply(writeSets(arrange(cluster, { backups: { ...job, ...attempt } })));
    cluster.apply(
      must(planJobResult(cluster.view, nodeId("w2"), { ...job, result }, NOW), "a write"),
    );

    const set = cluster.set();
    const effects = Object.entries({
      loss: set.offsiteLoss,
      damaged: set.backups?.verifiedAt === 0,
      failed: set.offsiteFailure,
      captures: set.captures?.isRequested,
      saved: set.offsite?.takenAt === NOW,
      answers: set.offsite?.settings === "new",
    });
    return effects.flatMap(([name, value]) => (value ? name : [])).join(", ") || "nothing";
  },
);

const promotion = { kind: "promote", phase: "sealing" } as const;
const removed = { target: { id: "target", ...on("w9") } };
const ended = { round: { number: 1, startedAt: 1, isDone: true } } as const;
const failed = { ...ended, failure: { ...failure, count: 1 } };

testTable<Given>(
  "an operation before its switch",
  [
    ["a rebuild finds the originals", { operation: { rebuild: { nodes: 1, until: 0 } } }, "ends"],
    ["a removed owner is back", { set: { owner: on("w9") } }, "the disk of w9 has joined again"],
    [
      "a restore has no target",
      { operation: { kind: "restore", target: undefined } },
      "copying on w1",
    ],
    ["the target is removed", { operation: { ...promotion, ...removed } }, "node w9 was removed"],
    ["a promotion's target is down", { operation: promotion, down: "w2" }, "waits"],
    ["a move's target is down", { down: "w2" }, "node w2 is down"],
    ["a move's owner is down", { down: "w1" }, "node w1 is down"],
    ["a promotion's owner is down", { operation: promotion, down: "w1" }, "sealing on w2"],
    ["the target is back", { operation: { ...promotion, waitingFor: "w2" } }, "sealing on w2"],
    ["a seal fails", { operation: { ...promotion, ...failed } }, "sealing on w2"],
    ["a final capture fails", { operation: { phase: "finishing", ...failed } }, "no room"],
    ["the last job succeeds", { operation: { ...promotion, ...ended } }, "switches"],
  ],
  (given) => {
    const cluster = withStandby();
    cluster.ask(planMove(cluster.context, DATA));
    const set = arrange(cluster, given);

    const step = stepOperation(cluster.context, set, must(set.operation, "an operation"));
    if (!("set" in step)) return "switches";
    const { operation, lastOperation } = step.set;
    if (operation === undefined) return lastOperation?.error ?? "ends";
    return operation.waitingFor ? "waits" : `${operation.phase} on ${operation.target?.nodeName}`;
  },
);

const directories = [{ name: "data", identity: "dir1" }];
const from = (node: string, had = directories) => ({
  operation: { previous: { ...on(node), directories: had } },
});

testTable<Given>(
  "a cancelled install",
  [
    ["cancelled before", { operation: { isCancelled: true } }, "ends on w2"],
    ["no previous owner", { operation: { previous: undefined } }, "ends on w2"],
    ["a removed one", from("w9"), "ends on w2"],
    ["one that lacked the volume", from("w1", []), "ends on w2"],
    ["a directory that was missing", { set: { retired: [] } }, "ends on w2"],
    ["a directory that is no longer there", from("w3"), "ends on w2"],
    ["on another node", {}, "ends on w1"],
    ["on the same node", from("w2"), "installing on w2"],
  ],
  (given) => {
    const cluster = withStandby();
    cluster.ask(planMove(cluster.context, DATA));
    cluster.work(() => cluster.phase() === "installing");

    const row = planSwitchBack(cluster.context, arrange(cluster, given)).sets[0]?.row;
    return `${row?.operation?.phase ?? "ends"} on ${row?.owner?.nodeName}`;
  },
);

testTable<Partial<RetiredCopy>>(
  "the promotion of a retired copy",
  [
    ["the user has discarded it", { standby: { snapshot }, discard: "requested" }, "refused"],
    ["the leader has discarded it", { standby: { snapshot }, discard: "automatic" }, "begins"],
    ["directories", { volumes: [{ name: "data", identity: "old" }] }, "begins"],
    ["a standby with a snapshot", { standby: { snapshot } }, "begins"],
    ["a partly deleted one", { standby: {}, isNewer: true, discardFailure: failure }, "refused"],
    ["a newer one", { standby: {}, isNewer: true }, "begins"],
    ["one without a snapshot", { standby: {} }, "refused"],
  ],
  (copy) => {
    const cluster = withStandby();
    const retired = [{ id: "copy", ...on("w3"), retiredAt: 1, volumes: [], ...copy }];
    cluster.apply(writeSets({ ...cluster.set(), retired }));
    return planPromote(cluster.context, DATA, { copyId: "copy" }).ok ? "begins" : "refused";
  },
);

testTable<{ to: string; isWaiting?: true; isOwnerOff?: true; snapshotId?: string }>(
  "a request to restore",
  [
    ["under another name", { to: "other", isWaiting: true, isOwnerOff: true }, "other is copying"],
    ["under an invalid name", { to: "a/b" }, "status 400"],
    [
      "again, with the owner off",
      { to: "data", isWaiting: true, isOwnerOff: true },
      "data is fencing",
    ],
    ["again", { to: "data", isWaiting: true }, "data is fencing"],
    [
      "another snapshot, with the owner off",
      { to: "data", isWaiting: true, isOwnerOff: true, snapshotId: "other" },
      "status 409",
    ],
    ["in place", { to: "data" }, "data is copying"],
  ],
  ({ to, isWaiting, isOwnerOff, ...other }) => {
    const cluster = withStandby();
    if (isWaiting) {
      cluster.down("w1");
      cluster.ask(planRestore(cluster.context, DATA, { source }));
      cluster.work();
    }

    const options = {
      source: { ...source, ...other, volumes: [{ from: "data", to }] },
      isOwnerOff,
    };
    const plan = planRestore(cluster.context, DATA, options);
    if (!plan.ok) return `status ${plan.error.status}`;
    const row = plan.value.command.sets[0]?.row;
    return `${row?.volumes} is ${row?.operation?.phase}`;
  },
);
