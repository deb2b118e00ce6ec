/** Route updates from the leader's table and encoder, through the worker's decoder. */
import { networkId, nodeId, type ServiceId, serviceId, taskId } from "@skein/common/ids";
import type { RouteBackend, ServiceRoute } from "@skein/common/model/routes";
import { ok } from "@skein/common/result";
import { deflateMessage, inflateMessage } from "@skein/common/system/link/deflate";
import { decode, encode } from "@skein/common/wire/codec";
import { type MessageToWorker, toWorkerSchema } from "@skein/common/wire/dispatch-messages";
import { RouteHistory } from "@skein/common/wire/route-history";
import { BroadcastTable } from "@skein/manager/leader/dispatcher/broadcast-table";
import { TableEncoder } from "@skein/manager/leader/table-encoder";
import type { ClusterView } from "@skein/manager/store/view";
import { decodeLeaderMessage } from "@skein/worker/agent/leader-links";
import { expect } from "chai";
import fc from "fast-check";

const VIEW = { index: 1 } as ClusterView;
const SIGNED = { certificate: "c", signature: "s" };

function task(at: number, listens?: number): RouteBackend {
  const where = { nodeId: nodeId(`n${at}`), dataAddress: `10.0.0.${at}:4789`, address: `a${at}` };
  return { taskId: taskId(`t${at}`), ...where, ...(listens ? { listens: [listens] } : {}) };
}

function route(name: string, lists: Partial<ServiceRoute>): ServiceRoute {
  return { serviceId: serviceId(name), name, ports: [], backends: [], ...lists, hostMode: true };
}

const tasks = (length: number) => Array.from({ length }, (_, at) => task(at));

class Leader {
  readonly #rows = new Map<ServiceId, ServiceRoute>();
  readonly #signed = new WeakMap<MessageToWorker, MessageToWorker>();
  readonly #encoder = new TableEncoder({
    deflate: deflateMessage,
    signTables: (message) => {
      const signed = this.#signed.get(message) ?? { ...message, signed: SIGNED };
      this.#signed.set(message, signed);
      return signed;
    },
  });
  readonly #table = new BroadcastTable<ServiceId, ServiceRoute>(
    {
      listRows: () => [],
      findRow: (_view, id) => this.#rows.get(id),
      getId: (row) => row.serviceId,
      message: (update) => ({ kind: "routes", ...update }),
    },
    VIEW,
  );
  workers: { readonly history: RouteHistory; bytes: number }[] = [];

  connect() {
    const worker = { history: new RouteHistory(), bytes: 0 };
    this.workers.push(worker);
    for (const message of this.#table.complete()) this.#send(message, worker);
    return worker;
  }

  set(id: string, row: ServiceRoute | undefined): void {
    if (row === undefined) this.#rows.delete(serviceId(id));
    else this.#rows.set(serviceId(id), row);
    this.#table.mark(serviceId(id));
  }

  flush(): number {
    const messages = this.#table.flush(VIEW);
    for (const message of messages) for (const worker of this.workers) this.#send(message, worker);
    return messages.length;
  }

  /** The signature covers each route's JSON text, so even the order of the keys must match. */
  #send(message: MessageToWorker, worker: Leader["workers"][number]): void {
    if (message.kind !== "routes") throw new Error("not routes");
    const bytes = this.#encoder.encode(message);
    worker.bytes = bytes.length;
    const whole = decode(toWorkerSchema, encode({ ...message, signed: SIGNED }));
    const got = decodeLeaderMessage(bytes, inflateMessage, worker.history);
    expect(whole.ok).to.equal(true);
    expect(JSON.stringify(got)).to.equal(JSON.stringify(whole));
  }
}

describe("route patches", () => {
  it("restore the leader's text on every worker, whenever it connects", () => {
    const list = fc.uniqueArray(fc.nat(8));
    const step = fc.oneof(
      fc.record({
        id: fc.nat(2),
        ids: list,
        cuts: fc.tuple(fc.nat(8), fc.nat(8)),
        port: fc.nat(2),
      }),
      fc.record({ remove: fc.nat(2) }),
      fc.constantFrom("flush", "flush", "connect", "connect", "disconnect"),
    );
    const property = fc.property(fc.array(step, { maxLength: 40, size: "max" }), (steps) => {
      const leader = new Leader();
      for (const one of steps) {
        if (one === "flush") leader.flush();
        else if (one === "disconnect") leader.workers = [];
        else if (typeof one === "string") leader.connect();
        else if ("remove" in one) leader.set(`s${one.remove}`, undefined);
        else {
          const backends = one.ids.map((at) => task(at, at % 2 === 0 ? one.port : 0));
          const [expected, suspects] = one.cuts.map((at) => backends.splice(at));
          const lists = {
            backends,
            ...(expected?.length ? { expected } : {}),
            ...(suspects?.length ? { suspects } : {}),
          };
          leader.set(`s${one.id}`, route(`s${one.id}`, lists));
        }
      }
    });
    fc.assert(property);
  });

  it("are short if one task of a hundred changes", () => {
    const leader = new Leader();
    const current = leader.connect();
    leader.set("s", route("s", { backends: tasks(100) }));
    leader.flush();
    expect(current.bytes).to.be.above(1000);
    leader.set("s", route("s", { backends: tasks(100).slice(1), suspects: [task(0, 80)] }));
    leader.flush();
    expect(current.bytes).to.be.below(400);
  });

  it("work for an update and a complete table in several parts", () => {
    const leader = new Leader();
    leader.connect();
    for (const length of [3, 4, 2]) {
      for (const id of ["a", "b", "c"]) {
        const aliases = ["x".repeat(9e5)];
        const attachments = [{ networkId: networkId("n"), network: "n", subnet: "s", aliases }];
        const names = { dnsrr: false, attachments, namedPorts: [] };
        leader.set(id, route(id, { names, backends: tasks(length) }));
      }
      expect(leader.flush()).to.be.above(1);
      leader.connect();
    }
  });

  it("are rejected without their base, or with a wrong or repeated position", () => {
    const update = { complete: false, remove: [], version: 2 };
    const restore = (base: number, backends: readonly unknown[]) => {
      const history = new RouteHistory();
      const put = [route("s", { backends: tasks(2) })];
      history.record({
        ...update,
        kind: "routes",
        complete: true,
        base: 0,
        version: 1,
        index: 1,
        put,
      });
      const patch = {
        ...update,
        kind: "routes-patch",
        base,
        index: 2,
        put: [{ ...put[0], backends }],
      };
      return decodeLeaderMessage(encode(patch), undefined, history);
    };
    const put = [route("s", { backends: [task(1), task(0)] })];
    expect(restore(1, [1, 0])).to.deep.equal(
      ok({ ...update, kind: "routes", base: 1, index: 2, put }),
    );
    expect(JSON.stringify(restore(0, [0]))).to.include("no routes of version 0");
    for (const wrong of [[2], [0, 0], [-1], [0.5], ["0"]]) {
      expect(restore(1, wrong).ok, `${wrong}`).to.equal(false);
    }
  });
});
