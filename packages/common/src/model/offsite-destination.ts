/** Parses a destination and its credentials file. No error repeats a credential. */
import { fail, ok, type Result } from "../result.ts";
import type { Destination } from "./offsite.ts";

type Environment = Readonly<Record<string, string>>;

/** Longest destination. It must fit into messages beside restic's reason. */
const URL_LENGTH_MAX = 400;
/** Largest credentials file: a private key and a few hundred known hosts. */
export const CREDENTIALS_BYTES_MAX = 64 * 1024;

const S3_KEYS = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
/** Other variables could make restic run a program or read a node's files. */
export const S3_VARIABLES = [...S3_KEYS, "AWS_SESSION_TOKEN", "AWS_DEFAULT_REGION", "AWS_REGION"];
/** These two become private files for ssh. */
export const SSH_KEY_VARIABLE = "SSH_PRIVATE_KEY";
export const SSH_HOSTS_VARIABLE = "SSH_KNOWN_HOSTS";

const USER = String.raw`(?<user>\w[\w.-]*)@`;
const HOST = String.raw`(?<host>[a-z\d][\w.-]*)`;
const SFTP_FORMS = [
  `^sftp://${USER}(?:${HOST}|\\[(?<ipv6>[a-f\\d:]+)\\])(?::(?<port>\\d{1,5}))?/[^%?#]+$`,
  `^sftp:${USER}${HOST}:.+$`,
].map((form) => new RegExp(form, "i"));
const S3_FORM =
  /^s3:(https?:\/\/)?([a-z\d][\w.-]*|\[[a-f\d:]+\])(:\d{1,5})?\/[\w.-]{3,}(\/[^%?#]+)?$/i;

/** Whether the text is meant as a destination that is reached over the network. */
export function isRemoteDestination(text: string): boolean {
  return /^(s3|sftp):/.test(text);
}

/** None of the parts can be taken for an option of ssh, or needs quotes in a shell. */
export function parseSftpAddress(
  url: string,
): { readonly user: string; readonly host: string; readonly port: string } | undefined {
  const parts = SFTP_FORMS.map((form) => form.exec(url)?.groups).find(Boolean);
  if (parts === undefined) return undefined;
  const { user = "", ipv6 = "", host = ipv6, port = "22" } = parts;
  return { user, host, port };
}

/** The remedy for a node that does not find the repositories that another node has created. */
export function explainMissingRepository(url: string): string {
  const lost = "If it was deleted, its history is lost. To begin again, run: skein backup --to …";
  return isRemoteDestination(url)
    ? `there is no repository at ${url}\n${lost}`
    : `${url} is not on this node\n` +
        `A directory must be the same on all nodes. Mount it there, or use S3 or SFTP.\n${lost}`;
}

/** Returns the destination without a trailing slash. */
export function parseDestinationUrl(text: string): Result<string, string> {
  if (text.length > URL_LENGTH_MAX || /\p{Cc}/u.test(text)) {
    return fail(`the destination must be one line of at most ${URL_LENGTH_MAX} characters`);
  }
  const url = text.replace(/\/+$/, "");
  if (url.startsWith("/")) return ok(url);
  if (/^s3:.*(@|\?)|^sftp:(\/\/)?[^@:]*:.*@/.test(url)) {
    return fail("the destination contains a password\nPut credentials in --credentials-file.");
  }
  if (url.startsWith("s3:")) {
    // In s3://NAME/PATH, other tools take NAME for the bucket, and restic for the server.
    return S3_FORM.test(url)
      ? ok(url)
      : fail("an S3 destination names a server and a bucket\nUse s3:https://SERVER/BUCKET[/PATH].");
  }
  if (!url.startsWith("sftp:")) {
    return fail("the destination must be s3:URL, sftp:USER@HOST:/PATH or an absolute directory");
  }
  return parseSftpAddress(url) === undefined
    ? fail(
        "the SFTP destination is invalid\nUse sftp:USER@HOST:/PATH or sftp://USER@HOST:PORT//PATH.",
      )
    : ok(url);
}

/**
 * `credentials` is the text of the file. What is not given is taken from `stored`, but only for
 * the same URL, so that no other server gets it. Errors complete "Cannot …: ".
 */
export function parseDestination(
  given: {
    readonly url: string;
    readonly credentials?: string | undefined;
    readonly passphrase?: string | undefined;
  },
  stored?: Destination,
): Result<Destination, string> {
  const url = parseDestinationUrl(given.url);
  if (!url.ok) return url;
  const kept = stored?.url === url.value ? stored : undefined;
  // restic trims a password file, and the same file must open the backups without Skein.
  const password = given.passphrase?.trim() ?? kept?.password ?? "";
  if (!isRepositoryPassphrase(password)) return fail("the passphrase must be one line of text");
  const isKept = kept !== undefined && given.credentials === undefined;
  const environment = isKept
    ? ok(kept.environment)
    : parseCredentials(url.value, given.credentials);
  return environment.ok
    ? ok({ url: url.value, password, environment: environment.value })
    : environment;
}

function parseCredentials(url: string, text: string | undefined): Result<Environment, string> {
  if (!isRemoteDestination(url)) {
    return text === undefined ? ok({}) : fail("a directory needs no --credentials-file");
  }
  if (text === undefined) return fail("the destination needs credentials\nAdd --credentials-file.");
  if (text.includes("\0")) return fail("the credentials file is not UTF-8 text\nSave it as UTF-8.");
  const lines = text.split(/\r\n?|\n/).map((line) => line.trim());
  return url.startsWith("s3:") ? parseS3Credentials(lines) : parseSshCredentials(lines);
}

const ASSIGNMENT = /^(?:export\s+)?(\w+)\s*=\s*(?:"([^"]*)"|'([^']*)'|([^\s"']*))(?:\s+[#;].*)?$/;

/** Reads shell variables, or the default or only profile of a file like ~/.aws/credentials. */
function parseS3Credentials(lines: readonly string[]): Result<Environment, string> {
  const profiles = lines.filter((line) => /^\[.*\]$/.test(line));
  const wanted = profiles.length === 1 ? profiles[0] : "[default]";
  if (profiles.length > 1 && !profiles.includes("[default]")) {
    return fail("the credentials file has several profiles and no [default]\nKeep only one.");
  }
  const found: Record<string, string> = {};
  let isWanted = true;
  for (const [index, line] of lines.entries()) {
    if (profiles.includes(line)) isWanted = line === wanted;
    if (!isWanted || line === wanted || /^([#;]|$)/.test(line)) continue;
    const [, key = "", ...values] = ASSIGNMENT.exec(line) ?? [];
    const name = key === "region" ? "AWS_REGION" : key.toUpperCase();
    if (!S3_VARIABLES.includes(name)) {
      return fail(
        `line ${index + 1} of the credentials file does not set a credential or a region\n` +
          `It may only have NAME=VALUE for ${S3_VARIABLES.join(", ")}.`,
      );
    }
    // restic reads only this name for the region.
    found[name === "AWS_REGION" ? "AWS_DEFAULT_REGION" : name] = values.join("");
  }
  const missing = S3_KEYS.find((name) => !found[name]);
  return missing === undefined ? ok(found) : fail(`the credentials file does not set ${missing}`);
}

const PRIVATE_KEY = /^-----BEGIN ([A-Z ]*)PRIVATE KEY-----\n([^]*?)\n-----END \1PRIVATE KEY-----$/m;
/** "openssh-key-v1", and the cipher "none", in base64. */
const PLAIN_OPENSSH_KEY = "b3BlbnNzaC1rZXktdjEAAAAABG5vbmU";
const KNOWN_HOST = /^(@[\w-]+\s+)?\S+\s+(ssh|ecdsa|sk)-\S+\s+[\w+/=]+(\s.*)?$/;

/** Reads a private key and lines of known_hosts, in any order. */
function parseSshCredentials(lines: readonly string[]): Result<Environment, string> {
  const text = lines.join("\n");
  const [key, kind, body = ""] = PRIVATE_KEY.exec(text) ?? [];
  if (key === undefined) return fail("the credentials file has no private key in OpenSSH's format");
  if (kind === "OPENSSH " ? !body.startsWith(PLAIN_OPENSSH_KEY) : /^.*\n?.*ENCRYPTED/.test(key)) {
    return fail("the private key has a passphrase\nCreate one for backups: ssh-keygen -N ''");
  }
  const hosts = lines.filter((line) => !line.startsWith("#") && KNOWN_HOST.test(line));
  if (hosts.length === 0) {
    return fail(
      "the credentials file has no key of the server\n" +
        "Append the output of ssh-keyscan HOST, once you have checked its fingerprint.",
    );
  }
  return ok({ [SSH_KEY_VARIABLE]: `${key}\n`, [SSH_HOSTS_VARIABLE]: `${hosts.join("\n")}\n` });
}

/** False for a passphrase that no repository can have. */
export function isRepositoryPassphrase(passphrase: string): boolean {
  return /^[^\0\r\n]+$/.test(passphrase.trim());
}
