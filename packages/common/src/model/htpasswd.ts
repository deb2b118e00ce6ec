/** Parses the htpasswd file of `skein.http.basic-auth`. An error never quotes the file. */
import { BCRYPT_COST_MAX } from "../limits.ts";
import { fail, ok, type Result } from "../result.ts";

/** The hash of each user's password. A name has one character per byte, as in an HTTP header. */
export type Htpasswd = ReadonlyMap<string, string>;

export const HTPASSWD_REMEDY = "Make each line with: htpasswd -nB USER";

/** A secret's name has no colon, so its users travel apart from a certificate of that name. */
const DELIVERY_PREFIX = "basic-auth:";

/** The name under which nodes get the secret, in a `certificate` message. */
export function toHtpasswdDeliveryName(secret: string): string {
  return `${DELIVERY_PREFIX}${secret}`;
}

/** Undefined if the message holds a certificate. */
export function readHtpasswdDeliveryName(name: string): string | undefined {
  return name.startsWith(DELIVERY_PREFIX) ? name.slice(DELIVERY_PREFIX.length) : undefined;
}

/** A third field is a comment. */
const LINE = /^([\x20-\x39\x3b-\x7e\x80-\xff]{1,255}):([^:]*)(?::.*)?$/;
const BCRYPT = /^\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{53}$/;
const BCRYPT_COST_MIN = 4;
const MD5_CRYPT = /^\$(?:apr1|1)\$[\x21-\x23\x25-\x7e]{0,8}\$[./A-Za-z0-9]{22}$/;
const SHA1 = /^\{SHA\}[+/A-Za-z0-9]{27}=$/;

export function parseHtpasswd(data: Uint8Array): Result<Htpasswd, string> {
  const text = Buffer.from(data).toString("latin1");
  if (text.includes("\0")) return fail("it is UTF-16 or binary, not UTF-8 text");
  const lines = text.replace(/^\xef\xbb\xbf/, "").split(/\r\n?|\n/);
  const users = new Map<string, string>();
  for (const [at, padded] of lines.entries()) {
    const line = padded.replace(/^[ \t]+/, "");
    if (line === "" || line.startsWith("#")) continue;
    const [, user, written = ""] = LINE.exec(line) ?? [];
    if (user === undefined) return fail(`line ${at + 1} is not USER:HASH`);
    if (users.has(user)) return fail(`line ${at + 1} repeats a user`);
    // A line that was copied from a Compose file has each dollar sign twice.
    const hash = (written.startsWith("$$") ? written.replaceAll("$$", "$") : written).trim();
    const problem = checkHash(hash);
    if (problem !== undefined) return fail(`line ${at + 1} has ${problem}`);
    users.set(user, hash);
  }
  return users.size > 0 ? ok(users) : fail("it has no user");
}

function checkHash(hash: string): string | undefined {
  if (MD5_CRYPT.test(hash) || SHA1.test(hash)) return undefined;
  const [, digits] = BCRYPT.exec(hash) ?? [];
  if (digits === undefined) return "no complete bcrypt, MD5 or SHA-1 hash";
  const cost = Number(digits);
  if (cost >= BCRYPT_COST_MIN && cost <= BCRYPT_COST_MAX) return undefined;
  return `the bcrypt cost ${cost}, not ${BCRYPT_COST_MIN} to ${BCRYPT_COST_MAX}`;
}
