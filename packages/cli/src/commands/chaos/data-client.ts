/** Writes an ID to the app and lists the stored IDs: by commands, or by the library's functions. */
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { errorMessage } from "@skein/common/error-message";
import { fail, ok, type Result } from "@skein/common/result";
import type { Steering } from "../../local/steering.ts";
import type { ChaosFlags } from "./flags.ts";
import type { Route } from "./routes.ts";
import { runUserCommand, TIMED_OUT, USER_COMMAND_TIMEOUT_MS } from "./user-command.ts";

export interface DataRun {
  /** An error continues a sentence that begins with "the write" or "the list". */
  readonly output: Result<string, string>;
  /** It used the route's replica and no other, as far as can be seen. */
  readonly isOnRoute: boolean;
  /** It reached the replica, but a connection of unknown origin may have been its own too. */
  readonly isUncertain?: boolean;
}

export interface DataCommand {
  /** True if it is known to connect to the route's address, and not to the printed URL. */
  readonly namesAddress: boolean;
  run(route: Route, signal: AbortSignal, id?: string): Promise<DataRun>;
}

export interface DataClient {
  readonly write: DataCommand;
  readonly list: DataCommand;
  /** How the user can make them reach single replicas. */
  readonly remedy: string;
}

export function hasDataClient({ write }: ChaosFlags): boolean {
  return write !== undefined || process.env["SKEIN_DATA_SOCKET"] !== undefined;
}

export function createDataClient(
  { write = "", list = "" }: ChaosFlags,
  steering: Result<Steering, string>,
): DataClient {
  const socket = process.env["SKEIN_DATA_SOCKET"];
  if (socket !== undefined) {
    const remedy = "Let write and list connect to the address in their last argument.";
    return { write: wrapFunction(socket, "write"), list: wrapFunction(socket, "list"), remedy };
  }

  const wrap = (command: string) => wrapCommand(command, steering.ok ? steering.value : undefined);
  const remedy = steering.ok
    ? "Use $SKEIN_ADDRESS in --write and --list, and name the service that they connect to."
    : `Use $SKEIN_ADDRESS in --write and --list, because ${steering.error}.`;
  return { write: wrap(write), list: wrap(list), remedy };
}

function wrapCommand(command: string, steering: Steering | undefined): DataCommand {
  const namesAddress = /\$\{?SKEIN_ADDRESS\b/.test(command);
  const run: DataCommand["run"] = async ({ replica, address }, signal, id) => {
    const variables = { SKEIN_ID: id, SKEIN_ADDRESS: address };
    const steered = replica === undefined ? undefined : steering?.beginRun(replica);
    const output = await runUserCommand(command, signal, variables, (pid) => steered?.started(pid));
    const outcome = await steered?.end();
    return {
      output,
      isOnRoute: namesAddress || outcome === "whole",
      isUncertain: outcome === "part",
    };
  };
  return { namesAddress, run };
}

/** library/data-server.ts is the other end. Nothing can steer the connections of a function. */
function wrapFunction(socketPath: string, name: "write" | "list"): DataCommand {
  let readsAddress = false;
  const run: DataCommand["run"] = async ({ replica = "", address = "" }, signal, id = "") => {
    const path = `/${name}?${new URLSearchParams({ id, replica, address })}`;
    const call = request({ socketPath, path, method: "POST", agent: false, signal }).end();
    call.setTimeout(USER_COMMAND_TIMEOUT_MS, () => call.destroy(new Error(TIMED_OUT)));
    // An abort in the middle of the body also ends `text`.
    call.on("error", () => undefined);
    try {
      const [response]: IncomingMessage[] = await once(call, "response");
      const body = response ? await text(response) : "";
      const isOnRoute = response?.headers["skein-address"] === "read";
      readsAddress ||= isOnRoute;
      return {
        output: response?.statusCode === 200 ? ok(body) : fail(`failed: ${body}`),
        isOnRoute,
      };
    } catch (error) {
      return { output: fail(errorMessage(error)), isOnRoute: readsAddress };
    }
  };
  return {
    get namesAddress() {
      return readsAddress;
    },
    run,
  };
}
