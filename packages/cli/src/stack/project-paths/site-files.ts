/** Chooses the files that a static site leaves out, because every visitor could read them. */
import { createPrivateKey } from "node:crypto";
import fs from "node:fs";
import { posix } from "node:path";
import { encodeFileName } from "@skein/common/system/fs/file-names";
import type { PathEntry } from "./entries.ts";

/** The first line of bin/static-server.cjs, in every release. */
const STATIC_SERVER_START = "// Skein's server for a static site.";

const ENV_NAME = /^\.env|\.env(?:~|\.(?:bak|backup|old|orig|save|local))?$/i;
const CREDENTIAL_NAMES: ReadonlySet<string> = new Set(
  (
    ".aws .azure .boto .docker .dockercfg .git-credentials .gnupg .htdigest .htpasswd .kube " +
    ".my.cnf .netrc _netrc .npmrc .pgpass .pypirc .s3cfg .secrets .ssh .vault-token .yarnrc.yml"
  ).split(" "),
);
/** Formats that exist to hold keys, and that are not recognized by their contents. */
const KEY_STORE_NAME = /\.(?:p12|pfx|jks|keystore|kdbx|keytab)$/i;

/** The first line of a PEM or PGP key, and what follows it up to the last line. */
const ARMORED_KEY =
  /-----BEGIN [A-Z0-9 ]{0,40}PRIVATE KEY(?: BLOCK)?-----((?:(?!-----)[^]){0,1000})(-----END)?/g;
const OTHER_KEYS = [
  /AGE-SECRET-KEY-1[A-Z0-9]{50}/,
  /Private-Lines: \d+\s+[A-Za-z0-9+/]{40}/,
  /PrivateKey ?= ?[A-Za-z0-9+/]{43}=/,
  // A JSON Web Key.
  /"kty"[^{}]{0,1000}"d": ?"[\w-]{43}|"d": ?"[\w-]{43,700}"[^{}]{0,4000}"kty"/,
];
/** Characters of the shortest key, one for Ed25519, and of more than an example would show. */
const KEY_LENGTH_MIN = 64;
const EXAMPLE_LENGTH_MAX = 300;
/** A file is searched in pieces, which overlap by more than any pattern matches. */
const PIECE_BYTES = 1024 * 1024;
const OVERLAP_BYTES = 8 * 1024;

export function isStaticServer(command: readonly string[]): boolean {
  return command.some((word) => word.startsWith(STATIC_SERVER_START));
}

/** Returns the reason for each path that is left out. A directory stands for its files. */
export function findPrivateFiles(
  root: string,
  entries: readonly PathEntry[],
): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  const piece = Buffer.allocUnsafe(PIECE_BYTES);
  for (const { path, kind, detail } of entries) {
    if (path === "" || isPrivateFile(found, path)) continue;
    const isKey = (): boolean => kind === "file" && hasPrivateKey(posix.join(root, path), piece);
    const reason = judgeName(posix.basename(path)) ?? (isKey() ? "a private key" : undefined);
    if (reason === undefined) continue;
    found.set(path, reason);
    // As with `.env -> production`.
    const target = kind === "link" && posix.join(posix.dirname(path), detail);
    if (target && entries.some((entry) => entry.path === target)) found.set(target, reason);
  }
  return found;
}

export function isPrivateFile(found: ReadonlyMap<string, string>, path: string): boolean {
  return found.has(path) || (path.includes("/") && isPrivateFile(found, posix.dirname(path)));
}

function judgeName(name: string): string | undefined {
  if (ENV_NAME.test(name)) return "an env file";
  if (CREDENTIAL_NAMES.has(name.toLowerCase())) return "credentials";
  return KEY_STORE_NAME.test(name) ? "a key store" : undefined;
}

function hasPrivateKey(path: string, piece: Buffer): boolean {
  const descriptor = fs.openSync(encodeFileName(path), "r");
  try {
    for (let at = 0; ; at += PIECE_BYTES - OVERLAP_BYTES) {
      const data = piece.subarray(0, fs.readSync(descriptor, piece, 0, PIECE_BYTES, at));
      const text = data.toString("latin1");
      if (at === 0 && (isDerKey(data) || isBareKey(path, text))) return true;
      if (hasArmoredKey(text) || OTHER_KEYS.some((pattern) => pattern.test(text))) return true;
      if (data.length < PIECE_BYTES) return false;
    }
  } finally {
    fs.closeSync(descriptor);
  }
}

/** Libraries and manuals have a key's first line too, but no key after it, or a shortened one. */
function hasArmoredKey(text: string): boolean {
  return [...text.matchAll(ARMORED_KEY)].some(([, body = "", end]) => {
    const lines = body.replaceAll("\\/", "/").match(/[A-Za-z0-9+/]{60,}/g) ?? [];
    const { length } = lines.join("");
    const isWhole = end !== undefined && !/\.\.\.|\xe2\x80\xa6|&hellip;/.test(body);
    return length > EXAMPLE_LENGTH_MAX || (isWhole && length >= KEY_LENGTH_MIN);
  });
}

/** Such as the `master.key` of Rails. Public keys and presentations have that extension too. */
function isBareKey(path: string, text: string): boolean {
  return path.endsWith(".key") && /^[\w+/=-]{32,}\s*$/.test(text);
}

function isDerKey(key: Buffer): boolean {
  const DER_SEQUENCE = 0x30;
  if (key[0] !== DER_SEQUENCE || key.length > OVERLAP_BYTES) return false;
  return (["pkcs8", "pkcs1", "sec1"] as const).some((type) => {
    try {
      return createPrivateKey({ key, format: "der", type }).type === "private";
    } catch (error) {
      return Object(error).code === "ERR_MISSING_PASSPHRASE";
    }
  });
}
