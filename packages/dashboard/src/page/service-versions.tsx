/** The versions of a service: what each changed, and a button to roll back to it. */
import type { ServiceVersion } from "../details.ts";
import { rollbackToVersionAction } from "../model/actions.ts";
import { simplifyChanges } from "../model/versions.ts";
import { ConfirmButton } from "./confirm.tsx";
import { RelativeTime, StatusBadge } from "./controls.tsx";
import { DataTable } from "./table.tsx";

export function RollbackButton({
  service,
  to,
}: {
  readonly service: string;
  readonly to: ServiceVersion;
}) {
  const { number } = to;
  const { rollbackChanges: changes = [], version: id } = to;
  return (
    <ConfirmButton
      action={rollbackToVersionAction(service, id)}
      question={`Roll back ${service} to version ${number} (ID ${id})?`}
    >
      <div>
        <Changes changes={changes} />
        {to.rollbackChanges?.length === 0 && "It has the same settings as the current version."}
      </div>
      <small>The command takes the version's ID.</small>
    </ConfirmButton>
  );
}

export function VersionTable({
  service,
  versions,
}: {
  readonly service: string;
  readonly versions: readonly ServiceVersion[];
}) {
  const rows = versions.map((row, at) => ({
    ...row,
    id: String(row.version),
    since: versions[at + 1]?.until,
  }));
  return (
    <DataTable
      label="Versions"
      rows={rows}
      empty=""
      columns={[
        { title: "Version", value: ({ number }) => number },
        { title: "ID", value: ({ version }) => version },
        { title: "Deployed", cell: ({ since }) => <RelativeTime at={since} /> },
        {
          title: "Changes",
          style: "long",
          cell: (row) => (row.number === 1 ? "Created" : <Changes changes={row.changes} />),
        },
        {
          title: "Action",
          style: "numeric",
          cell: (row) =>
            row.current || row.imageGone ? (
              <StatusBadge label={row.current ? "current" : "image gone"} tone="neutral" />
            ) : (
              <RollbackButton service={service} to={row} />
            ),
        },
      ]}
    />
  );
}

function Changes({ changes }: Pick<ServiceVersion, "changes">) {
  return (
    <>
      {simplifyChanges(changes).map(({ path, before, after, summary }) => (
        <p key={path} class="spec-change">
          <b>{path}</b>{" "}
          {(before ?? after) === undefined ? (
            summary || "changed"
          ) : (
            <code>
              <span>{before ?? "unset"} →</span> {after ?? "unset"}
            </code>
          )}
        </p>
      ))}
    </>
  );
}
