/** Keeps a node's addresses for services in a file, because tasks outlive their worker. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { errorMessage } from "@skein/common/error-message";
import type { Log } from "@skein/common/io/log";
import { type AddressBlock, assignSlots, mapSlots, NODE_VIPS_MAX } from "./node-addresses.ts";

export class NodeAddressFile {
  readonly #path: string;
  readonly #block: AddressBlock;
  readonly #log: Log;
  #slots: readonly string[];

  constructor(path: string, block: AddressBlock, log: Log) {
    this.#path = path;
    this.#block = block;
    this.#log = log;
    this.#slots = readSlots(path);
  }

  /** Returns the node's address for each of these virtual IPs, as far as its block has room. */
  assign(wanted: ReadonlySet<string>): ReadonlyMap<string, string> {
    const previous = this.#slots;
    this.#slots = assignSlots(previous, wanted);
    if (this.#slots.some((vip, at) => vip !== previous[at])) this.#save();

    return new Map([...mapSlots(this.#block, this.#slots)].filter(([vip]) => wanted.has(vip)));
  }

  /** Not synced: a sync would stall traffic, and no task survives a power cut. */
  #save(): void {
    try {
      writeFileSync(`${this.#path}.new`, this.#slots.join("\n"));
      renameSync(`${this.#path}.new`, this.#path);
    } catch (error) {
      const fields = { error: errorMessage(error) };
      this.#log.write("warn", "cannot save the addresses of services", fields);
    }
  }
}

function readSlots(path: string): readonly string[] {
  try {
    return readFileSync(path, "latin1").split("\n", NODE_VIPS_MAX);
  } catch {
    return []; // The node has not served a name yet.
  }
}
