/** Lets `skein chaos` call the test's two functions. chaos/data-client.ts is the client. */
import { once } from "node:events";
import { createServer } from "node:http";
import { errorMessage } from "@skein/common/error-message";
import type { ChaosOptions, ChaosReplica } from "./declarations.ts";

type DataFunctions = Required<Pick<ChaosOptions, "write" | "list">>;

/** Returns the function that closes the socket. */
export async function serveDataFunctions(
  socketPath: string,
  functions: DataFunctions,
): Promise<() => void> {
  const server = createServer(({ url = "" }, response) => {
    const { pathname, searchParams: query } = new URL(url, "http://library");
    const replica: ChaosReplica = {
      name: query.get("replica") || undefined,
      // A function that never reads the address has not reached the replica.
      get address() {
        if (!response.headersSent) response.setHeader("skein-address", "read");
        return query.get("address") ?? "";
      },
    };
    const call =
      pathname === "/write"
        ? callWrite(functions, query.get("id") ?? "", replica)
        : callList(functions, replica);
    call.then(
      (body) => response.end(body),
      (error) => response.writeHead(500).end(errorMessage(error)),
    );
  });
  await once(server.listen(socketPath), "listening");
  return () => server.close().closeAllConnections();
}

async function callWrite(
  { write }: DataFunctions,
  id: string,
  replica: ChaosReplica,
): Promise<string> {
  const result = await write(id, replica);
  if (result === false) throw new Error("it returned false");
  // `fetch` resolves whatever the status is.
  const { ok, status } = Object(result);
  if (ok === false) throw new Error(`it returned status ${status}`);
  return "";
}

async function callList({ list }: DataFunctions, replica: ChaosReplica): Promise<string> {
  const result = await list(replica);
  if (typeof result === "string") return result;
  if (!(Symbol.iterator in Object(result))) throw new Error("it returned no array and no text");
  // A row may have a column that JSON cannot hold.
  return JSON.stringify([...result], (_, value) => (typeof value === "bigint" ? 0 : value));
}
