/** Keeps a node's addresses for services in a file, because tasks outlive their worker. */
import { readFileSync } from "node:fs";
import type { Log } from "@skein/common/io/log";
import { saveFile } from "@skein/common/system/fs/background-writes";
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
    if (this.#slots.some((vip, at) => vip !== previous[at]))
      saveFile(this.#path, this.#slots.join("\n"), this.#log);

    return new Map([...mapSlots(this.#block, this.#slots)].filter(([vip]) => wanted.has(vip)));
  }
}

function readSlots(path: string): readonly string[] {
  try {
    return readFileSync(path, "latin1").split("\n", NODE_VIPS_MAX);
  } catch {
    return []; // The node has not served a name yet.
  }
}
