/** Serves the dashboard's page with an incident in place of a cluster. */
import type {
  DashboardRequest,
  DashboardResponse,
  DashboardServerMessage,
} from "@skein/dashboard/calls";
import { authenticateSocket, onClientMessage } from "../dashboard/clients.ts";
import { DASHBOARD_QUEUE_BYTES_MAX } from "../dashboard/limits.ts";
import { type DashboardListenOptions, serveDashboardSockets } from "../dashboard/serve.ts";
import type { ReplayDashboardSteps } from "./dashboard-steps.ts";

export function serveReplayDashboard(steps: ReplayDashboardSteps, options: DashboardListenOptions) {
  const { state, step } = steps.seek({ step: steps.initialStep });
  const opening = { rights: "look", state, replay: { incident: steps.incident, step } } as const;
  return serveDashboardSockets(options, (tokens) => (socket) => {
    const send = (message: DashboardServerMessage): void => {
      if (socket.bufferedAmount > DASHBOARD_QUEUE_BYTES_MAX) socket.terminate();
      else socket.send(JSON.stringify(message));
    };
    authenticateSocket(socket, tokens, () => {
      send({ kind: "welcome", now: Date.now(), ...opening });
      onClientMessage(socket, (message) => "do" in message && send(handleRequest(steps, message)));
    });
  });
}

function handleRequest(steps: ReplayDashboardSteps, request: DashboardRequest): DashboardResponse {
  const head = { kind: "answer", id: request.id } as const;
  if (request.do !== "seek") {
    const message = "Cannot do that: this is a replay, not a live cluster\nRun: skein dashboard";
    return { ...head, ok: false, message };
  }
  try {
    return { ...head, ok: true, value: steps.seek(request) };
  } catch (error) {
    return { ...head, ok: false, message: `Cannot show that step: ${String(error)}` };
  }
}
