/** A user at a shell of an emulated host, who types what a page or a message says. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { EmulatedHost, type HostCommandResult, type HostKind } from "../support/hosts.ts";
import {
  followTranscript,
  parseTranscript,
  SESSION_SCRIPT,
  type TranscriptStep,
} from "../support/transcript.ts";

export class Reader {
  readonly host: EmulatedHost;

  /** Skein is not on the PATH yet. */
  static async start(kind: HostKind): Promise<Reader> {
    const host = await EmulatedHost.start(kind);
    const path = `/run/host/bin:${dirname(process.execPath)}:/usr/bin:/bin`;
    await host.ok(`echo 'export PATH=${path} npm_config_offline=true' >.session`);
    return new Reader(host);
  }

  private constructor(host: EmulatedHost) {
    this.host = host;
  }

  /** Variables and the working directory carry over to the next command. */
  try(command: string): Promise<HostCommandResult> {
    const env = { COMMAND: command, SESSION: join(this.host.home, ".session") };
    return this.host.run(SESSION_SCRIPT, { env });
  }

  /** Returns the standard output of a command that must succeed. */
  async type(command: string): Promise<string> {
    const { code, out, err } = await this.try(command);
    if (code !== 0) throw new Error(`${command} exited with ${code}\n${out}${err}`);
    return out;
  }

  /** Returns the error message of a command that must fail. */
  async fail(command: string): Promise<string> {
    const { code, out, err } = await this.try(command);
    if (code === 0) throw new Error(`${command} succeeded\n${out}${err}`);
    return err;
  }

  follow(steps: readonly TranscriptStep[]): Promise<void> {
    return followTranscript(steps, (command) => this.type(command));
  }

  /** Runs `ip` as the machine's administrator. */
  ip(line: string): void {
    runIp(this.host, line);
  }
}

function runIp(host: EmulatedHost, line: string): void {
  execFileSync("nsenter", [`--net=${host.networkNamespace}`, "ip", ...line.split(" ")]);
}

/** The addresses in the README. They exist only between the two hosts. */
export const FIRST_ADDRESS = "192.0.2.10";
export const SECOND_ADDRESS = "192.0.2.20";

/** Connects two hosts with a cable. */
export function connectHosts(first: EmulatedHost, second: EmulatedHost): void {
  runIp(first, `link add eth0 type veth peer name eth0 netns ${second.networkNamespace}`);
  runIp(first, `address add ${FIRST_ADDRESS}/24 dev eth0`);
  runIp(second, `address add ${SECOND_ADDRESS}/24 dev eth0`);
  for (const host of [first, second]) runIp(host, "link set eth0 up");
}

/** The commands of a page, by the heading above them. */
export function readSections(path: string): ReadonlyMap<string, readonly TranscriptStep[]> {
  const sections = readFileSync(path, "utf8").split(/^##? /m);
  const all = sections.map((text) => [text.split("\n")[0] ?? "", parseTranscript(text)] as const);
  return new Map(all.filter(([, steps]) => steps.length > 0));
}

/** The command that a message suggests after `lead`, by default its last one. */
export function findAdvice(message: string, lead = ""): string {
  const pattern = new RegExp(`${lead}.*\\b[Rr]un(?: on [^:]*)?: (.*)`, "g");
  const command = [...message.matchAll(pattern)].at(-1)?.[1];
  if (command === undefined) throw new Error(`no command is suggested in: ${message}`);
  return command;
}
