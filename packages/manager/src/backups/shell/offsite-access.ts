/**
 * A manager's access to the destination. A node gets a password that opens one repository. It is
 * derived from the passphrase, so a restored cluster can read without writing a key.
 */
import { scrypt } from "node:crypto";
import { existsSync, promises as fs } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "@skein/common/error-message";
import {
  CLUSTER_REPOSITORY,
  type Destination,
  decodeDestination,
  locateRepository,
  OFFSITE_SECRET,
  type OffsiteSnapshot,
} from "@skein/common/model/offsite";
import { explainMissingRepository } from "@skein/common/model/offsite-destination";
import { getSecretAssociatedData } from "@skein/common/model/secret";
import type { RepositoryAccess, VolumeJobOf } from "@skein/common/model/volume-job";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { fail, ok, type Result } from "@skein/common/result";
import { eraseRepository } from "@skein/common/system/restic/checked-backup";
import {
  maybeCreateRepository,
  queryRestic,
  readRepositoryId,
  runLocking,
} from "@skein/common/system/restic/repository";
import { type Restic, withRestic } from "@skein/common/system/restic/restic";
import {
  BEYOND_REPAIR,
  ignoreResticError,
  isResticError,
} from "@skein/common/system/restic/restic-error";
import { listSetSnapshots } from "@skein/common/system/restic/set-history";
import * as v from "valibot";
import { readOffsitePlan } from "../../store/backups/offsite-plan.ts";
import type { ClusterView } from "../../store/view.ts";
import type { CaServer } from "../../trust/ca-server.ts";
import { listExclusiveRepositories } from "../deleted-sets.ts";

import { Verification, type VerificationDeps } from "./verification.ts";

export interface OffsiteAccessDeps {
  readonly view: ClusterView;
  readonly trust?: Pick<CaServer, "keyring"> | undefined;
  /** A directory for restic's temporary files. */
  readonly scratch: string;
  /** A verification has found the cluster's repository damaged. */
  onDamage(error: string): void;
}

type History = readonly (OffsiteSnapshot & { readonly repository: string })[];

/** Checks of a new destination that run, or whose result waits for its client, and for how long. */
const CREATIONS_MAX = 32;
const CREATION_TTL_MS = 60_000;
/** Clients hedge after a longer wait than this. */
const ERASE_WAIT_MS = 1000;

type Creation = Result<
  Destination,
  { readonly reason: string; readonly isWrongPassphrase: boolean }
>;

export class OffsiteAccess {
  readonly #deps: OffsiteAccessDeps;
  /** The repositories that are ready under `#planId`. */
  readonly #prepared = new Map<string, RepositoryAccess>();
  #planId: string | undefined;
  #verification: Verification | undefined;
  readonly #creations = new Map<string, Promise<Creation>>();
  readonly #preparing = new Map<string, Promise<Result<RepositoryAccess, string>>>();
  readonly #listings = new Map<string, Promise<Result<History, string>>>();
  readonly #erasures = new Map<string, Promise<Result<void, string>>>();
  /** Apart, so that a destination that does not respond keeps nobody from choosing another. */
  readonly #queues = {
    create: createQueue(),
    prepare: createQueue(),
    list: createQueue(),
    erase: createQueue(),
  };

  constructor(deps: OffsiteAccessDeps) {
    this.#deps = deps;
  }

  /** Throws if the cluster has none. */
  readDestination(): Destination {
    const { view, trust } = this.#deps;
    const secret = view.secretByName(OFFSITE_SECRET);
    const remedy = "Run: skein backup --to DESTINATION";
    if (secret === undefined) throw new Error(`the cluster has no off-site destination\n${remedy}`);
    if (trust === undefined) throw new Error("this manager holds no keys");
    const value = trust.keyring.unseal(getSecretAssociatedData(secret.id), secret.spec.data);
    if (!value.ok) throw new Error(value.error);
    const destination = decodeDestination(value.value);
    if (destination !== undefined) return destination;
    throw new Error(`secret ${OFFSITE_SECRET} is not a destination\n${remedy}`);
  }

  /** For a backup it creates the repository. For a restore it does not touch the destination. */
  resolve(job: VolumeJobOf<"backup" | "restore">): Promise<Result<RepositoryAccess, string>> {
    const { kind, repository } = job;
    if (kind === "restore") {
      return settle(async () => deriveNodeAccess(this.readDestination(), repository));
    }
    // The repository or one of its keys may have vanished.
    const hasFailed = this.#deps.view.volumeSets.get(job.setId)?.offsiteFailure;
    if (hasFailed || job.verifies || job.isRequested) this.#prepared.delete(repository);
    // Retries share an attempt, which bounds the queue. Another plan may have another destination.
    const key = `${readOffsitePlan(this.#deps.view)?.id} ${repository}`;
    const preparing =
      this.#preparing.get(key) ??
      this.#queues.prepare(() =>
        this.#prepare(repository).finally(() => this.#preparing.delete(key)),
      );
    this.#preparing.set(key, preparing);
    return preparing;
  }

  /**
   * Newest first within each repository. One that was never created has no snapshots. Read-only
   * clients may ask too, so one restic runs at a time, and equal requests that wait share it.
   */
  listHistory(repositories: readonly string[]): Promise<Result<History, string>> {
    const key = repositories.join();
    const listing =
      this.#listings.get(key) ??
      this.#queues.list(() => {
        this.#listings.delete(key);
        return this.#readHistory(repositories);
      });
    this.#listings.set(key, listing);
    return listing;
  }

  async #readHistory(repositories: readonly string[]): Promise<History> {
    const destination = this.readDestination();
    const history = [];
    for (const repository of repositories) {
      const access = locateRepository(destination, repository);
      const found = await withRestic(access, this.#options, listSetSnapshots).catch(
        async (error: unknown) => {
          if (!isResticError(error, "no-repository")) throw error;
          await this.check(destination);
          return [];
        },
      );
      history.push(...found.map((snapshot) => ({ ...snapshot, repository })));
    }
    return history;
  }

  /** Deletes a set's snapshots. Undefined while that runs: the caller then asks again. */
  async erase(set: VolumeSet): Promise<Result<void, string> | undefined> {
    const key = `${set.id} ${set.version}`;
    const erasure = this.#erasures.get(key) ?? this.#queues.erase(() => this.#erase(set));
    this.#erasures.set(key, erasure);
    const result = await Promise.race([erasure, sleep(ERASE_WAIT_MS, undefined)]);
    if (result !== undefined) this.#erasures.delete(key);
    return result;
  }

  async #erase(set: VolumeSet): Promise<void> {
    const destination = this.readDestination();
    await this.check(destination);
    for (const repository of listExclusiveRepositories(this.#deps.view, set)) {
      const access = locateRepository(destination, repository);
      await withRestic(access, this.#options, eraseRepository).catch(
        ignoreResticError("no-repository"),
      );
    }
  }

  /**
   * Creates the cluster repository unless it exists, and proves that it can be written to. Calls
   * with one `id` share one attempt.
   */
  create(id: string, destination: Destination): Promise<Creation> {
    let isWrongPassphrase = false;
    const open = async (restic: Restic): Promise<Destination> => {
      await maybeCreateRepository(restic, () => setAside(restic.url)).catch((error: unknown) => {
        if (!isResticError(error, "wrong-password")) throw error;
        isWrongPassphrase = true;
        const remedy = "Give the passphrase of the backups there. A new one needs another path.";
        throw new Error(`${error.message}\n${remedy}`);
      });
      await runLocking(restic, ["list", "keys"]);
      return { ...destination, repositoryId: await readRepositoryId(restic) };
    };
    const known = this.#creations.get(id);
    if (known !== undefined) return known;
    if (this.#creations.size >= CREATIONS_MAX) {
      const reason = "too many destinations are being checked\nTry again later.";
      return Promise.resolve(fail({ reason, isWrongPassphrase }));
    }
    const access = locateRepository(destination, CLUSTER_REPOSITORY);
    const created = this.#queues
      .create(() => withRestic(access, this.#options, open))
      .then((result) => (result.ok ? result : fail({ reason: result.error, isWrongPassphrase })));
    this.#creations.set(id, created);
    void created.then(() => setTimeout(() => this.#creations.delete(id), CREATION_TTL_MS).unref());
    return created;
  }

  /**
   * Throws unless this manager finds the repository that `create` found. Nothing else creates it,
   * so backups never go to the local disk under a file server's empty mount point.
   */
  async check(destination: Destination, signal?: AbortSignal): Promise<void> {
    const access = locateRepository(destination, CLUSTER_REPOSITORY);
    const options = { ...this.#options, ...(signal && { signal }) };
    const found = await withRestic(access, options, readRepositoryId).catch(
      ignoreResticError("no-repository"),
    );
    if (found !== undefined && found === (destination.repositoryId ?? found)) return;
    throw new Error(explainMissingRepository(access.url));
  }

  /** One runs at a time, and requests that come meanwhile share it. */
  verify(id: string, onSetDamage: VerificationDeps["onSetDamage"]): Verification {
    let known = this.#verification;
    if (known === undefined || (known.state.isDone && !known.requests.has(id))) {
      known = new Verification({ ...this.#deps, destination: this.readDestination(), onSetDamage });
    }
    known.requests.add(id);
    this.#verification = known;
    return known;
  }

  get #options(): { readonly scratch: string } {
    return { scratch: this.#deps.scratch };
  }

  async #prepare(repository: string): Promise<RepositoryAccess> {
    const plan = readOffsitePlan(this.#deps.view);
    if (plan === undefined) throw new Error("off-site backups are off");
    if (plan.id !== this.#planId) this.#prepared.clear();
    this.#planId = plan.id;
    const known = this.#prepared.get(repository);
    if (known !== undefined) return known;
    const destination = this.readDestination();
    const node = await deriveNodeAccess(destination, repository);
    const access = locateRepository(destination, repository);
    const tryKey = (by: RepositoryAccess, read: typeof readKeyId) =>
      withRestic(by, this.#options, read).catch(
        ignoreResticError("no-repository", "wrong-password", "damaged"),
      );
    const addKey = (by: RepositoryAccess, { password: input }: RepositoryAccess) =>
      withRestic(by, this.#options, (restic) => runLocking(restic, ["key", "add"], { input }));
    const hasOwnKey = (await tryKey(access, readRepositoryId)) !== undefined;
    const found = await tryKey(node, readKeyId);
    // A backup that only the node's key opens would be of no use.
    if (found !== undefined && !hasOwnKey) await addKey(node, access);
    else if (!hasOwnKey) {
      await this.check(destination);
      await setAside(access.url);
      await withRestic(access, this.#options, maybeCreateRepository).catch((error: unknown) => {
        throw new Error(`${errorMessage(error)}\n${BEYOND_REPAIR}`);
      });
    }
    if (found === undefined) await addKey(access, node);
    const keyId = found ?? (await withRestic(node, this.#options, readKeyId));
    const prepared = { ...node, environment: { ...node.environment, RESTIC_KEY_HINT: keyId } };
    this.#prepared.set(repository, prepared);
    return prepared;
  }
}

/** Nothing can be read without a config and a key, but the user may have a copy of those. */
async function setAside(url: string): Promise<void> {
  if (existsSync(`${url}/snapshots`)) await fs.rename(url, `${url}.damaged-${Date.now()}`);
}

/**
 * Empty if restic has opened the repository but cannot lock it: 0.14 ignores `--no-lock` here. The
 * ID is only a hint, and it takes the node's job to remove a dead lock or make room.
 */
async function readKeyId(restic: Restic): Promise<string> {
  const schema = v.array(v.object({ id: v.string(), current: v.boolean() }));
  const listing = queryRestic(restic, ["key", "list"], schema);
  const keys = await listing.catch(ignoreResticError("locked", "full"));
  return keys?.find(({ current }) => current)?.id ?? "";
}

/** As costly as restic's own keys, so a node's password is no shortcut to the passphrase. */
const NODE_KEY_COST = { N: 2 ** 15, r: 8, p: 3, maxmem: 64 * 1024 * 1024 };

function deriveNodeAccess(destination: Destination, repository: string): Promise<RepositoryAccess> {
  return new Promise((resolve, reject) => {
    scrypt(
      destination.password,
      `skein node key ${repository}`,
      32,
      NODE_KEY_COST,
      (error, key) => {
        if (error !== null) reject(error);
        else
          resolve({ ...locateRepository(destination, repository), password: key.toString("hex") });
      },
    );
  });
}

/** Runs one at a time: two `restic init` of a repository would damage it, and each takes 50 MB. */
function createQueue(): <T>(run: () => Promise<T>) => Promise<Result<T, string>> {
  let last: Promise<unknown> = Promise.resolve();
  return (run) => {
    const result = last.then(() => settle(run));
    last = result;
    return result;
  };
}

function settle<T>(run: () => Promise<T>): Promise<Result<T, string>> {
  return run().then(ok, (error: unknown) => fail(errorMessage(error)));
}
