/** Stores the result of a manager's scheduled backup in its node's row. */
import type { CommandHandler } from "../draft.ts";

export const applyReportBackup: CommandHandler<"report-backup"> = (draft, { nodeId, report }) => {
  const node = draft.view.nodes.get(nodeId);
  if (node === undefined) draft.skip(nodeId, "node is gone");
  else draft.nodes.put({ ...node, backup: report });
  return draft.accept(nodeId);
};

export const applyReportOffsite: CommandHandler<"report-offsite"> = (
  draft,
  { nodeId, offsite },
) => {
  const node = draft.view.nodes.get(nodeId);
  if (node === undefined) draft.skip(nodeId, "node is gone");
  else draft.nodes.put({ ...node, offsite });
  return draft.accept(nodeId);
};
