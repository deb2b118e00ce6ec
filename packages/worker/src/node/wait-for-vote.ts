/** A manager's join is complete when it votes. Until then it copies the cluster's state. */
import { tryParseJson } from "@skein/common/json";
import type { NodeConfig } from "@skein/common/model/node-config";
import { fetchHttpText } from "@skein/common/system/http/client";
import { pollUntil } from "@skein/common/system/poll";
import * as v from "valibot";

/** How long `swarm join` waits for the vote. The manager goes on trying afterwards. */
const JOIN_VOTE_TIMEOUT_MS = 40_000;

const statusSchema = v.object({
  members: v.array(v.object({ nodeId: v.string(), voter: v.boolean() })),
});

/** Resolves to an error for the user if this node's manager has no vote in time. */
export async function waitForVote({
  apiSocket,
  nodeId,
  address,
  managerPort,
}: NodeConfig): Promise<string | undefined> {
  const signal = AbortSignal.timeout(JOIN_VOTE_TIMEOUT_MS);
  const votes = async (): Promise<boolean> => {
    const response = await fetchHttpText({
      socketPath: apiSocket,
      path: "/skein/v1/status",
      agent: false,
      signal,
    });
    const status = response.ok && tryParseJson(response.value.text);
    return (
      v.is(statusSchema, status) &&
      status.members.some((member) => member.nodeId === nodeId && member.voter)
    );
  };
  if (await pollUntil(votes, { timeoutMs: JOIN_VOTE_TIMEOUT_MS, intervalMs: 100 }))
    return undefined;
  return (
    "this manager was admitted, but has no vote yet, and goes on trying\n" +
    `Check that the managers reach ${address}:${managerPort}. ` +
    "To give up, run: skein swarm leave --force"
  );
}
