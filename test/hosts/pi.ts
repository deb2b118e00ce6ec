/**
 * A second machine for a laptop's local cluster. It has Node.js, but no Skein, crun or nft, and it
 * cannot see the laptop's files.
 *
 * The tests of a new user's steps run in three layouts: on one machine, with a joined worker, and
 * with a joined manager. This machine joins right after `skein up`, by the printed line. In the
 * long tier each file and layout is a job, and `npm run test:long -- layouts` runs them all.
 *
 * A joined manager leads before each step that depends on the leader. To elect it, the test
 * partitions the laptop's three managers from each other. The demo must then kill a follower, and
 * the experiments that act on the leader must refuse. They run once this machine follows, or has
 * been demoted as advised.
 */

import { execFileSync } from "node:child_process";
import { numberAt, textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { type EmulatedHost, HOST_CHECKOUT } from "../support/hosts.ts";
import { findJoinLine } from "../support/join-line.ts";
import { until } from "../support/wait.ts";
import { connectHosts, FIRST_ADDRESS, Reader, SECOND_ADDRESS } from "./reader.ts";

const WAIT_MS = 60_000;
const NEIGHBOUR_ADDRESS = "192.0.2.30";

export interface Layout {
  /** A part of the tests' titles, by which scripts/suites.ts makes a job of each layout. */
  readonly title: string;
  /** The role in which pi joins, right after `skein up`. */
  readonly role?: "worker" | "manager";
}

export const ALONE: Layout = { title: "on one machine" };
export const JOINED_WORKER: Layout = { title: "with a joined worker", role: "worker" };
export const JOINED_MANAGER: Layout = { title: "with a joined manager", role: "manager" };
export const JOINED = [JOINED_WORKER, JOINED_MANAGER];

/** The notice that a service without a bundle stays on the laptop. */
export const STAYS_NOTICE = /^.*\bstay.*--bundle.*\n/gm;
/** The notice that pi opens a service's ports. */
export const OPEN_NOTICE = /^.* is open to the network on pi .*\n/gm;

export class Pi {
  readonly reader: Reader;
  readonly #laptop: EmulatedHost;
  #neighbour: Reader | undefined;

  /** Connects it to the laptop. */
  static async start(laptop: EmulatedHost): Promise<Pi> {
    const reader = await Reader.start("pi");
    connectHosts(laptop, reader.host);
    const enter = `--mount=${reader.host.networkNamespace.replace(/net$/, "mnt")}`;
    for (const directory of [HOST_CHECKOUT, laptop.home]) {
      execFileSync("nsenter", [enter, "mount", "-t", "tmpfs", "-o", "ro", "none", directory]);
    }
    await reader.type("PATH=~/.local/bin:$PATH");
    return new Pi(reader, laptop);
  }

  private constructor(reader: Reader, laptop: EmulatedHost) {
    this.reader = reader;
    this.#laptop = laptop;
  }

  /** Opens the laptop's cluster, and joins by the printed line. A manager then leads. */
  async join({ role = "worker" }: Layout): Promise<void> {
    await this.#laptop.ok(`skein up --detach --no-dashboard --advertise-addr ${FIRST_ADDRESS}`);
    await this.paste(await this.#laptop.ok(`skein swarm join-token ${role} 2>&1`), role);
    if (role === "manager") await this.lead();
  }

  /** Runs the line of this message that downloads Skein and joins. */
  async paste(message: string, role = "worker"): Promise<void> {
    expect(await this.reader.type(`${findJoinLine(message)} 2>&1`))
      .to.include(`as a ${role}`)
      .and.include(`Published ports are open to the network at ${SECOND_ADDRESS}`);
  }

  /** Runs the commands that the message suggests first, each on the machine that it names. */
  async follow(message: string): Promise<string> {
    const advice = message
      .split(/\n|; (?=on )/)
      .map((part) => /^ *((?:On .*)?\brun): (.*?)(?:, or |$)/i.exec(part))
      .filter((found) => found !== null);
    expect(advice, message).to.not.have.length(0);
    let output = "";
    for (const [, where = "", command = ""] of advice) {
      output += await (/^on pi\b/i.test(where)
        ? this.reader.type(command)
        : this.#laptop.ok(command));
    }
    return output;
  }

  /** Runs what a fault command on the laptop prints, because it cannot act on pi itself. */
  async relay(command: string): Promise<void> {
    const { code, out, err } = await this.#laptop.run(command);
    expect(code, out + err).to.equal(1);
    expect(err).to.match(/^On pi, run: /m);
    await this.follow(err);
  }

  /** Waits until `skein status` on the laptop reports that pi is down, and follows its advice. */
  async revive(): Promise<void> {
    const problem = await until(WAIT_MS, "status reports pi", async () => {
      const { out } = await this.#laptop.run("skein status");
      return /^! node pi\b.*down.*\n.*/m.exec(out)?.[0];
    });
    await this.follow(problem);
    await this.waitUntil("ready");
  }

  async waitUntil(state: "ready" | "down"): Promise<void> {
    await until(WAIT_MS, `pi is ${state}`, async () =>
      new RegExp(` pi +${state} `).test(await this.#laptop.ok("skein node ls")),
    );
  }

  /**
   * Makes pi the leader of four managers. While the laptop's three cannot reach each other, only pi
   * can get three votes.
   */
  async lead(): Promise<void> {
    await until(3 * WAIT_MS, "pi keeps the lead", async () => {
      if (isLeader(await this.#waitForManagers())) return true;
      await this.#laptop.ok("skein partition manager-1 / manager-2 / manager-3");
      await until(WAIT_MS, "pi is elected", async () => isLeader(await this.#readStatus()));
      await this.#laptop.ok("skein heal");
      return isLeader(await this.#waitForManagers());
    });
  }

  /** Leaves pi a manager that follows one of the laptop's. */
  async stepDown(): Promise<void> {
    while (isLeader(await this.#waitForManagers())) {
      await this.relay("skein kill leader");
      await this.revive();
    }
  }

  /** Starts a machine outside the cluster, which reaches pi's address by a cable of its own. */
  async addNeighbour(): Promise<Reader> {
    const neighbour = await Reader.start("linux");
    this.#neighbour = neighbour;
    this.reader.ip(
      `link add eth1 type veth peer name eth0 netns ${neighbour.host.networkNamespace}`,
    );
    this.reader.ip("link set eth1 up");
    this.reader.ip(`route add ${NEIGHBOUR_ADDRESS} dev eth1`);
    neighbour.ip(`address add ${NEIGHBOUR_ADDRESS}/24 dev eth0`);
    neighbour.ip("link set eth0 up");
    return neighbour;
  }

  async stop(): Promise<void> {
    await Promise.all([this.reader.host.stop(), this.#neighbour?.host.stop()]);
  }

  async #readStatus(): Promise<unknown> {
    return JSON.parse(await this.reader.type("skein status --json"));
  }

  #waitForManagers(): Promise<unknown> {
    return until(WAIT_MS, "four managers are in contact with a leader", async () => {
      const status = await this.#readStatus();
      const counts = ["voters", "contact"].map((key) => numberAt(status, "quorum", key));
      const hasLeader = textAt(status, "leader", "name") !== "";
      return hasLeader && counts.every((count) => count === 4) && status;
    });
  }
}

function isLeader(status: unknown): boolean {
  return textAt(status, "leader", "name") === "pi";
}
