/** Finds the labels, environment variables, error codes and metrics in the product's source. */
import { readFileSync } from "node:fs";
import { findFiles } from "../test/find-files.ts";
import { isTestCode } from "../tidy/zones.ts";

/** Returns all source files except tests as one text, without comment lines. */
export function readSource(): string {
  return findFiles("packages/*/src/**/*.ts", "packages/worker/preload/**")
    .filter((path) => !isTestCode(path))
    .map((path) => readFileSync(path, "utf8"))
    .join("\n")
    .replace(/^\s*(\/\/|\/\*|\*).*\n/gm, "");
}

/** Returns the first group of every match. */
function findAll(source: string, ...patterns: readonly RegExp[]): readonly string[] {
  return patterns.flatMap((pattern) => [...source.matchAll(pattern)].map(([, name = ""]) => name));
}

/** Files, host names, a systemd unit, secrets and a removed setting. */
const NOT_LABELS = [
  "skein.sock",
  "skein.tgz",
  "skein.example.com",
  "skein.service",
  "skein.internal",
  "skein.alert",
  "skein.backup-passphrase",
  "skein.backup-destination",
  "skein.acme.renewal",
];
/** Names and prefixes of the secrets of ACME. */
const ACME_SECRETS = ["skein.acme.account", "skein.acme.order", "skein.cert"];

/** Also those in messages, and the beginnings of names that are put together. */
export function findLabels(source: string): ReadonlySet<string> {
  const texts = findAll(source, /("(?:[^"\\\n]|\\.)*"|`[^`\n]*`)/g).join();
  const names = findAll(texts, /(?<![\w./+-])(skein\.(?:\$\{|[a-z][\w.-]*))/g).map((name) =>
    name.replace(/\.$/, ""),
  );
  return new Set(names.filter((name) => ![...NOT_LABELS, ...ACME_SECRETS].includes(name)));
}

/** Variables that a dependency reads, or that the code names in a form that no pattern matches. */
const OTHER_VARIABLES = ["NO_COLOR", "USER", "HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"];

export function findVariables(source: string): ReadonlySet<string> {
  const constants = new Set(findAll(source, /\bconst ([A-Z_]+)\b/g));
  const prefixed = findAll(source, /\b((?:SKEIN|DOCKER|COMPOSE|XDG)_[A-Z_]+)/g);
  const accessed = findAll(source, /\benv(?:ironment)?(?:\.|\["|\.[gs]et\(")([A-Z][A-Z_]+)\b/g);
  const names = [...prefixed.filter((name) => !constants.has(name)), ...accessed];
  return new Set([...names, ...OTHER_VARIABLES]);
}

export function findErrorCodes(source: string): ReadonlySet<string> {
  // `code: "a"`, and the unions `code: "a" | "b"` and `type CommandErrorCode = "a" | "b"`.
  const literals = findAll(
    source,
    /(?:\bcode\??:|\btype \w+ErrorCode =)(?: \/\*.*\*\/)?((?:\s*\|?\s*"[a-z-]+")+)/g,
  );
  const codes = [
    // The store's table of codes and their statuses.
    ...findAll(source, /"?([a-z-]+)"?: \{ status: [45]\d\d\b/g),
    ...findAll(literals.join(), /"([a-z-]+)"/g),
    // Functions that take an HTTP status and then a code, and those that take the code first.
    ...findAll(source, /\w\(\s*[45]\d\d,\s*"([a-z-]+)",/g),
    ...findAll(source, /(?<![.#\w])(?:rejectCommand|certificateError|joinError)\(\s*"([a-z-]+)",/g),
  ];
  return new Set(codes);
}

export function findMetrics(source: string): ReadonlySet<string> {
  return new Set(findAll(source, /"((?:skein|process)_[a-z_]+)"/g));
}
