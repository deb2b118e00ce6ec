/** Turns the nodes' request counters, which only grow, into the requests since the last poll. */
import type { TaskTraffic } from "@skein/common/model/traffic";
import type { RequestTally } from "@skein/common/model/trial";

type Counters = Partial<Omit<TaskTraffic, "task" | "service">>;

export interface Growth {
  /** The requests that are evidence. */
  readonly tally: RequestTally;
  /** All responses, which include a client's retries. */
  readonly responses: RequestTally;
}

export class CounterGrowth<Row extends Counters> {
  readonly #getKey: (row: Row) => string;
  /** By node id, and then by key. */
  readonly #last = new Map<string, ReadonlyMap<string, Row>>();

  constructor(getKey: (row: Row) => string) {
    this.#getKey = getKey;
  }

  /** `nodes` has the rows of each node that responded, by its id. A node's first rows are old. */
  read(nodes: ReadonlyMap<string, readonly Row[]>): readonly (Row & Growth)[] {
    return [...nodes].flatMap(([node, rows]) => {
      const current = new Map(rows.map((row) => [this.#getKey(row), row]));
      const last = this.#last.get(node) ?? current;
      this.#last.set(node, current);
      return [...current].map(([key, row]) => ({ ...row, ...measureGrowth(row, last.get(key)) }));
    });
  }
}

function measureGrowth(row: Counters, last: Counters = {}): Growth {
  // Counters start again when a worker restarts.
  const grown = (key: keyof Counters): number => Math.max(0, (row[key] ?? 0) - (last[key] ?? 0));
  const [failures, denied, missing] = [grown("failed"), grown("denied"), grown("missing")];
  return {
    tally: { requests: grown("answered") + failures, failures, denied, missing },
    responses: {
      requests: Math.max(grown("requests"), grown("errors")),
      failures: grown("errors"),
    },
  };
}
