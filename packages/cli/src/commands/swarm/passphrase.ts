/**
 * Reads a backup's passphrase from a file, the environment or the terminal. It is never an
 * argument, because every user of the machine can read those.
 */
import type { ReadStream } from "node:tty";
import { fail, ok, type Result } from "@skein/common/result";
import { decodeTextFile, readBoundedFile } from "../../read-text.ts";
import { orFail } from "../shared/target.ts";

/** The largest passphrase file. A passphrase is one line of text. */
const PASSPHRASE_BYTES_MAX = 4096;
const VARIABLE = "SKEIN_BACKUP_PASSPHRASE";

export interface PassphraseOptions {
  /** Value of the option `--passphrase-file`. */
  readonly file: string | undefined;
  /** Completes "Cannot …". */
  readonly what: string;
}

export interface GivenPassphrase {
  /** What the user sees. Only this may protect new data. */
  readonly visible: Result<string, string>;
  /**
   * What may open existing data, `visible` first. Up to 0.16.0, a file was read as UTF-8 whatever
   * its encoding, and its byte order mark was kept.
   */
  readonly candidates: readonly string[];
}

/** For a new backup. */
export async function readNewPassphrase(options: PassphraseOptions): Promise<string> {
  const { visible } = await readPassphrase(options, { isNew: true });
  return orFail(visible, options.what);
}

/** The passphrases to try on an existing backup. There is at least one. */
export async function readPassphraseCandidates(
  options: PassphraseOptions,
): Promise<readonly string[]> {
  const { visible, candidates } = await readPassphrase(options, { isNew: false });
  return candidates.length > 0 ? candidates : [orFail(visible, options.what)];
}

/** A new passphrase must be typed twice. */
export async function readPassphrase(
  { file, what }: PassphraseOptions,
  { isNew }: { readonly isNew: boolean },
): Promise<GivenPassphrase> {
  if (file !== undefined) {
    return parsePassphraseFile(file, orFail(readBoundedFile(file, PASSPHRASE_BYTES_MAX), what));
  }

  const given = process.env[VARIABLE];
  const visible = given === undefined ? await prompt(isNew) : requireNonEmpty(given, VARIABLE);
  return { visible, candidates: visible.ok ? [visible.value] : [] };
}

/** True if `readPassphrase` would not have to prompt. */
export function hasPassphraseSource(file: string | undefined): boolean {
  return (file ?? process.env[VARIABLE]) !== undefined;
}

function parsePassphraseFile(file: string, bytes: Buffer): GivenPassphrase {
  const text = decodeTextFile(file, bytes);
  const keep = "Keep a copy of the file as it is, to open the backups that were made with it.";
  const visible = text.ok
    ? requireNonEmpty(getFirstLine(text.value), file)
    : fail(`${text.error}\n${keep}`);

  const lines = new Set([visible.ok ? visible.value : "", getFirstLine(bytes.toString("utf8"))]);
  return { visible, candidates: [...lines].filter((line) => line !== "") };
}

function getFirstLine(text: string): string {
  return text.split(/\r?\n/, 1)[0] ?? "";
}

async function prompt(isNew: boolean): Promise<Result<string, string>> {
  if (!process.stdin.isTTY) {
    return fail(`a passphrase is required\nUse --passphrase-file FILE, or set ${VARIABLE}.`);
  }
  const typed = requireNonEmpty(await promptHidden("Passphrase: "), "the passphrase");
  if (!typed.ok || !isNew) return typed;
  const repeated = await promptHidden("Repeat the passphrase: ");
  return repeated === typed.value ? typed : fail("the passphrases do not match");
}

function requireNonEmpty(text: string, source: string): Result<string, string> {
  return text === "" ? fail(`${source} is empty`) : ok(text);
}

/** Reads a line from the terminal without echoing it. */
export function promptHidden(prompt: string): Promise<string> {
  const { stdin, stderr } = process;
  // Echo goes off first, or what is typed right after the prompt would show.
  stdin.setRawMode(true);
  stderr.write(prompt);
  return new Promise((resolve) => {
    let typed = "";
    const end = (line: string): void => {
      stdin.off("data", take);
      restore(stdin);
      stderr.write("\n");
      resolve(line);
    };
    const take = (chunk: string): void => {
      for (const key of chunk) {
        if (key === "\r" || key === "\n" || key === "\u0004") return end(typed);
        if (key === "\u0003") {
          restore(stdin);
          stderr.write("\n");
          process.exit(130);
        }
        typed = key === "\u007f" || key === "\b" ? typed.slice(0, -1) : typed + key;
      }
    };
    stdin.setEncoding("utf8").on("data", take).resume();
  });
}

function restore(terminal: ReadStream): void {
  terminal.setRawMode(false);
  terminal.pause();
}
