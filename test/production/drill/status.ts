/** Compares `skein status` with the servers and with what the clients see. */
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { ALL, DATABASE_AT, poll, type Site } from "../site.ts";
import type { Posts } from "./posts.ts";
import { countReplicas } from "./probes.ts";

const REPLICAS = 3;
/** Several times what the detection of a silent node, or a replacement, takes. */
const AGREEMENT_MS = 30_000;
/** Failing requests are reported until a round of 30 s succeeds. The current round may not. */
const REQUESTS_RECOVERY_MS = 60_000;
/** A replica that has acknowledged no request for so long gets none. */
const RECENT_MS = 3000;

export class StatusChecks {
  readonly #site: Site;
  readonly #posts: Posts;

  constructor(site: Site, posts: Posts) {
    this.#site = site;
    this.#posts = posts;
  }

  /** The servers in `reachable` have a leader, and `status` counts exactly their tasks. */
  async expectCluster(reachable: readonly number[]): Promise<void> {
    const servers = reachable.map((at) => this.#site.server(at));
    const names = servers.map(({ name }) => name);
    const isWhole = reachable.length === ALL.length;
    const what = `status agrees with the clients of ${names.join(", ")}`;
    await this.#expect(reachable[0] ?? 0, what, async (status) => {
      const counts = await Promise.all(servers.map(countReplicas));
      const countRunning = (name: string) =>
        status.services.find((service) => service.name === name)?.running;
      const hasDatabase = reachable.includes(DATABASE_AT);
      const ready = status.nodes.filter(({ state }) => state === "ready").map(({ name }) => name);
      return {
        "has a leader": [status.leader !== null, true],
        "managers in contact": [status.quorum.contact, reachable.length],
        "ready nodes": [ready.sort().join(), names.join()],
        databases: [countRunning("shop_db"), Number(hasDatabase)],
        replicas: [countRunning("shop_web"), REPLICAS],
        "processes of the app": [counts.reduce((sum, count) => sum + count), REPLICAS],
        "replicas that clients reach": [this.#countReached(reachable), hasDatabase ? REPLICAS : 0],
        problems: [isWhole ? listProblems(status).join("; ") : "", ""],
      };
    });

    if (isWhole) await this.#expectRequestsRecovered();
  }

  async expectNoMajority(at: number): Promise<void> {
    await this.#expect(at, `status on server-${at} names the lost majority`, ({ problems }) => ({
      "no majority": [problems.some(({ kind }) => kind === "no-majority"), true],
    }));
  }

  async #expectRequestsRecovered(): Promise<void> {
    const check = async () => {
      const { problems } = await this.#site.server(1).readStatus();
      return problems.every(({ kind }) => kind !== "requests-failing");
    };
    await poll("status reports no failing requests", check, REQUESTS_RECOVERY_MS);
  }

  #countReached(entries: readonly number[]): number {
    const recent = this.#posts.listSince(performance.now() - RECENT_MS);
    const posts = recent.filter(({ entry }) => entries.includes(entry));
    return new Set(posts.flatMap(({ replica }) => replica ?? [])).size;
  }

  async #expect(
    at: number,
    what: string,
    compare: (status: ManagerStatusResponse) => Comparisons | Promise<Comparisons>,
  ): Promise<void> {
    const server = this.#site.server(at);
    const requireAgreement = async (status: ManagerStatusResponse) => {
      const differences = Object.entries(await compare(status))
        .filter(([, [found, wanted]]) => found !== wanted)
        .map(([name, [found, wanted]]) => `${name}: ${found}, not ${wanted || Number(wanted)}`);
      if (differences.length > 0) throw new Error(differences.join("; "));
    };
    const check = async () => {
      // The command starts only when it is likely to agree.
      await requireAgreement(await server.readStatus());
      await requireAgreement(JSON.parse(await server.sh("skein status --json")));
      return true;
    };
    await poll(what, check, AGREEMENT_MS);
  }
}

type Comparisons = Readonly<Record<string, readonly [found: unknown, wanted: unknown]>>;

/**
 * The drill's certificates last only minutes, so a step can delay a renewal too long. And the
 * drill may kill the database often enough that the status is right to report it for ten minutes.
 * Failing requests have their own deadline.
 */
function listProblems({ problems }: ManagerStatusResponse): readonly string[] {
  return problems
    .filter(({ kind }) => !kind?.includes("certificate") && kind !== "requests-failing")
    .filter(({ problem }) => !/^shop_db\.1 failed at least \d+ times in/.test(problem))
    .map(({ object, problem }) => `${object}: ${problem}`);
}
