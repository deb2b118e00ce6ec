/** `skein stack deploy`: builds the images, sends the stack, and waits for the result. */
import type { DeployedStack } from "@skein/common/api/skein-responses";
import { formatImageTag, parseImageReference } from "@skein/common/image/reference";
import { SOURCE_RECORD_KEY, type SourceRecord } from "@skein/compose/source-record";
import { mapAt } from "@skein/compose/tree";
import type { ApiCallError, ApiClient } from "../../api/client.ts";
import { textAt } from "../../api/json-path.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { describeTiedBinds } from "../../stack/bind-data.ts";
import { groupEqualBuilds, readStackBuilds, withBuiltImages } from "../../stack/builds.ts";
import { formatIgnoredKeys } from "../../stack/ignored-keys.ts";
import type { LoadedStack } from "../../stack/load.ts";
import type { ResolvedStack } from "../../stack/resolve.ts";
import { describeSource } from "../../stack/source.ts";
import { buildImage } from "../image/build-image.ts";
import { type AcceptFlags, checkLosses } from "../shared/accept-losses.ts";
import { noteAccepted, noteCluster, noteName } from "../shared/record-attempt.ts";
import { callRoute, connectApi, retryOnConflict, toCommandError } from "../shared/requests.ts";
import { printNotice } from "../shared/target.ts";
import {
  checkAgainstStack,
  checkOverrideFile,
  checkStackName,
  printSources,
} from "./check-project.ts";
import { type FileFlags, load } from "./load-files.ts";
import { type ReportFlags, reportAndWait } from "./report.ts";
import {
  checkAbsoluteBinds,
  checkMissingFiles,
  deployWithPaths,
  describeUploads,
  type PreparedPaths,
  prepareProjectPaths,
  tieAbsoluteBinds,
} from "./send-paths.ts";
import { type ResolveImageMode, resolveStackImages } from "./stack-images.ts";

export type DeployFlags = FileFlags &
  AcceptFlags &
  ReportFlags & {
    readonly allowMissingFiles?: boolean;
    readonly build?: boolean;
    readonly note?: string;
    readonly replaceLabels?: boolean;
    readonly resolveImage?: ResolveImageMode;
  };

export async function deploy(given: string | undefined, flags: DeployFlags): Promise<void> {
  const stack = load(flags, `deploy stack ${given ?? ""}`.trim(), given);
  const { name } = stack;
  const what = `deploy stack ${name}`;
  noteName(name);
  checkStackName(stack, what);
  const api = await connectApi(flags, what);
  await noteCluster(api);
  checkOverrideFile(stack, flags, what);
  printSources(stack, flags);
  const { Now: started } = await callRoute(api, "GET /skein/v1/clock", what);
  const session = { api, flags, what, started };

  // A build moves the tags of the stack's images, so this comes first.
  const source = describeSource(stack);
  await checkAgainstStack(session, stack, source);
  await checkAbsoluteBinds(session, stack, flags.detach === true);
  let paths = await prepareProjectPaths(session, stack);
  if (!flags.allowMissingFiles) checkMissingFiles(session, stack, paths, flags.build !== false);
  const images = await buildStackImages(api, paths?.stack ?? stack, flags);

  // Another revision may have come during the build, and changed what the paths are.
  const response = await retryOnConflict(async (count) => {
    if (count > 1) paths = await prepareProjectPaths(session, stack);
    return sendStack(session, { stack, source, paths, images });
  });
  await reportAndWait(api, name, response, {
    ...flags,
    paths: paths?.plan.paths,
    file: stack.fileNames,
  });
}

interface Session {
  readonly api: ApiClient;
  readonly flags: DeployFlags;
  readonly what: string;
  /** The cluster's clock when the command started. */
  readonly started: string;
}

interface BuiltStack {
  readonly stack: LoadedStack;
  readonly source: SourceRecord;
  readonly paths: PreparedPaths | undefined;
  readonly images: ReadonlyMap<string, string>;
}

async function sendStack(
  session: Session,
  { stack, source, paths, images }: BuiltStack,
): Promise<DeployedStack> {
  const { api, flags, what, started } = session;
  const { name } = stack;
  const built = withBuiltImages(paths?.stack ?? stack, images);
  const mode = flags.resolveImage ?? "always";
  const { tree: labelled, tied } = await tieAbsoluteBinds(session, stack, built.tree);
  const { tree, headers } = await resolveStackImages(api, { name, tree: labelled }, mode, what);
  const body = {
    Compose: { ...Object(tree), [SOURCE_RECORD_KEY]: source },
    Configs: encodeContents(built, "configs"),
    Secrets: encodeContents(built, "secrets"),
    ...(flags.note === undefined ? {} : { Note: flags.note }),
    ...(paths && { Paths: describeUploads(paths) }),
  };

  const send = async (isDry: boolean): Promise<DeployedStack> => {
    const query = {
      ...(flags.replaceLabels && { "replace-labels": "1" }),
      ...(isDry && { "dry-run": "1" }),
      // This command knows of project paths, so a file without them may replace one with them.
      paths: "1",
      started,
    };
    const options = { id: name, query, headers, body };
    const result = await tryCallRoute(api, "POST /skein/v1/stacks/{id}", options);
    if (!result.ok) throw toCommandError(withLineNumbers(result.error, stack), what);
    return result.value;
  };
  const checked = await send(true);
  await checkLosses({ risks: checked.Risks }, flags, what);

  const isPlan = flags.plan === true;
  let response = checked;
  if (paths) response = await deployWithPaths(session, paths, { send, checked, isPlan });
  else if (!isPlan) response = await send(false);
  if (!isPlan) {
    const isChange = await hasChanged(session, name, [checked, response]);
    noteAccepted(name, isChange ? "changed" : "unchanged");
  }

  for (const binds of tied) printNotice(describeTiedBinds(binds));
  const ignored = response.Ignored.map((row) => ({ path: row.Path, reason: row.Reason }));
  for (const line of formatIgnoredKeys(ignored, Object.keys(mapAt(tree, "services"))))
    printNotice(line);
  return response;
}

/**
 * The dry run counts too, because a request that was sent again finds its own change in place. A
 * command that joins a running deployment stands for that deployment.
 */
async function hasChanged(
  { api }: Session,
  id: string,
  responses: readonly DeployedStack[],
): Promise<boolean> {
  if (responses.some((response) => response["Changed"] !== false)) return true;
  const stack = await tryCallRoute(api, "GET /skein/v1/stacks/{id}", { id });
  return stack.ok && stack.value.Revisions.at(-1)?.Outcome === "deploying";
}

/** Adds file and line to the cluster's error, which names only a service and a key. */
function withLineNumbers(error: ApiCallError, { formatFinding }: LoadedStack): ApiCallError {
  const message = error.message.replaceAll(
    /^ {2}(services\.\S+): (.*)$/gm,
    (_, path: string, reason: string) => `  ${formatFinding({ path, reason })}`,
  );
  return { ...error, message };
}

function encodeContents(stack: ResolvedStack, kind: "configs" | "secrets"): Record<string, string> {
  const own = stack.contents.filter((content) => content.kind === kind);
  return Object.fromEntries(
    own.map((content) => [content.key, Buffer.from(content.data).toString("base64")]),
  );
}

/** Returns each built service's image. Nothing is deployed unless every build succeeds. */
async function buildStackImages(
  api: ApiClient,
  stack: LoadedStack,
  flags: { readonly build?: boolean; readonly plan?: boolean },
): Promise<ReadonlyMap<string, string>> {
  const { builds, findings } = readStackBuilds(stack, stack.name);
  for (const line of formatIgnoredKeys(findings.ignored, [...builds.keys()])) printNotice(line);
  const images = new Map<string, string>();
  for (const { build, services } of groupEqualBuilds(builds)) {
    const [name = ""] = build.tags;
    const use = (image: string): void => {
      for (const service of services) images.set(service, image);
    };
    use(name);
    if (flags.build === false) continue;

    // `--plan` rebuilds no existing image. It builds a missing one, or the cluster would pull it.
    const existing = flags.plan === true ? await findPinnedImage(api, name) : undefined;
    if (existing !== undefined)
      printNotice(`${name} would be built first, which may update ${services.join(", ")}`);
    use(existing ?? (await buildImage(api, build, {})).Pinned);
  }
  return images;
}

/** The name that a build of the same image returns. With another, a plan would show a change. */
async function findPinnedImage(api: ApiClient, name: string): Promise<string | undefined> {
  const found = await api.call({ method: "GET", path: `/images/${name}/json` });
  if (!found.ok) return undefined;

  const reference = parseImageReference(name);
  const digest = textAt(found.value, "Descriptor", "digest");
  return reference && digest !== "" ? `${formatImageTag(reference)}@${digest}` : name;
}
