/**
 * Removes confidential strings from JSON as it streams. The structure stays, so clients still
 * decode it. Works on bytes, which keeps large numbers exact and needs no buffer for a long list.
 */

/** `value` keeps "NAME=" of "NAME=value". `arguments` keeps the first word of a command. */
type Redaction = "none" | "value" | "arguments" | "all";

/**
 * Members whose strings are removed, at any depth. "A.B" is a member B within the member A, and
 * wins over "B".
 */
export const REDACTED_MEMBERS: ReadonlyMap<string, Redaction> = new Map([
  ["Env", "value"],
  // Variables are filled into commands, as in `--requirepass ${PASSWORD}`.
  ["Command", "arguments"],
  ["command", "arguments"],
  ["Entrypoint", "arguments"],
  ["Path", "arguments"],
  ["Args", "all"],
  ["Cmd", "all"],
  // A command that Skein suggests for a volume.
  ["recovery.command", "none"],
  // A health check and its output. Only a task's status is masked, not what a container shows.
  ["Test", "all"],
  ["Output", "all"],
  ["State.Error", "all"],
  // The content of a config.
  ["Data", "all"],
  ["JoinTokens", "all"],
  // Options of volumes and log drivers may hold passwords.
  ["Options", "all"],
  ["DriverOpts", "all"],
  ["LogConfig", "all"],
  // The old and new value of a changed field, in a service's history.
  ["before", "all"],
  ["after", "all"],
  // The digest of a spec would confirm a guess at a variable's value.
  ["specDigests", "all"],
]);

const KEY_LENGTH_MAX = 16;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const EQUALS = 0x3d;
const SPACE = 0x20;

interface Level {
  readonly isObject: boolean;
  readonly inherited: Redaction;
  /** The name of the member that holds it. */
  readonly parent: string;
  /** The name of the current member. In a list it is `parent`. */
  member: string;
  /** What applies to the current member or element. */
  redaction: Redaction;
}

/** Takes any number of JSON values, split at any byte. */
export class JsonRedactor {
  readonly #levels: Level[] = [];
  #expectsKey = false;
  #string: "key" | Redaction | undefined;
  #isEscaped = false;
  #key = "";

  push(chunk: Uint8Array): Uint8Array {
    const output = new Uint8Array(chunk.length);
    let length = 0;
    for (const byte of chunk) {
      if (this.#string === undefined) this.#readStructure(String.fromCharCode(byte));
      else if (!this.#readString(byte)) continue;
      output[length] = byte;
      length += 1;
    }
    return output.subarray(0, length);
  }

  #readStructure(character: string): void {
    const level = this.#levels.at(-1);
    const redaction = level?.redaction ?? "none";
    if (character === '"') {
      this.#string = this.#expectsKey ? "key" : redaction;
      this.#key = "";
      // Only the first string of a list names the program.
      if (this.#string === "arguments" && level?.isObject === false) level.redaction = "all";
    } else if (character === "{" || character === "[") {
      this.#expectsKey = character === "{";
      const parent = level?.member ?? "";
      const isObject = this.#expectsKey;
      this.#levels.push({ isObject, inherited: redaction, redaction, parent, member: parent });
    } else if (character === "}" || character === "]") {
      this.#levels.pop();
      this.#expectsKey = false;
    } else if (character === ",") this.#expectsKey = level?.isObject === true;
  }

  /** Returns whether the byte is kept. */
  #readString(byte: number): boolean {
    const kind = this.#string;
    const isEnd = byte === QUOTE && !this.#isEscaped;
    this.#isEscaped = byte === BACKSLASH && !this.#isEscaped;
    const endsProgram = byte === SPACE || byte === EQUALS || byte === BACKSLASH;
    if (kind === "arguments" && endsProgram) {
      this.#string = "all";
      return false;
    }
    if (isEnd) this.#endString();
    else if (kind === "value" && byte === EQUALS) this.#string = "all";
    else if (kind === "key" && this.#key.length < KEY_LENGTH_MAX) {
      this.#key += String.fromCharCode(byte);
    }
    return isEnd || kind !== "all";
  }

  #endString(): void {
    const level = this.#levels.at(-1);
    if (this.#string === "key" && level !== undefined) {
      level.member = this.#key;
      const own =
        REDACTED_MEMBERS.get(`${level.parent}.${this.#key}`) ?? REDACTED_MEMBERS.get(this.#key);
      level.redaction = level.inherited === "all" ? "all" : (own ?? level.inherited);
    }
    this.#string = undefined;
    this.#expectsKey = false;
  }
}
