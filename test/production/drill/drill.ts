/**
 * Takes the production guide's cluster through seeded faults, deployments and an upgrade, under
 * load.
 *
 * The database has no standby, so that it restarts without a leader. Clients send numbered POSTs to
 * each server by HTTPS, and hold WebSockets. What must hold:
 * - A deployment or an upgrade: no request fails.
 * - An orderly reboot of a server without the database: no request fails at the other servers.
 * - A power cut or partition of such a server: the app works at the others within 10 s.
 * - A broken link between two servers: the app works at all servers within 10 s.
 * - The end of a partition: the same. If the database was cut off for more than 8 s, the rest of
 *   that time is added, because TCP's retransmissions back off.
 * - A reboot or power cut of the database's server: the app works at all servers 10 s after
 *   PostgreSQL accepts connections.
 * - A lost majority, in which PostgreSQL is killed and then its server reboots: the app works there
 *   each time, within the same 10 s.
 * - Every step: `skein status` counts the nodes that are on and the replicas that clients reach. No
 *   WebSocket hangs. None is closed, unless the step touched its task or its server.
 * - The whole run: no acknowledged row is lost, and no POST arrives twice.
 *
 * A slow recovery counts as a timeout, and a lost row or a failed request as a wrong result.
 * Replicas do not move back to a server that returns, so a deployment spreads them before a step
 * that would leave none.
 */
import { AssertionError } from "chai";
import { WaitTimeoutError } from "../../support/wait.ts";
import { ALL, DATABASE_AT, poll, type Site } from "../site.ts";
import { Checker } from "./checker.ts";
import { measureRecovery } from "./outages.ts";
import * as plan from "./plan.ts";
import { describeProcesses } from "./probes.ts";
import { Steps } from "./steps.ts";

/** Lines of each server's log that are shown for a step that failed. */
const LOG_LINES_MAX = 80;
const DEPLOYMENT: plan.Step = { kind: "deploy", at: DATABASE_AT, holdMs: 0 };

export interface DrillOptions {
  /** After the first round, steps begin until this time has passed. */
  readonly seconds: number;
  /** The checkout of the last release, if the servers start with it. */
  readonly release?: string | undefined;
}

export class Drill {
  readonly #site: Site;
  readonly #checker: Checker;
  readonly #steps: Steps;
  readonly #done: string[] = [];

  constructor(site: Site) {
    this.#site = site;
    this.#checker = new Checker(site);
    this.#steps = new Steps(site, this.#checker);
  }

  /** Deploys the drill's app, and then runs the steps. */
  async run(options: DrillOptions): Promise<void> {
    const checker = this.#checker;
    this.#steps.isOnLastRelease = options.release !== undefined;
    this.#steps.checkout = options.release;
    await this.#steps.deploy();
    // Unlike the published image, this one does not sync the database that it creates.
    await this.#site.server(DATABASE_AT).sh("sync -f /var/lib/skein");
    try {
      await this.#startClients();
      await this.#showProcesses("at the start");
      await this.#runSteps(options);
    } catch (error) {
      if (!checker.failures.includes(error as Error)) checker.fail(error as Error);
    }
    // A drill that was cut short must not hide a lost row.
    await checker.finish().catch((error) => {
      if (checker.failures.length === 0) checker.fail(error);
      else checker.note(`cannot read the table: ${error}`);
    });
    await this.#showProcesses("at the end");
    this.#throwFailures(options);
  }

  async #startClients(): Promise<void> {
    const { posts } = this.#checker;
    const outage = this.#checker.allowFailures(ALL);
    for (const at of ALL) posts.use(at);
    await poll("every server has the certificate", () =>
      measureRecovery(posts.all, ALL, outage.from),
    );
    await this.#checker.endStep([]);
  }

  async #runSteps({ seconds, release }: DrillOptions): Promise<void> {
    const end = performance.now() + seconds * 1000;
    for (const step of plan.CHOSEN_STEPS ?? plan.planFirstRound(release !== undefined)) {
      await this.#runStep(step);
    }
    if (plan.CHOSEN_STEPS !== undefined) return;
    let isFirst = true;
    for (const step of plan.planLaterSteps()) {
      if (performance.now() >= end) return;
      if (isFirst) await this.#showProcesses(`from now on, server-${step.spared} stays on`);
      isFirst = false;
      await this.#runStep(step);
    }
  }

  async #runStep(step: plan.Step): Promise<void> {
    if (await this.#steps.needsSpreading(step)) await this.#runStep(DEPLOYMENT);
    const checker = this.#checker;
    const [began, failures] = [performance.now(), checker.failures.length];
    this.#done.push(plan.describeStep(step));
    checker.note(`step ${this.#done.length}: ${this.#done.at(-1)}`);
    try {
      await checker.sockets.fill();
      await checker.endStep(await this.#steps.run(step));
    } catch (error) {
      checker.fail(error as Error);
      throw error;
    } finally {
      if (checker.failures.length > failures) await this.#showLogs(began);
    }
  }

  async #showLogs(since: number): Promise<void> {
    console.log(this.#checker.describeFailedPosts(since).join("\n"));
    const first = `{"time":"${new Date(performance.timeOrigin + since).toISOString()}`;
    for (const { log } of this.#site.servers) {
      const lines = log.split("\n").filter((line) => line.startsWith("{") && line >= first);
      console.log(lines.slice(-LOG_LINES_MAX).join("\n"));
    }
    const show = "skein status; timeout 10 skein service ps shop_web shop_db || true";
    console.log(await this.#site.server(DATABASE_AT).sh(show).catch(String));
  }

  async #showProcesses(when: string): Promise<void> {
    this.#checker.note(`Skein's processes, ${when}:`);
    for (const server of this.#site.servers.filter(({ isOn }) => isOn)) {
      for (const line of await describeProcesses(server)) console.log(`        ${line}`);
    }
  }

  /** The runner repeats a file that only ran out of time, and never one with a wrong result. */
  #throwFailures({ seconds }: DrillOptions): void {
    const { failures } = this.#checker;
    if (failures.length === 0) return;
    const message = [
      ...failures.map((failure) => failure.message),
      `Steps: ${this.#done.join(", ")}`,
      `Again with: SKEIN_DRILL_SEED=${plan.DRILL_SEED} SKEIN_DRILL_SECONDS=${seconds}`,
    ].join("\n");
    const isOnlyLate = failures.every((failure) => failure instanceof WaitTimeoutError);
    throw isOnlyLate ? new WaitTimeoutError(message) : new AssertionError(message);
  }
}
