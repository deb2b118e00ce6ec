/** Volumes, images, networks, secrets, configs and certificates, each as a table. */
import { useState } from "preact/hooks";
import { RESOURCE_KINDS, type ResourceKind, type ResourceRow } from "../details.ts";
import type { Figure } from "../model/figure.ts";
import { formatRoughAge } from "../model/format.ts";
import { isProblemOf } from "../model/problems.ts";
import { getRouteTitle } from "../model/route.ts";
import { compareByName } from "../model/tables.ts";
import { formatBytes, NO_VALUE } from "../model/usage.ts";
import { shortenDigests } from "../model/versions.ts";
import {
  formatLocalTime,
  RelativeTime,
  ScreenHeader,
  SearchField,
  StatusBadge,
  TabLinks,
  WarningList,
} from "./controls.tsx";
import { NotFoundMessage } from "./explanation.tsx";
import { FigureText } from "./figure.tsx";
import { NodeLink, ServiceLink } from "./link.tsx";
import { readPolled, useRefreshedQuery } from "./queries.ts";
import { shownState, shownTime } from "./store.ts";
import { DataTable, type TableColumn } from "./table.tsx";

/** Users that a row names. The filter finds the others. */
const USERS_MAX = 4;

type Column = TableColumn<ResourceRow & { readonly size: Figure }>;

const NAME: Column = { title: "Name", style: "long", value: ({ name }) => name };
const SIZE: Column = {
  title: "Size",
  style: "numeric",
  value: ({ bytes }) => bytes,
  cell: ({ bytes, size }) =>
    bytes === undefined ? NO_VALUE : <FigureText figure={size} format={formatBytes} />,
};
const CREATED: Column = {
  title: "Created",
  descending: true,
  value: ({ at }) => at,
  cell: ({ at }) => <RelativeTime at={at} />,
};
const UPDATED: Column = { ...CREATED, title: "Updated" };
const NODES: Column = {
  title: "Stored on",
  value: ({ nodes }) => nodes?.[0],
  cell: ({ nodes, condition }) =>
    condition === "node-removed"
      ? nodes?.join()
      : (nodes?.map((name) => <NodeLink key={name} name={name} />) ?? "cluster"),
};
const COPY_STATE: Column = {
  title: "State",
  value: ({ state }) => state,
  cell: ({ state = "ready", condition = "ready" }) =>
    condition === "retired" ? (
      state
    ) : (
      <StatusBadge label={state} tone={condition === "ready" ? "good" : "bad"} />
    ),
};
const USERS: Column = {
  title: "Used by",
  style: "long",
  value: ({ usedBy }) => usedBy[0] ?? "",
  cell: ({ usedBy }) => (
    <>
      {usedBy.length === 0 && NO_VALUE}
      {usedBy.slice(0, USERS_MAX).map((name) => (
        <ServiceLink key={name} name={name} />
      ))}
      {usedBy.length > USERS_MAX && <small> and {usedBy.length - USERS_MAX} more</small>}
    </>
  ),
};

interface View {
  readonly summary: string;
  /** How to create the first one. */
  readonly hint: string;
  readonly columns: readonly Column[];
}

const VIEWS: Readonly<Record<ResourceKind, View>> = {
  volumes: {
    summary: "on all nodes",
    hint: "Give a service one with --mount.",
    columns: [NODES, SIZE, COPY_STATE, CREATED],
  },
  backups: {
    summary: "and what they leave out",
    hint: "Nothing has written data yet.",
    columns: [
      NODES,
      SIZE,
      { title: "State", value: ({ state }) => state },
      { ...CREATED, title: "Off site" },
      { title: "Standby", cell: ({ standbyAt }) => <RelativeTime at={standbyAt} /> },
      { title: "Note", style: "long", value: ({ reason }) => reason },
    ],
  },
  images: {
    summary: "of the cluster and of single nodes",
    hint: "Run: skein image pull NAME",
    columns: [
      { title: "ID", cell: ({ id }) => <code>{shortenDigests(id)}</code> },
      NODES,
      SIZE,
      CREATED,
    ],
  },
  networks: {
    summary: "of the cluster",
    hint: "Run: skein network create NAME",
    columns: [
      { title: "Driver", value: ({ type }) => type },
      { title: "Subnets", value: ({ subnets }) => subnets?.join(", ") },
    ],
  },
  secrets: {
    summary: "names only",
    hint: "Run: skein secret create NAME FILE",
    columns: [UPDATED],
  },
  configs: {
    summary: "names only",
    hint: "Run: skein config create NAME FILE",
    columns: [UPDATED],
  },
  certificates: {
    summary: "for the HTTPS ports of services",
    hint: "Give a service one with --domain.",
    columns: [
      { title: "Status", cell: (row) => <CertificateStatus {...row} /> },
      {
        title: "Expires",
        value: ({ at }) => at,
        cell: ({ at }) => (at ? formatLocalTime(at) : NO_VALUE),
      },
      { title: "Renewal", value: ({ type }) => type },
    ],
  },
};

function CertificateStatus({ id, at }: ResourceRow) {
  if (at === undefined) return <StatusBadge label="not available" tone="bad" />;
  const leftMs = at - shownTime.value;
  if (leftMs <= 0) return <StatusBadge label="expired" tone="bad" />;
  const isDue = shownState.value?.cluster.problems.some((each) => isProblemOf(each, "secret", id));
  return <StatusBadge label={`${formatRoughAge(leftMs)} left`} tone={isDue ? "bad" : "good"} />;
}

const TABS = Object.fromEntries(
  RESOURCE_KINDS.map((name) => ({ screen: "resources", name }) as const).map((to) => [
    getRouteTitle(to),
    to,
  ]),
);

export function ResourcesScreen({ name }: { readonly name: string }) {
  const kind = RESOURCE_KINDS.find((known) => known === name);
  return kind === undefined ? <NotFoundMessage what={`list of ${name}`} /> : <List kind={kind} />;
}

function List({ kind }: { readonly kind: ResourceKind }) {
  const [filter, setFilter] = useState("");
  const result = useRefreshedQuery("resources", { kind });
  const { value, error } = result;
  const { summary, hint, columns } = VIEWS[kind];
  const title = getRouteTitle({ screen: "resources", name: kind });
  const rows = value?.rows
    .filter(({ name, nodes, usedBy }) =>
      [name, nodes, usedBy].join(" ").toLowerCase().includes(filter.toLowerCase()),
    )
    .map((row) => ({ ...row, size: readPolled("resources", result, row.bytes) }))
    .sort(compareByName);
  return (
    <>
      <ScreenHeader title={title} summary={summary}>
        <SearchField label={`Filter ${kind}`} onInput={setFilter} />
      </ScreenHeader>
      <TabLinks tabs={TABS} isCurrent={(to) => to === TABS[title]} />
      <WarningList texts={[error, ...(value?.notes ?? [])]} />
      {(rows ?? error) === undefined && <p class="placeholder">Loading…</p>}
      {rows && (
        <DataTable
          label={title}
          columns={[NAME, ...columns, ...(kind === "backups" ? [] : [USERS])]}
          rows={rows}
          empty={filter === "" ? `No ${kind} found. ${hint}` : "Nothing matches."}
        />
      )}
    </>
  );
}
