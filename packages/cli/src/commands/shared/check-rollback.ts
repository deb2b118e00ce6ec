/** Stops a rollback without `--to` that follows a command which changed nothing. */
import { STACK_LABEL } from "@skein/common/model/stack";
import type { ApiClient } from "../../api/client.ts";
import { type Attempt, findFruitlessAttempt } from "../../attempts/attempt.ts";
import { listAttemptDirectories, readAttempts } from "../../attempts/attempt-files.ts";
import { readUserEnvironment } from "../../local/paths.ts";
import { formatAge } from "../../output/age.ts";
import { shellQuote } from "../../output/text.ts";
import { formatSelfCommand } from "../service/self-command.ts";
import { confirm, isInteractive } from "./confirm.ts";
import { fetchClusterId } from "./record-attempt.ts";
import { callRoute, getServiceName } from "./requests.ts";
import { CommandError, type GlobalFlags, printNotice } from "./target.ts";

interface Rollback {
  readonly api: ApiClient;
  readonly name: string;
  readonly flags: GlobalFlags;
  readonly what: string;
}

export async function checkStackRollback(rollback: Rollback): Promise<void> {
  const { api, name, what } = rollback;
  const attempt = await findAttempt(api, name, []);
  if (attempt === undefined) return;

  const { Revisions } = await callRoute(api, "GET /skein/v1/stacks/{id}", what, { id: name });
  const good = Revisions.slice(0, -1).findLast(
    ({ Abandoned, Outcome }) => !Abandoned && Outcome !== "failed" && Outcome !== "deploying",
  );
  // Without a revision to go to, the cluster refuses the rollback and says why.
  if (good !== undefined) await askOrStop(rollback, attempt, { kind: "stack", to: good.Number });
}

export async function checkServiceRollback(rollback: Rollback): Promise<void> {
  const { api, name, what } = rollback;
  const service = await callRoute(api, "GET /services/{id}", what, { id: name });
  const names = [name, getServiceName(service), service.ID];
  const attempt = await findAttempt(api, service.Spec.Labels?.[STACK_LABEL], names);
  if (attempt === undefined) return;

  const [, previous] = await callRoute(api, "GET /skein/v1/history/{id}", what, { id: service.ID });
  if (previous === undefined) return;
  const target = { kind: "service", to: previous.version, hasFailed: previous.failed } as const;
  await askOrStop(rollback, attempt, target);
}

async function findAttempt(
  api: ApiClient,
  stack: string | undefined,
  serviceNames: readonly string[],
): Promise<Attempt | undefined> {
  const clusterId = await fetchClusterId(api);
  const attempts = readAttempts(listAttemptDirectories(readUserEnvironment()));
  return findFruitlessAttempt(attempts, { clusterId, stack, serviceNames }, Date.now());
}

/** Where the rollback would go. */
interface Target {
  readonly kind: Attempt["kind"];
  readonly to: number;
  readonly hasFailed?: boolean | undefined;
}

async function askOrStop(
  { name, flags, what }: Rollback,
  attempt: Attempt,
  { kind, to, hasFailed }: Target,
): Promise<void> {
  const reason = describeAttempt(attempt, Date.now());
  const noun = kind === "stack" ? "revision" : "version";
  const target = `${hasFailed ? "the failed " : ""}${noun} ${to}`;
  if (isInteractive(flags)) {
    printNotice(`Warning: ${reason}.`);
    if (await confirm(`Go to ${target} anyway?`, false)) return;
  }
  const command = `${formatSelfCommand(flags)} ${kind} rollback --to ${to} ${shellQuote(name)}`;
  throw new CommandError(`Cannot ${what}: ${reason}\nTo go to ${target} anyway, run: ${command}`);
}

function describeAttempt({ kind, name, result, at }: Attempt, now: number): string {
  const noun = kind === "stack" ? "a deployment" : "an update";
  const subject = name === undefined ? noun : `${noun} of ${name}`;
  const start = `${subject} from this machine, ${formatAge(now - at)} ago,`;
  if (result === "undone") return `${start} has already been rolled back`;
  const outcome = result === "unchanged" ? "changed nothing" : "did not go through";
  return `${start} ${outcome}, so a rollback would undo another change`;
}
