/** A real SFTP server on loopback, which accepts one key: OpenSSH's sshd. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { findFreePort } from "./free-port.ts";
import { until } from "./wait.ts";

export interface SftpServer {
  readonly url: string;
  /** The text of a credentials file. */
  readonly credentials: string;
  /** The same, but it knows another key for the server. */
  readonly otherHostCredentials: string;
  stop(): Promise<void>;
}

export async function startSftpServer(): Promise<SftpServer> {
  const directory = mkdtempSync(join(tmpdir(), "skein-sftp-"));
  const read = (name: string): string => readFileSync(join(directory, name), "utf8");
  for (const name of ["user", "host"])
    execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", join(directory, name)]);
  const port = await findFreePort();
  const settings = [
    ...[`ListenAddress=127.0.0.1:${port}`, `AuthorizedKeysFile=${directory}/user.pub`],
    ...["StrictModes=no", "PidFile=none", "UsePAM=no", "Subsystem=sftp internal-sftp"],
  ].flatMap((setting) => ["-o", setting]);
  if (process.getuid?.() === 0) mkdirSync("/run/sshd", { recursive: true });
  const sshd = ["/usr/sbin/sshd", "-D", "-e", "-f", "/dev/null", "-h", join(directory, "host")];
  const child = spawn("setpriv", ["--pdeathsig", "KILL", ...sshd, ...settings]);
  const closed = once(child, "close");
  let log = "";
  child.stderr.on("data", (chunk) => {
    log = `${log}${chunk}`.slice(0, 10_000);
  });
  await until(60_000, "sshd listens", () => log.includes("Server listening"));
  const knowing = (key: string): string => `${read("user")}[127.0.0.1]:${port} ${read(key)}`;
  return {
    url: `sftp://${userInfo().username}@127.0.0.1:${port}/${directory}/data`,
    credentials: knowing("host.pub"),
    otherHostCredentials: knowing("user.pub"),
    async stop() {
      child.kill("SIGKILL");
      await closed;
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
