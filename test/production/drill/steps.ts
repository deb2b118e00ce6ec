/** What each kind of step does to the servers, and what must hold meanwhile. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { buildTarball } from "../../support/builds.ts";
import { pause } from "../../support/wait.ts";
import { ALL, DATABASE_AT, readBlocks, type Site } from "../site.ts";
import type { Checker } from "./checker.ts";
import { writeDrillApp } from "./deployment.ts";
import type { Outage } from "./outages.ts";
import type { Step } from "./plan.ts";
import { countReplicas, killDatabase, waitForDatabase } from "./probes.ts";

/** After a partition of up to this length, TCP retransmits within the drill's bound. */
const BACKOFF_FREE_MS = 8000;
/** A relayed link needs its relay until it tries the direct path: every 8 s, for up to 5 s. */
const DIRECT_AGAIN_MS = 13_000;

/** The servers whose WebSockets a step may have closed. */
type Touched = readonly number[];

export class Steps {
  /** The servers run the last release, so the next upgrade is to this checkout. */
  isOnLastRelease = false;
  /** The checkout whose Compose file is deployed, also after an upgrade. */
  checkout: string | undefined;
  readonly #site: Site;
  readonly #checker: Checker;
  #version = 100;

  constructor(site: Site, checker: Checker) {
    this.#site = site;
    this.#checker = checker;
  }

  run(step: Step): Promise<Touched> {
    const steps = {
      reboot: () => this.#reboot(step),
      "power-cut": () => this.#cutPower(step),
      partition: () => this.#partition(step),
      "lost-majority": () => this.#loseMajority(step),
      deploy: () => this.deploy(),
      upgrade: () => this.#upgrade(),
    };
    return steps[step.kind]();
  }

  /**
   * Whether the step would leave no replica. As in Swarm, replicas do not move back to a server
   * that returns, until the next deployment.
   */
  async needsSpreading({ kind, at }: Step): Promise<boolean> {
    const counts = await Promise.all(this.#site.servers.map(countReplicas));
    if (kind === "lost-majority") return counts[DATABASE_AT - 1] === 0;
    return kind === "reboot" && listOthers(at).every((other) => counts[other - 1] === 0);
  }

  /** No request may fail. */
  async deploy(): Promise<Touched> {
    this.#version += 1;
    await writeDrillApp(this.#site, this.#version, this.checkout);
    await this.#site.laptop(readBlocks("Deploy a new version")[0]);
    return ALL;
  }

  /** No request may fail. */
  async #upgrade(): Promise<Touched> {
    let source = findPackageRoot();
    if (!this.isOnLastRelease) {
      this.#version += 1;
      source = join(this.#site.home, "next.tgz");
      writeFileSync(source, await buildTarball(`9.0.${this.#version}`));
    }
    const output = await this.#site.server(1).sh(`skein upgrade ${source}`);
    expect(output).to.include("Upgraded 3 machines");
    this.isOnLastRelease = false;
    // The replaced data planes would close them a minute later, during another step.
    this.#checker.sockets.close(ALL);
    return ALL;
  }

  /** No request may fail at the other servers, unless the database is on this one. */
  async #reboot({ at, holdMs }: Step): Promise<Touched> {
    this.#checker.leave(at);
    const outage = at === DATABASE_AT ? this.#checker.allowFailures(ALL) : undefined;
    await this.#site.server(at).shutDown();
    this.#checker.note("  it is off");
    await this.#checker.status.expectCluster(listOthers(at));
    await pause(holdMs);
    await this.#boot(at, outage);
    return [at];
  }

  async #cutPower({ at, holdMs, isBrief }: Step): Promise<Touched> {
    const others = listOthers(at);
    const outage = this.#checker.allowFailures(at === DATABASE_AT ? ALL : others);
    this.#checker.leave(at);
    await this.#site.server(at).cutPower();
    const since = performance.now();
    if (isBrief) await this.#site.server(at).boot();
    if (at !== DATABASE_AT) await this.#checker.expectRecovery(outage, "the power cut", since);
    if (!isBrief) {
      await this.#checker.status.expectCluster(others);
      await pause(holdMs);
    }
    await this.#boot(at, at === DATABASE_AT ? outage : undefined);
    return [at];
  }

  /** Clients still reach every server. */
  async #partition({ at, peer, holdMs }: Step): Promise<Touched> {
    const others = listOthers(at);
    // The third server relays around a broken link. A server that is alone may have no replica.
    const served = peer !== undefined ? ALL : at === DATABASE_AT ? [] : others;
    const outage = this.#checker.allowFailures(served);
    const rest = this.#checker.allowFailures(listOthers(...served));
    const cutAt = performance.now();
    await this.#site.hosts.partition([at], peer === undefined ? others : [peer]);
    if (served.length > 0) {
      await this.#checker.expectRecovery(outage, "the partition", performance.now());
    }
    if (peer === undefined) {
      await this.#checker.status.expectCluster(others);
      await this.#checker.status.expectNoMajority(at);
    }
    await pause(holdMs);
    const healing = this.#checker.allowFailures(ALL);
    rest.until = healing.from;
    await this.#site.hosts.heal();
    // TCP doubles its pause, so a held connection may stay quiet for as long as it was cut off.
    const healedAt = performance.now();
    const backoffMs = served.length === 0 ? Math.max(0, healedAt - cutAt - BACKOFF_FREE_MS) : 0;
    await this.#checker.expectRecovery(healing, "the partition's end", healedAt + backoffMs);
    if (peer === undefined) return [at];
    await pause(DIRECT_AGAIN_MS);
    return [at, peer];
  }

  /**
   * The database's server is left alone. Its app must survive that, a crash of the database, and
   * a reboot. A spared server is cut off instead of switched off.
   */
  async #loseMajority({ holdMs, spared }: Step): Promise<Touched> {
    const others = listOthers(DATABASE_AT);
    const off = others.filter((at) => at !== spared);
    const loss = this.#checker.allowFailures([DATABASE_AT]);
    for (const at of others) this.#checker.leave(at);
    if (spared !== undefined) await this.#site.hosts.partition([spared], listOthers(spared));
    await Promise.all(off.map((at) => this.#site.server(at).cutPower()));
    await this.#checker.expectRecovery(loss, "the loss of both others", performance.now());
    await this.#checker.status.expectNoMajority(DATABASE_AT);

    const crash = this.#checker.allowFailures([DATABASE_AT]);
    await killDatabase(this.#site);
    this.#checker.note("  the database is killed");
    await this.#expectRecoveryWithDatabase(crash);

    this.#checker.leave(DATABASE_AT);
    await this.#site.server(DATABASE_AT).shutDown();
    this.#checker.note("  its server reboots alone");
    await this.#boot(DATABASE_AT, this.#checker.allowFailures([DATABASE_AT]));
    await this.#checker.status.expectNoMajority(DATABASE_AT);

    await pause(holdMs);
    const reunion = this.#checker.allowFailures(ALL);
    await this.#site.hosts.heal();
    await Promise.all(off.map((at) => this.#site.server(at).boot()));
    for (const at of others) await this.#use(at);
    await this.#expectRecoveryWithDatabase(reunion);
    return ALL;
  }

  /** `outage` is given if the database starts with the server. */
  async #boot(at: number, outage: Outage | undefined): Promise<void> {
    const server = this.#site.server(at);
    if (!server.isOn) await server.boot();
    this.#checker.note("  it has booted");
    const own = outage ?? this.#checker.allowFailures([at]);
    await this.#use(at);
    if (outage !== undefined) await this.#expectRecoveryWithDatabase(outage);
    else await this.#checker.expectRecovery(own, "its node's start", performance.now());
  }

  async #use(at: number): Promise<void> {
    await this.#site.server(at).waitForNode();
    this.#checker.posts.use(at);
  }

  async #expectRecoveryWithDatabase(outage: Outage): Promise<void> {
    const since = await waitForDatabase(this.#site);
    this.#checker.note("  the database works");
    await this.#checker.expectRecovery(outage, "its database", since);
  }
}

function listOthers(...servers: readonly number[]): readonly number[] {
  return ALL.filter((at) => !servers.includes(at));
}
