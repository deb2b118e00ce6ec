/** Compares a project with the stack that it would replace, before anything is built or sent. */

import { validateStackName } from "@skein/common/model/stack";
import { readSourceRecord, type SourceRecord } from "@skein/compose/source-record";
import type { YamlTree } from "@skein/compose/tree";
import { shellQuote } from "../../output/text.ts";
import type { LoadedStack } from "../../stack/load.ts";
import { findFormerFiles } from "../../stack/source.ts";
import { type AcceptFlags, checkLosses } from "../shared/accept-losses.ts";
import { CommandError, findLocalCluster, printNotice } from "../shared/target.ts";
import { fetchServicesOfStack, fetchStoredRevisions, type PathSession } from "./send-paths.ts";

/** Needs no cluster. */
export function checkStackName({ name, nameSource, ownName }: LoadedStack, what: string): void {
  const isVariable = nameSource === "variable";
  if (isVariable && ownName !== undefined && ownName !== name) {
    throw new CommandError(
      `Cannot ${what}: COMPOSE_PROJECT_NAME is ${name}, but the file's name is ${ownName}\n` +
        `Name the stack: skein deploy ${shellQuote(name)}, or skein deploy ${shellQuote(ownName)}`,
    );
  }

  const invalid = validateStackName(name);
  if (invalid === undefined) return;
  const place = isVariable ? "change COMPOSE_PROJECT_NAME" : "set name: in the Compose file";
  throw new CommandError(
    `Cannot ${what}: ${invalid}\nGive it a name, as in skein deploy myapp, or ${place}.`,
  );
}

/** An override file usually has the settings for development, such as a database's port. */
export function checkOverrideFile(
  { files, hasUnnamedOverride }: LoadedStack,
  flags: AcceptFlags,
  what: string,
): void {
  if (!hasUnnamedOverride || findLocalCluster(flags) !== undefined) return;
  const [base, override] = files.map(({ path }) => path);
  throw new CommandError(
    `Cannot ${what}: ${override} would be applied to a server, although you did not name it\n` +
      `To leave it out, add: -c ${base}\nTo apply it, add: -c ${base} -c ${override}`,
  );
}

/** Says what the command line does not show. */
export function printSources(
  project: LoadedStack,
  flags: { readonly composeFile?: unknown },
): void {
  const { name, nameSource, files, hasUnnamedOverride, around } = project;
  const isFromVariable = flags.composeFile === undefined && around.variables.get("COMPOSE_FILE");
  const paths = files.map(({ path }) => path).join(" and ");
  if (hasUnnamedOverride) printNotice(`Using ${paths}`);
  if (isFromVariable) printNotice(`Using ${paths}, from COMPOSE_FILE`);
  if (nameSource === "variable") printNotice(`Using the name ${name}, from COMPOSE_PROJECT_NAME`);
}

export async function checkAgainstStack(
  session: PathSession & { readonly flags: AcceptFlags },
  project: LoadedStack,
  source: SourceRecord,
): Promise<void> {
  const { api, flags, what } = session;
  const { name, nameSource, ownName, directoryName } = project;
  const [found, revisions] = await Promise.all([
    fetchServicesOfStack(session, name),
    fetchStoredRevisions(api, name, what),
  ]);
  if (found.length === 0) {
    const isRenamed = nameSource === "variable" && ownName === undefined && name !== directoryName;
    return isRenamed ? checkFormerName(session, project) : undefined;
  }

  // The cast is safe: parsed JSON holds only maps, lists and scalars.
  const last = revisions.at(-1)?.Compose as YamlTree | undefined;
  const lastSource = readSourceRecord(last);
  if (lastSource === undefined && project.renamesVolumes) {
    throw new CommandError(
      `Cannot ${what}: a volume or mount is named after COMPOSE_PROJECT_NAME, ` +
        `which is now ${name}. The stack was deployed with another value, ` +
        "so a service would start without its data\n" +
        "Replace the variable there with the name that skein service inspect shows.",
    );
  }

  const services = found.map(({ Spec }) => Spec);
  const formerFiles = findFormerFiles(lastSource, source);
  await checkLosses(
    { stack: { project, source, services, last, lastSource, formerFiles } },
    flags,
    what,
  );
}

/** Without the variable, the project had the name of its directory. */
async function checkFormerName(session: PathSession, project: LoadedStack): Promise<void> {
  const { name, directoryName: former } = project;
  if ((await fetchServicesOfStack(session, former)).length === 0) return;
  throw new CommandError(
    `Cannot ${session.what}: COMPOSE_PROJECT_NAME would start a new stack with empty volumes, ` +
      `beside the stack ${former}, which is named after this directory\n` +
      `To update that stack, run: skein deploy ${former}\n` +
      `To start a second one, run: skein deploy ${name}`,
  );
}
