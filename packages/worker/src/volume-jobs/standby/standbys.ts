/** The standbys of this node, and the transfers that they are receiving. */
import type { Readable, Writable } from "node:stream";
import { errorMessage } from "@skein/common/error-message";
import type { LinkAcceptor } from "@skein/common/io/network";
import { formatLinkRejection } from "@skein/common/model/message-codes";
import type { VolumeJobOf } from "@skein/common/model/volume-job";
import type { Snapshot } from "@skein/common/model/volume-set";
import { isDiskFullError } from "@skein/common/system/fs/no-space";
import { createLinkDuplex } from "@skein/common/system/link/link-duplex";
import type { Standbys } from "../interfaces.ts";
import { StandbyRefusal, TransferChannel } from "./channel.ts";
import type { StandbyDeps } from "./files.ts";
import { receivePatch } from "./receive.ts";
import { isListedSender, REFUSALS, type Sender } from "./rules.ts";
import { Standby } from "./standby.ts";

export class NodeStandbys implements Standbys {
  readonly #deps: StandbyDeps;
  readonly #abort = new AbortController();
  /** The standbys that something is using or waiting for. */
  readonly #open = new Map<string, { readonly standby: Standby; users: number }>();
  /** At most one for each standby. */
  readonly #transfers = new Map<string, Sender & { readonly channel: TransferChannel }>();
  #sources: readonly VolumeJobOf<"receive">[] = [];

  constructor(deps: StandbyDeps) {
    this.#deps = deps;
  }

  setSources(jobs: readonly VolumeJobOf<"receive">[]): void {
    const known = new Set(this.#sources.map(({ standbyId }) => standbyId));
    this.#sources = jobs;
    for (const [id, sender] of this.#transfers) {
      if (!isListedSender(jobs, sender)) this.#interrupt(id);
    }
    for (const { standbyId: id } of jobs) {
      if (!known.has(id)) this.#use(id, (standby) => standby.replay()).catch(() => undefined);
    }
  }

  read<T>(id: string, use: (directory: string, held: Snapshot) => Promise<T>): Promise<T> {
    return this.#use(id, (standby) => standby.read(use));
  }

  fill(id: string, write: (directory: string) => Promise<Snapshot>): Promise<Snapshot> {
    return this.take(id, this.#abort.signal, (standby) => standby.fill(write));
  }

  /** Ends a transfer that is in progress, and gives `work` the standby alone. */
  take<T>(id: string, signal: AbortSignal, work: (standby: Standby) => Promise<T>): Promise<T> {
    this.#interrupt(id);
    return this.#use(id, (standby) => standby.exclusive(signal, () => work(standby)));
  }

  /** The handler of `/standby?id=…&epoch=…`. */
  readonly accept: LinkAcceptor = ({ nodeId }, query) => {
    const sender = { nodeId, standbyId: query.get("id") ?? "", epoch: Number(query.get("epoch")) };
    const { stream, receiver } = createLinkDuplex();
    return this.receive(sender, stream, stream) ? receiver : formatLinkRejection(REFUSALS.unlisted);
  };

  /** Returns false if it refuses the sender. */
  receive(sender: Sender, input: Readable, output: Writable): boolean {
    if (!isListedSender(this.#sources, sender)) return false;
    const { standbyId: id } = sender;
    const channel = new TransferChannel(input, output, this.#deps.stallMs);
    this.#interrupt(id);
    this.#transfers.set(id, { ...sender, channel });
    void this.#serve(sender, channel).finally(() => {
      if (this.#transfers.get(id)?.channel === channel) this.#transfers.delete(id);
    });
    return true;
  }

  close(): void {
    this.setSources([]);
    this.#abort.abort(new Error("the node is stopping"));
  }

  async #serve({ standbyId, epoch }: Sender, channel: TransferChannel): Promise<void> {
    const { nodeName, root } = this.#deps;
    const place = `the standby on ${nodeName}`;
    try {
      const offer = await channel.read("offer");
      await this.#use(standbyId, async (standby) => {
        standby.onProgress = channel.showProgress;
        const receive = () => receivePatch(standby, channel, { offer, epoch });
        const { kind, warning } = await standby.exclusive(channel.signal, receive);
        const stored = { kind, ...(warning && { warning: `${place}: ${warning}` }) };
        await Promise.all([channel.finish(stored), standby.replay()]);
      });
    } catch (error) {
      const reason = `${place}: ${explainFailure(error, root)}`;
      await channel.finish({
        kind: "error",
        error: reason,
        isRefusal: error instanceof StandbyRefusal,
      });
    }
  }

  #interrupt(id: string): void {
    this.#transfers.get(id)?.channel.close();
  }

  async #use<T>(id: string, work: (standby: Standby) => Promise<T>): Promise<T> {
    const entry = this.#open.get(id) ?? {
      standby: new Standby(this.#deps, id, this.#abort.signal),
      users: 0,
    };
    this.#open.set(id, entry);
    entry.users += 1;
    try {
      return await work(entry.standby);
    } finally {
      entry.users -= 1;
      if (entry.users === 0) this.#open.delete(id);
    }
  }
}

export function explainFailure(error: unknown, root: string): string {
  const isRaw = isDiskFullError(error) && "code" in Object(error);
  return isRaw ? `the disk is full; free up space in ${root}` : errorMessage(error);
}
