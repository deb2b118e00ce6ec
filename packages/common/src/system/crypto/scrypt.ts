/**
 * Runs scrypt. On a node it is background work: if its 128 MB are not free, the kernel then kills
 * the backup, and not a task or the manager.
 */
import { type ScryptOptions, scrypt } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { isOnNode, startBackground, waitForSuccess } from "../process/background.ts";

/** Far more than a starved node needs for half a second of work. */
const SCRYPT_MS_MAX = 600_000;

/** The passphrase comes through a pipe, because other users can read arguments. */
const PROGRAM = `const [passphrase, salt, ...rest] = JSON.parse(require("fs").readFileSync(0));
process.stdout.write(require("crypto").scryptSync(passphrase, Buffer.from(salt), ...rest));`;

export async function runScrypt(
  ...args: [passphrase: string, salt: Buffer, bytes: number, options: ScryptOptions]
): Promise<Buffer> {
  if (!isOnNode()) {
    return new Promise((resolve, reject) =>
      scrypt(...args, (error, key) => (error ? reject(error) : resolve(key))),
    );
  }

  const child = startBackground([process.execPath, ["-e", PROGRAM]], {
    // A preloaded script must not print into the key.
    env: { ...process.env, NODE_OPTIONS: "" },
    timeout: SCRYPT_MS_MAX,
  });
  child.stdin.on("error", () => undefined).end(JSON.stringify(args));
  const [key] = await Promise.all([buffer(child.stdout), waitForSuccess(child)]);
  return key;
}
