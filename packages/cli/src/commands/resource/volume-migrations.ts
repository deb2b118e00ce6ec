/** Names the migrations that a volume's data lacks when it goes back. The manager finds them. */
import type { MigrationReport } from "@skein/common/api/volume-set-responses";
import { tryCallRoute } from "../../api/typed-call.ts";
import { printNotice } from "../shared/target.ts";
import { formatSnapshotTime, nameVolumes } from "./volume-set-text.ts";
import type { VolumeOperation } from "./volume-transfer.ts";

export interface PastData {
  readonly volumes: readonly string[];
  /** The time of the data, if it is known. */
  readonly since: number | undefined;
  /** When it took the volumes' place. */
  readonly until?: number | undefined;
}

/** Never fails, because advice must not hold up a recovery. */
export async function listMigrationLines(
  { api }: Pick<VolumeOperation, "api">,
  { volumes, since, until }: PastData,
): Promise<readonly string[]> {
  const query = {
    volumes: volumes.join(","),
    ...(since !== undefined && { since: String(since) }),
    ...(until !== undefined && { until: String(until) }),
  };
  const report = await tryCallRoute(api, "GET /skein/v1/migrations", { query });
  if (report.ok) return describeMigrations(report.value, { volumes, since });

  const [cause] = report.error.message.split("\n");
  return [`The data may lack later migrations. They cannot be listed: ${cause}`];
}

export async function printMigrations(
  op: Pick<VolumeOperation, "api">,
  data: PastData,
): Promise<void> {
  for (const line of await listMigrationLines(op, data)) printNotice(line);
}

const VERDICTS: Readonly<Record<string, string>> = {
  ran: "ran after that time",
  ended: "ended after that time",
  failed: "failed after that time, perhaps halfway",
  running: "has started, and has not ended",
  close: "may have run after that time: the times are too close to tell",
};

export function describeMigrations(
  { migrations, reruns, stacks }: MigrationReport,
  { volumes, since }: PastData,
): readonly string[] {
  if (migrations.length === 0) return [];

  const listed = migrations.map(({ service, stack, revision, verdict, link }) => {
    const deployment = revision === undefined ? "" : ` (revision ${revision} of stack ${stack})`;
    const text = VERDICTS[verdict] ?? "may have run after that time: there is no exact record";
    const doubt = link === "possible" ? " It may use the volume, but no depends_on says so." : "";
    return `  ${service}${deployment} ${text}.${doubt}`;
  });

  const notes = stacks.flatMap(({ name, isHistoryShort, isBack, rollbackTo }) => {
    if (isBack) return `Stack ${name} is already back at revision ${rollbackTo}, from before them.`;
    const short = `The history of stack ${name} does not reach that time, so more may have run.`;
    const none = `Stack ${name} has no earlier revision to roll back to.`;
    if (isHistoryShort) return short;
    return rollbackTo === undefined ? none : [];
  });

  const rollbacks = stacks.filter(({ rollbackTo, isBack }) => rollbackTo !== undefined && !isBack);
  const commands = [
    ...reruns.map((name) => `  To run it again: skein service update --force ${name}`),
    ...rollbacks.map(({ name, rollbackTo }) => {
      const verb = reruns.length > 0 ? "Or to roll back" : "To roll back";
      return `  ${verb}: skein stack rollback --to ${rollbackTo} ${name}`;
    }),
  ];

  const time = since === undefined ? "an earlier time" : formatSnapshotTime(since);
  return [
    `Warning: as of ${time}, ${nameVolumes(volumes)} may lack these migrations:`,
    ...listed,
    ...notes,
    ...(commands.length > 0 ? ["Skein runs none of them again. Once the data is back:"] : []),
    ...commands,
  ];
}
