/**
 * Checks that a node can listen on its addresses, before it creates or joins a cluster. Otherwise
 * the process would exit after the cluster had already admitted it.
 */

import { createServer } from "node:net";
import { errorMessage } from "@skein/common/error-message";
import { fail, ok, type Result } from "@skein/common/result";

/** The error is a message for the user. */
export async function checkCanListen(
  host: string,
  ports: readonly number[],
): Promise<Result<void, string>> {
  for (const port of ports) {
    const code = await tryListen(host, port);
    if (code !== undefined) return fail(describeListenError(`${host}:${port}`, code));
  }
  return ok(undefined);
}

/** True for an address that no interface has, and for a name that resolves to such an address. */
export async function isForeignAddress(host: string): Promise<boolean> {
  return (await tryListen(host, 0)) === "EADDRNOTAVAIL";
}

function tryListen(host: string, port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", (error) => resolve(String(Reflect.get(error, "code") ?? error.message)));
    try {
      server.listen({ host, port }, () => server.close(() => resolve(undefined)));
    } catch (error) {
      resolve(errorMessage(error));
    }
  });
}

function describeListenError(address: string, code: string): string {
  const what = `Cannot listen on ${address}`;
  switch (code) {
    case "EADDRINUSE":
      return (
        `${what}: the address is already in use\n` +
        "Stop the other process, or choose another address with --advertise-addr."
      );
    case "EADDRNOTAVAIL":
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return (
        `${what}: it is not an address of this machine\nSpecify one with --advertise-addr, ` +
        "or with --listen-addr if other nodes use a different address."
      );
    default:
      return `${what}: ${code}`;
  }
}
