/** How workers receive a table that is longer than one message. */

import { serviceId } from "@skein/common/ids";
import { MESSAGE_BYTES_MAX } from "@skein/common/limits";
import { encode } from "@skein/common/wire/codec";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";
import { TableAssembler } from "@skein/worker/agent/table-assembler";
import { SessionStreams } from "@skein/worker/agent/versions";
import { expect } from "chai";
import { scene } from "../../api/scene.testing.ts";
import { BroadcastTable } from "./broadcast-table.ts";
import { routeTable } from "./routes.ts";

const ids = Array.from({ length: 60 }, (_, at) => `s${at + 10}`);
const rowOf = (id: string, version: number) => ({
  serviceId: serviceId(id),
  name: `${version}${"x".repeat(100_000)}`,
  ports: [],
  backends: [],
});
type Routes = Extract<MessageToWorker, { readonly kind: "routes" }>;

function routes(message: MessageToWorker): Routes {
  if (message.kind !== "routes") throw new Error(`not routes: ${message.kind}`);
  return message;
}

/**
 * Messages for 6 MB of routes: the full table, then an update that changes or removes every row.
 */
function longTable() {
  let rows = ids;
  let version = 1;
  const kind: typeof routeTable = {
    ...routeTable,
    listRows: () => rows.map((id) => rowOf(id, version)),
    findRow: (_view, id) => (rows.includes(id) ? rowOf(id, version) : undefined),
  };
  const { view } = scene();
  const table = new BroadcastTable(kind, view);
  const change = () => {
    [rows, version] = [ids.slice(1), 2];
    for (const id of ids) table.mark(serviceId(id));
    return table.flush(view).map(routes);
  };
  const full = table.complete().map(routes);
  return { messages: [full, change()] as const };
}

/** The rows that a worker ends up with if it applies each message separately. */
function appliedOneByOne(messages: readonly Routes[]) {
  const streams = new SessionStreams();
  const rows = new Map();
  for (const message of messages) {
    expect(streams.routes.follows(message), `version ${message.version}`).to.equal(true);
    if (message.complete) rows.clear();
    for (const row of message.put) rows.set(row.serviceId, row.name[0]);
    for (const id of message.remove) rows.delete(id);
  }
  return rows;
}

describe("a table longer than a message", () => {
  it("is split into messages within the size limit, both in full and as an update", () => {
    for (const messages of longTable().messages) {
      expect(messages.length).to.be.above(5);
      for (const item of messages) expect(encode(item).length).to.be.below(MESSAGE_BYTES_MAX);
    }
  });

  it("takes effect when its last part arrives", () => {
    const parts = new TableAssembler();
    const full = longTable()
      .messages.flat()
      .flatMap((item) => parts.join(item) ?? [])
      .map(routes);
    expect(full.map(({ put }) => put.length)).to.deep.equal([60, 59]);
    expect(appliedOneByOne(full).size).to.equal(59);
    expect(full.some((item) => "more" in item)).to.equal(false);
  });
});
