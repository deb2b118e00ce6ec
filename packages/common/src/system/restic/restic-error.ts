/** Turns restic's output into one reason. Before 0.17, nearly every failure has exit code 1. */
import * as v from "valibot";
import type { RepositoryAccess } from "../../model/volume-job.ts";
import { decodeJson } from "../../schema.ts";

type ResticErrorKind =
  | "not-installed"
  | "no-repository"
  | "wrong-password"
  | "locked"
  | "damaged"
  | "full"
  | "no-local-room"
  | "failed";

/** The message never contains a credential. */
export class ResticError extends Error {
  readonly kind: ResticErrorKind;

  /** The IDs of packs whose contents are wrong. */
  readonly packs: readonly string[];

  constructor(kind: ResticErrorKind, message: string, packs: readonly string[] = []) {
    super(message);
    this.kind = kind;
    this.packs = packs;
  }
}

export function isResticError(error: unknown, ...kinds: ResticErrorKind[]): error is ResticError {
  return error instanceof ResticError && kinds.includes(error.kind);
}

/** For `catch`: turns these kinds of error into undefined. */
export function ignoreResticError(...kinds: ResticErrorKind[]): (error: unknown) => undefined {
  return (error) => {
    if (!isResticError(error, ...kinds)) throw error;
  };
}

/** Leaves room for a prefix and a remedy in a stored text. */
const REASON_LENGTH_MAX = 500;
/** Shorter values could match ordinary words. */
const CREDENTIAL_LENGTH_MIN = 6;
const INCOMPLETE_EXIT_CODE = 3;
const NO_REPOSITORY =
  /unable to open config file: .*(no such file or directory|(key|bucket|file) does not exist)/;

export const MISSING_PACK = /pack \w+: (does not exist|unexpected file size)/;
const CORRUPT_PACK = /(?<=Pack ID does not match, want )\w{64}|\w{64}(?= contains \d+ errors)/g;
const DAMAGE = new RegExp(
  "not found in (index|repository)|blob \\S+ not found|" +
    "invalid data ret|ciphertext verif|could be damaged",
);
/** restic also calls a pack missing or damaged if it could not list or download it. */
const UNREACHABLE =
  /^List\(|failed to download|download error|dial tcp|connection (reset|lost)|i\/o timeout/m;
/** SFTP has no code for a full disk, and S3 servers differ. */
const FULL = /no space left|quota.*exceeded|SSH_FX_FAILURE|minimum free/i;
const LOCAL_FULL = /no space left|disk quota exceeded/;
/** The path is that of a session's own directory, with restic's cache and temporary packs. */
const SCRATCH_FULL = new RegExp(`skein-restic-.*(${LOCAL_FULL.source})`);

export const BEYOND_REPAIR =
  "Backups repair most damage. If it stays, move the repository away and run: skein backup --to …";

const jsonErrorSchema = v.object({
  message: v.optional(v.string()),
  item: v.optional(v.string()),
  error: v.optional(v.object({ message: v.optional(v.string()) })),
});

export function explainResticFailure(
  failure: {
    readonly code: number | null;
    /** Why restic did not end by itself. */
    readonly ended: string | undefined;
    readonly command?: string | undefined;
    readonly errors: readonly string[];
  },
  { url, password, environment }: RepositoryAccess,
): ResticError {
  let text = failure.errors.map(readErrorLine).join("\n");
  if (/wrong password or no key found/.test(text)) {
    // The command line of 0.17.0 looks for these words in a manager's error.
    return new ResticError("wrong-password", `the passphrase does not open ${url}`);
  }
  if (/unknown flag: --repository-version|unsupported repository version/.test(text)) {
    const remedy = "Install restic 0.14 or later, from https://restic.net or conda-forge.";
    return new ResticError("not-installed", `restic is too old\n${remedy}`);
  }
  if (/Host key verification failed|HOST IDENTIFICATION HAS CHANGED|host key is known/.test(text)) {
    const remedy = "Find out why it differs. If the server is the right one, give its new key.";
    return new ResticError("failed", `the server's key is not in the credentials\n${remedy}`);
  }
  if (NO_REPOSITORY.test(text)) {
    return new ResticError("no-repository", `there is no repository at ${url}`);
  }
  const lock = /repository is already locked[^(\n]*/.exec(text)?.[0].trim();
  if (lock !== undefined) return new ResticError("locked", `the ${lock}`);
  const secrets = Object.entries(environment).filter(([name]) => !name.endsWith("REGION"));
  for (const secret of [password, ...secrets.map(([, value]) => value)])
    if (secret.length >= CREDENTIAL_LENGTH_MIN) text = text.replaceAll(secret, "***");
  const lines = text
    .replace(/Is there a repository at the following location\?\n.*|\p{Cc}\[2K/gu, "")
    .split("\n")
    .map((line) => line.replace(/^(Fatal: )+|^.*retrying after \S+ /, "").trim());
  const reasons = [...new Set(lines)].filter((line) => line !== "");
  // The first lines have the cause, and the last one has restic's conclusion.
  const shown = reasons.length > 3 ? [...reasons.slice(0, 2), ...reasons.slice(-1)] : reasons;
  const isIncomplete = failure.code === INCOMPLETE_EXIT_CODE;
  const head =
    failure.ended ?? (isIncomplete ? "restic could not read every file" : "restic failed");
  const reason = shown.join("; ").slice(0, REASON_LENGTH_MAX);
  const message = reason === "" ? head : `${head}: ${reason}`;
  return classifyFailure(text, message, failure.command);
}

function classifyFailure(text: string, message: string, command: string | undefined): ResticError {
  // A restore writes nothing to the destination.
  if ((command === "restore" ? LOCAL_FULL : SCRATCH_FULL).test(text)) {
    return new ResticError("no-local-room", `${message}\nFree some space on the node's disk.`);
  }

  const packs = text.match(CORRUPT_PACK) ?? [];
  const isDamaged = packs.length > 0 || MISSING_PACK.test(text) || DAMAGE.test(text);
  if (isDamaged && !UNREACHABLE.test(text))
    return new ResticError("damaged", `${message}\n${BEYOND_REPAIR}`, packs);

  if (!FULL.test(text)) return new ResticError("failed", message);
  const remedy = "Free some space on that disk, or keep less with the label skein.snapshot.keep.";
  return new ResticError("full", `${message}\n${remedy}`);
}

function readErrorLine(line: string): string {
  const json = decodeJson(jsonErrorSchema, line);
  return json === undefined ? line : (json.message ?? json.error?.message ?? json.item ?? line);
}
