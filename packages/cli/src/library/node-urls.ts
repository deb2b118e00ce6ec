/** The URLs at which the single nodes of a test cluster serve a published port. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { getNodePortFile, SHARED_LOOPBACK } from "@skein/common/model/shared-loopback";
import { readClusterFile } from "../local/cluster-file.ts";
import { getNodeDirectory } from "../local/paths.ts";
import { findFreePort } from "./free-port.ts";

/** Call before the port is published: nodes that share an address get a port each. */
export async function assignNodeUrls(
  stateDir: string,
  published: number,
): Promise<Record<string, string>> {
  const file = readClusterFile(stateDir);
  if (!file.ok) throw new Error(file.error.message);

  const urls: Record<string, string> = {};
  for (const { name, address } of file.value.nodes) {
    let port = published;
    if (address === SHARED_LOOPBACK) {
      port = await findFreePort();
      writeFileSync(join(getNodeDirectory(stateDir, name), getNodePortFile(published)), `${port}`);
    }
    urls[name] = `http://${address}:${port}/`;
  }
  return urls;
}
