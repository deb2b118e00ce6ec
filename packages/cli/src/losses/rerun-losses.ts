/** The cases of `findLosses` for `skein run`, which builds the whole spec from its flags again. */
import type { EngineMount } from "@skein/common/api/container-shape";
import type { ApiLabels, ApiServiceSpec } from "@skein/common/api/objects";
import { shellQuote } from "../output/text.ts";
import { type ChangePlan, type Loss, readEnvironment } from "./plan.ts";

type Rerun = NonNullable<ChangePlan["rerun"]>;

/** A shell passes a missing variable as empty. A flag that is left out removes one on purpose. */
export function findEmptiedVariables({ before, after }: Rerun): readonly Loss[] {
  const old = readEnvironment(before);
  return [...readEnvironment(after)]
    .filter(([name, value]) => value === "" && old.get(name))
    .map(([name]) => ({
      name: "empty-variable",
      effect: `variable ${name} of ${before.Name} has a value, and would become empty`,
      remedy: "Give it its value. To drop it, leave it out of -e and --env-file.",
    }));
}

export function findMissingFlags({ before, after }: Rerun): readonly Loss[] {
  const kept = listAttachments(after);
  const isKept = (old: Attachment): boolean =>
    kept.some(
      ({ kind, source, target }) =>
        kind === old.kind && (source === old.source || target === old.target),
    );

  return listAttachments(before)
    .filter((old) => !isKept(old))
    .map(({ effect, flag, removal }) => ({
      name: "missing-flag",
      effect: `${before.Name} would lose ${effect}`,
      remedy: `Repeat ${flag}, or first remove it: skein service update ${removal} ${before.Name}`,
    }));
}

/** A flag with the same source or the same target takes its place. */
interface Attachment {
  readonly kind: "password" | "allow list" | "secret" | "volume";
  readonly source: string;
  readonly target: string;
  readonly effect: string;
  readonly flag: string;
  /** The flag of `service update` that removes it. */
  readonly removal: string;
}

interface SecretReference {
  readonly SecretName?: string;
  readonly File?: { readonly Name?: string };
}

const PASSWORD_LABEL = "skein.http.basic-auth";
const ALLOW_LABEL = "skein.lb.allow";

function listAttachments({ Labels = {}, TaskTemplate }: ApiServiceSpec): readonly Attachment[] {
  const { Secrets = [], Mounts = [] } = TaskTemplate?.ContainerSpec ?? {};
  return [
    ...listPasswords(Labels),
    ...listAllowLists(Labels),
    ...Secrets.map(describeSecret),
    ...Mounts.flatMap(listVolumes),
  ];
}

function listPasswords(labels: ApiLabels): readonly Attachment[] {
  const source = labels[PASSWORD_LABEL];
  if (!source) return [];
  const set = [PASSWORD_LABEL, `${PASSWORD_LABEL}.paths`].filter((label) => labels[label]);
  return [
    {
      kind: "password",
      source,
      target: "",
      effect: "its password, so anyone could reach it",
      flag: set.map((label) => `--label ${shellQuote(`${label}=${labels[label]}`)}`).join(" "),
      removal: set.map((label) => `--label-rm ${label}`).join(" "),
    },
  ];
}

function listAllowLists(labels: ApiLabels): readonly Attachment[] {
  const source = labels[ALLOW_LABEL];
  if (!source) return [];
  return [
    {
      kind: "allow list",
      source,
      target: "",
      effect: "its allow list, so any address could reach it",
      flag: `--label ${shellQuote(`${ALLOW_LABEL}=${source}`)}`,
      removal: `--label-rm ${ALLOW_LABEL}`,
    },
  ];
}

function describeSecret({ SecretName: source = "", File }: SecretReference): Attachment {
  const target = File?.Name ?? source;
  const value = target === source ? source : `source=${source},target=${target}`;
  return {
    kind: "secret",
    source,
    target,
    effect: `secret ${source}`,
    flag: `--secret ${shellQuote(value)}`,
    removal: `--secret-rm ${source}`,
  };
}

/** A tmpfs and an anonymous volume have no source, and no files that would stay. */
function listVolumes({
  Source: source,
  Target: target = "",
  ReadOnly,
}: EngineMount): readonly Attachment[] {
  if (!source) return [];
  return [
    {
      kind: "volume",
      source,
      target,
      effect: `the files of ${source} at ${target}`,
      flag: `-v ${shellQuote(`${source}:${target}${ReadOnly ? ":ro" : ""}`)}`,
      removal: `--mount-rm ${shellQuote(target)}`,
    },
  ];
}
