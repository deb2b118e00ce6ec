/** Loads the code of off-site backups when a cluster first uses them. */
import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import { fail } from "@skein/common/result";
import { removeResticSessions } from "@skein/common/system/restic/leftovers";
import type { AccessResolver } from "../../replication/dependencies.ts";
import { readOffsitePlan } from "../../store/backups/offsite-plan.ts";
import type { ClusterView } from "../../store/view.ts";
import type { OffsiteAccess } from "./offsite-access.ts";
import type { OffsiteBackupDeps, OffsiteBackups } from "./offsite-backups.ts";

export class OffsiteLoader {
  readonly #deps: OffsiteBackupDeps;
  readonly #scratch: string;
  #loaded: Promise<OffsiteBackups> | undefined;

  constructor(deps: OffsiteBackupDeps, managerDirectory: string) {
    this.#deps = deps;
    this.#scratch = join(managerDirectory, "restic");
    void removeResticSessions(this.#scratch, deps.log);
  }

  async load(): Promise<OffsiteAccess> {
    return (await this.#load()).access;
  }

  readonly resolveAccess: AccessResolver = (job, done) => {
    this.load()
      .then((access) => access.resolve(job))
      .then(done, (error: unknown) => done(fail(errorMessage(error))));
  };

  startIfPlanned(view: ClusterView): void {
    if (readOffsitePlan(view) === undefined) return;
    this.#load().then(
      (backups) => backups.start(),
      (error) =>
        this.#deps.log.write("error", "off-site backup failed", { reason: errorMessage(error) }),
    );
  }

  #load(): Promise<OffsiteBackups> {
    this.#loaded ??= import("./offsite-backups.ts").then(
      ({ OffsiteBackups }) => new OffsiteBackups(this.#deps, this.#scratch),
    );
    return this.#loaded;
  }
}
