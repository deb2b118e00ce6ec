/** Splits a Dockerfile into instructions: directives, comments, continued lines, here-documents. */
import { fail, ok, type Result } from "../result.ts";
import { DOCKERFILE_BYTES_MAX } from "./limits.ts";
import { splitShellWords } from "./words.ts";

/** Instructions of one Dockerfile: long ones have a few hundred. */
const DOCKERFILE_STEPS_MAX = 2000;

export interface HereDocument {
  /** The marker as written in the instruction: `<<-"EOF"`. */
  readonly marker: string;
  readonly name: string;
  readonly text: string;
  /** False if the name is quoted, so variables are not expanded. */
  readonly expands: boolean;
}

export interface DockerfileInstruction {
  /** The instruction's first line, counted from 1. */
  readonly line: number;
  /** In capitals. */
  readonly keyword: string;
  readonly flags: readonly (readonly [name: string, value: string])[];
  /** What follows the flags. */
  readonly rest: string;
  readonly documents: readonly HereDocument[];
  /** The instruction as written, joined into one line and without its here-documents. */
  readonly text: string;
  readonly escaper: string;
}

export function parseInstructions(text: string): Result<readonly DockerfileInstruction[], string> {
  if (text.length > DOCKERFILE_BYTES_MAX) return fail(`is over ${DOCKERFILE_BYTES_MAX} bytes long`);
  const lines = text.split(/\r?\n/);
  const escaper = findEscapeCharacter(lines);
  if (escaper !== "\\" && escaper !== "`") return fail("line 1: escape must be \\ or `");
  const found: DockerfileInstruction[] = [];
  const remaining = lines.entries();
  for (const [at, first] of remaining) {
    if (isBlank(first)) continue;
    const instruction = splitInstruction(joinLines(first, remaining, escaper), at + 1, escaper);
    const documents = readHereDocuments(instruction, remaining);
    if (!documents.ok) return fail(`line ${at + 1}: ${documents.error}`);
    if (instruction.text !== "") found.push({ ...instruction, documents: documents.value });
    if (found.length > DOCKERFILE_STEPS_MAX) {
      return fail(`has more than ${DOCKERFILE_STEPS_MAX} instructions`);
    }
  }
  return ok(found);
}

/** Breaking out of a loop does not close an array iterator, so the next loop resumes from there. */
type Lines = Iterable<readonly [number, string]>;

/** Parser directives count only at the top of the file. */
function findEscapeCharacter(lines: readonly string[]): string {
  for (const line of lines) {
    const [, name, value = ""] = /^\s*#\s*(syntax|escape|check)\s*=(.*)/i.exec(line) ?? [];
    if (name === undefined) break;
    if (name.toLowerCase() === "escape") return value.trim();
  }
  return "\\";
}

function isBlank(line: string): boolean {
  return /^\s*(#|$)/.test(line);
}

function joinLines(first: string, remaining: Lines, escaper: string): string {
  let joined = "";
  const append = (line: string): boolean => {
    const trimmed = line.trimEnd();
    const isContinued = trimmed.endsWith(escaper) && trimmed.at(-2) !== escaper;
    joined += isContinued ? trimmed.slice(0, -1) : line;
    return isContinued;
  };
  if (append(first)) {
    for (const [, line] of remaining) if (!isBlank(line) && !append(line)) break;
  }
  return joined.trim();
}

export function splitInstruction(
  text: string,
  line: number,
  escaper: string,
): DockerfileInstruction {
  const [keyword = ""] = text.split(/\s/, 1);
  let rest = text.slice(keyword.length).trimStart();
  const flags: [string, string][] = [];
  for (const word of splitShellWords(rest, escaper)) {
    if (!word.startsWith("--")) break;
    rest = rest.slice(word.length).trimStart();
    if (word === "--") break;
    const [name, value = "true"] = splitAssignment(word.slice(2));
    flags.push([name, value]);
  }
  return { line, keyword: keyword.toUpperCase(), flags, rest, documents: [], text, escaper };
}

/** "a=b=c" gives "a" and "b=c". */
export function splitAssignment(text: string): readonly [string, string | undefined] {
  const at = text.indexOf("=");
  return at < 0 ? [text, undefined] : [text.slice(0, at), text.slice(at + 1)];
}

function readHereDocuments(
  { text, rest }: DockerfileInstruction,
  lines: Lines,
): Result<HereDocument[], string> {
  const documents: HereDocument[] = [];
  if (!/^(ONBUILD\s+)?(RUN|COPY|ADD)\s/i.test(text) || parseExecForm(rest)) return ok(documents);
  const words = splitShellWords(rest, "\\");
  for (const [at, word] of words.entries()) {
    // `cat << EOF` opens a document; `$((1 << 2))` does not.
    const next = words[at + 1] ?? "";
    const isSpaced = /^\d*<<-?$/.test(word) && /^["']?[A-Za-z_][\w-]*["']?$/.test(next);
    const marker = isSpaced ? `${word} ${next}` : word;
    const [, dash, written] = /^\d*<<(-?) ?([^<]+)$/.exec(marker) ?? [];
    if (written === undefined) continue;
    const name = written.replaceAll(/["'\\]/g, "");
    const body = readUntil(name, lines, dash === "-");
    if (body === undefined) return fail(`unterminated here-document: missing "${name}"`);
    documents.push({ marker, name, text: body, expands: name === written });
  }
  return ok(documents);
}

function readUntil(end: string, lines: Lines, stripsTabs: boolean): string | undefined {
  let text = "";
  for (const [, written] of lines) {
    const line = stripsTabs ? written.replace(/^\t+/, "") : written;
    if (line === end) return text;
    text += `${line}\n`;
  }
  return undefined;
}

/** The arguments of `["a", "b"]`, or undefined for the shell form. */
export function parseExecForm(text: string): readonly string[] | undefined {
  if (!text.startsWith("[")) return undefined;
  try {
    const words: readonly unknown[] = JSON.parse(text);
    return words.every((word) => typeof word === "string") ? words : undefined;
  } catch {
    return undefined;
  }
}

export function getFlagValues({ flags }: DockerfileInstruction, name: string): readonly string[] {
  return flags.filter(([known]) => known === name).map(([, value]) => value);
}

/** The arguments followed by their here-documents, as a shell would read them. */
export function withHereDocuments({ rest, documents }: DockerfileInstruction): string {
  return [rest, ...documents.map(({ text, name }) => text + name)].join("\n");
}
