/** The name server of the servers' network. Every name has the same address. */
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";

export const RESOLVED_ADDRESS = "192.0.2.7";
const HEADER_BYTES = 12;
/** A response without an error, with one question and one answer. */
const FLAGS_AND_COUNTS = Buffer.from("81800001000100000000", "hex");
/** The question's name, type A, class IN, not to be cached, four bytes of data. */
const RECORD = Buffer.from("c00c00010001000000000004", "hex");

export async function startNameServer(address: string): Promise<Socket> {
  const socket = createSocket("udp4", (query, from) => {
    const question = query.subarray(HEADER_BYTES, query.indexOf(0, HEADER_BYTES) + 5);
    const data = Buffer.from(RESOLVED_ADDRESS.split(".").map(Number));
    const parts = [query.subarray(0, 2), FLAGS_AND_COUNTS, question, RECORD, data];
    socket.send(Buffer.concat(parts), from.port, from.address);
  });
  await once(socket.bind(53, address), "listening");
  return socket;
}
