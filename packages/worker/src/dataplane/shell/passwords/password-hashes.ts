/** Compares a password with a hash from an htpasswd file. This is slow by design. */
import { createHash, timingSafeEqual } from "node:crypto";
import { hashSync } from "bcryptjs";

/** The part of a bcrypt hash that holds its version, cost and salt. */
const BCRYPT_SETTINGS_LENGTH = 29;

/** `hash` has passed `parseHtpasswd`. */
export function matchesPassword(password: Buffer, hash: string): boolean {
  const [found, wanted] = [Buffer.from(hashLike(password, hash)), Buffer.from(hash)];
  return found.length === wanted.length && timingSafeEqual(found, wanted);
}

function hashLike(password: Buffer, hash: string): string {
  if (hash.startsWith("{SHA}")) {
    return `{SHA}${createHash("sha1").update(password).digest("base64")}`;
  }
  if (hash.startsWith("$2")) {
    return hashSync(password.toString("utf8"), hash.slice(0, BCRYPT_SETTINGS_LENGTH));
  }
  const [, scheme = "", salt = ""] = hash.split("$");
  return hashMd5Crypt(password, `$${scheme}$`, salt);
}

const MD5_CRYPT_ROUNDS = 1000;
const CRYPT_DIGITS = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
/** The bytes of the digest, in the groups and order in which they are written. */
const MD5_CRYPT_GROUPS = [[0, 6, 12], [1, 7, 13], [2, 8, 14], [3, 9, 15], [4, 10, 5], [11]];

/** Kamp's MD5-crypt. Apache's variant differs only in `prefix`. */
function hashMd5Crypt(password: Buffer, prefix: string, salt: string): string {
  const parts = [
    password,
    prefix,
    salt,
    Buffer.alloc(password.length, md5(password, salt, password)),
  ];
  for (let bits = password.length; bits > 0; bits >>= 1) {
    parts.push(bits % 2 === 1 ? "\0" : password.subarray(0, 1));
  }
  let digest = md5(...parts);
  for (let round = 0; round < MD5_CRYPT_ROUNDS; round += 1) {
    const [first, last] = round % 2 === 1 ? [password, digest] : [digest, password];
    digest = md5(first, round % 3 === 0 ? "" : salt, round % 7 === 0 ? "" : password, last);
  }
  let text = `${prefix}${salt}$`;
  for (const group of MD5_CRYPT_GROUPS) {
    const value = group.reduce((sum, at) => sum * 256 + digest.readUInt8(at), 0);
    for (let at = 0; at <= group.length; at += 1) text += CRYPT_DIGITS[(value >> (6 * at)) & 63];
  }
  return text;
}

function md5(...parts: readonly (Buffer | string)[]): Buffer {
  const hash = createHash("md5");
  for (const part of parts) hash.update(part);
  return hash.digest();
}
