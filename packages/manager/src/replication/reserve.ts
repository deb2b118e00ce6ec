/** Decides which commands may use the log's reserve, so that a full disk can be freed. */
import type { Command } from "../store/command.ts";

/**
 * `removal`: a user frees space. `follow-up`: a node or a controller completes a removal.
 * Follow-ups also have other causes, such as a flapping health check, and could use up the reserve.
 */
export type ReserveUse = "removal" | "follow-up" | "none";

export function classifyReserveUse(command: Command, isFromClient: boolean): ReserveUse {
  switch (command.kind) {
    case "remove-service":
    case "remove-bundle":
    case "remove-config":
    case "remove-secret":
    case "remove-network":
    // A node learns of removals only through a session.
    case "join-node":
    // The leader of an old cluster writes nothing else before it.
    case "raise-version":
      return "removal";
    case "write-stack":
      return command.revision === undefined ? "removal" : "none";
    case "change-images":
      return ["remove", "evict"].includes(command.change.action) ? "removal" : "none";
    // These hold the number of backups to keep, and the copies of volumes to discard.
    case "set-trust":
    case "write-volume-sets":
      return isFromClient ? "removal" : "follow-up";
    case "remove-slots":
    case "set-desired":
    case "report-tasks":
    case "end-tasks":
    case "delete-tasks":
    case "forget-service":
    case "forget-network":
    case "describe-node":
    case "set-attachments":
    case "report-volumes":
    case "report-backup":
      return "follow-up";
    default:
      return "none";
  }
}
