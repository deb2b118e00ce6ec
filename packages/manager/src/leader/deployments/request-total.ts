/**
 * Adds up the visitors' requests from the start of a deployment to the end of its rollback. The
 * total is for the user, and decides nothing. So it includes the failures that are no evidence.
 */
import type { EntryCounts } from "@skein/common/api/site";
import type { SiteReport } from "@skein/common/model/site";
import type { RequestTally } from "@skein/common/model/trial";
import { CounterGrowth } from "../orchestrator/counter-growth.ts";
import { NO_REQUESTS, sumTallies } from "../orchestrator/trial-evidence.ts";
import type { DeploymentState } from "./observe.ts";
import { formatEntry, listStackServices } from "./site-entries.ts";

export class RequestTotal {
  readonly #growth = new CounterGrowth<EntryCounts>((row) => `${row.service} ${formatEntry(row)}`);
  #total: RequestTally | undefined;

  /** `nodes` has the rows of each node that responded, by its id. */
  poll(
    { view, stack, deployment }: DeploymentState,
    nodes: ReadonlyMap<string, readonly EntryCounts[]>,
  ): Pick<SiteReport, "total"> {
    const names = new Set(listStackServices(view, stack).map(({ spec }) => spec.name));
    const grown = this.#growth
      .read(nodes)
      .filter(({ service }) => names.has(service))
      .map(({ responses }) => responses);
    const before = this.#total ?? deployment.observed?.site?.total ?? NO_REQUESTS;
    const { requests, failures } = sumTallies([before, ...grown]);
    this.#total = { requests, failures };
    return { total: this.#total };
  }
}
