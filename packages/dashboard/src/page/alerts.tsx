/** The cluster's current problems, and the webhooks that receive them. */
import type { AlertWebhook } from "../details.ts";
import { formatCount, formatRoughAge } from "../model/format.ts";
import { listDashboardProblems } from "../model/problems.ts";
import type { DashboardProblem, DashboardState } from "../protocol.ts";
import { ScreenHeader, StatusBadge, WarningList } from "./controls.tsx";
import { NodeLink, ServiceLink } from "./link.tsx";
import { useRefreshedQuery } from "./queries.ts";
import { DataTable, type TableColumn } from "./table.tsx";

const PROBLEM_COLUMNS: readonly TableColumn<DashboardProblem>[] = [
  {
    title: "Severity",
    value: ({ severity }) => severity,
    cell: ({ severity = "problem" }) => (
      <StatusBadge label={severity} tone={severity === "warning" ? "neutral" : "bad"} />
    ),
  },
  {
    title: "Subject",
    value: ({ object }) => object,
    cell: ({ object }) => {
      const [, kind, name] = /^(service|job|node) (.+)$/.exec(object) ?? [];
      if (name === undefined) return object;
      return kind === "node" ? <NodeLink name={name} /> : <ServiceLink name={name} />;
    },
  },
  { title: "Problem", style: "long", cell: ({ text }) => text },
  { title: "Remedy", style: "long", cell: ({ remedy }) => remedy },
];

const WEBHOOK_COLUMNS: readonly TableColumn<AlertWebhook>[] = [
  { title: "Name", value: ({ name }) => name },
  { title: "Format", value: ({ format }) => format },
  { title: "Delay", cell: ({ delayMs }) => formatRoughAge(delayMs) },
  {
    title: "Firing",
    style: "long",
    cell: ({ firing }) =>
      firing.map(({ kind, subject }) => `${kind} ${subject}`).join(", ") || "none",
  },
  {
    title: "Delivery error",
    style: "long",
    cell: ({ error }) => (error ? <span class="bad">{error}</span> : "none"),
  },
];

export function AlertsScreen({ state }: { readonly state: DashboardState }) {
  const { value, error } = useRefreshedQuery("webhooks", {});
  const problems = listDashboardProblems(state).map((row, at) => ({ ...row, id: String(at) }));
  const isUnknown = state.cluster.stale ?? state.cluster.unchecked;
  const summary = formatCount(problems.length, isUnknown ? "known problem" : "current problem");
  return (
    <>
      <ScreenHeader title="Alerts" summary={summary} />
      <DataTable
        label="Problems"
        columns={PROBLEM_COLUMNS}
        rows={problems}
        empty={isUnknown ? "The cluster's state is unknown." : "The cluster reports no problems."}
      />
      <h2>Webhooks</h2>
      <WarningList texts={[error]} />
      {value && (
        <DataTable
          label="Webhooks"
          columns={WEBHOOK_COLUMNS}
          rows={value.map((row) => ({ ...row, id: row.name }))}
          empty="Nobody is notified of problems. Run: skein alert add URL"
        />
      )}
    </>
  );
}
