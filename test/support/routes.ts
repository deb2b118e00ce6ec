/** Waits until a published port works through every node. */
import { send } from "../failures/support/load.ts";
import { until } from "./wait.ts";

export interface RoutesOptions {
  readonly port: number;
  /** How many different tasks must respond through each node. They name themselves in brackets. */
  readonly tasks?: number;
  readonly limitMs: number;
}

/**
 * A command returns when the leader has the result, and a response on one address shows one node's
 * table. Each node gets its routes later, and may at first know only some of the tasks.
 */
export async function waitForRoutes(
  nodes: readonly { readonly address: string }[],
  { port, tasks = 1, limitMs }: RoutesOptions,
): Promise<void> {
  for (const { address } of nodes) {
    const responded = new Set<string>();
    await until(limitMs, `${address}:${port} routes to ${tasks} tasks`, async () => {
      const sent = await Promise.all(Array.from({ length: tasks }, () => send(address, port)));
      for (const { error, taskId } of sent) {
        if (error !== undefined) throw new Error(error);
        responded.add(taskId);
      }
      return responded.size >= tasks;
    });
  }
}
