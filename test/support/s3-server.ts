/** A real S3 server on loopback: `rclone serve s3`, which rclone has since 1.65. */
import { spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { skip } from "@skein/common/system/skip.testing";
import { until } from "./wait.ts";

export function hasRestic(): boolean {
  return spawnSync("restic", ["version"]).status === 0;
}

export function needRestic(context: Mocha.Context): void {
  if (!hasRestic()) skip(context, "it needs restic");
}

export function hasS3Server(): boolean {
  const { stdout } = spawnSync("rclone", ["serve", "s3", "--help"], { encoding: "utf8" });
  return stdout?.includes("--auth-key") === true;
}

export interface S3Server {
  /** For `--to` and `--from-backup`. */
  readonly url: string;
  /** The bucket's objects, as files. The server sees a change there within two seconds. */
  readonly bucketDirectory: string;
  readonly credentialsFile: string;
  /** The same credentials, for restic alone. */
  readonly environment: { AWS_ACCESS_KEY_ID: string; AWS_SECRET_ACCESS_KEY: string };
  /** Also deletes the bucket. */
  stop(): Promise<void>;
}

/** `inside` is a prefix for the command, such as one that enters a network namespace. */
export async function startS3Server({
  address = "127.0.0.1",
  inside = [] as readonly string[],
} = {}): Promise<S3Server> {
  const directory = mkdtempSync(join(tmpdir(), "skein-s3-"));
  const bucketDirectory = join(directory, "data", "backups");
  mkdirSync(bucketDirectory, { recursive: true });
  const [id, secret] = [randomBytes(10).toString("hex"), randomBytes(20).toString("hex")];
  const credentialsFile = join(directory, "credentials");
  writeFileSync(credentialsFile, `AWS_ACCESS_KEY_ID=${id}\nAWS_SECRET_ACCESS_KEY=${secret}\n`);
  const [program = "", ...args] = [
    ...[...inside, "setpriv", "--pdeathsig", "KILL", "rclone", "serve", "s3"],
    ...[
      join(directory, "data"),
      "--addr",
      `${address}:0`,
      "--config",
      "",
      "--dir-cache-time",
      "2s",
    ],
  ];
  // Not an argument, because tests search all command lines for the credentials.
  const env = { ...process.env, RCLONE_AUTH_KEY: `"${id},${secret}"` };
  const child = spawn(program, args, { env, stdio: ["ignore", "ignore", "pipe"] });
  const closed = once(child, "close");
  let log = "";
  child.stderr.on("data", (chunk) => {
    log = `${log}${chunk}`.slice(0, 10_000);
  });
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await closed;
    rmSync(directory, { recursive: true, force: true });
  };
  const endpoint = await until(60_000, "rclone serves S3", () => {
    const found = /http:\/\/[\d.]+:\d+(?=\/)/.exec(log)?.[0];
    if (found === undefined) throw new Error(log);
    return found;
  });
  const environment = { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret };
  return { url: `s3:${endpoint}/backups`, bucketDirectory, credentialsFile, environment, stop };
}
