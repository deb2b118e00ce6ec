/** Made-up states of the screens for daily work: healthy and broken, with 3 and 200 services. */
import type { ClusterUsage, EndedTask, ResourceKind, ResourceRow } from "@skein/dashboard/details";
import { encodeLogViewLine } from "@skein/dashboard/model/log-lines";
import type { DashboardService, DashboardState, RowsByKey } from "@skein/dashboard/protocol";
import type { DashboardFixture } from "./fixtures.ts";
import { NOW, type SceneOptions, scene } from "./scene.ts";

const GIB = 2 ** 30;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const DIGEST = `sha256:${"0c31de9c890d2de0".repeat(4)}`;
const OLD_DIGEST = `sha256:${"9568b02916c294dd".repeat(4)}`;
const EXIT = "task: non-zero exit (1)";
const LAST_RUN = NOW - 12 * HOUR_MS - 520_000;
const JOB = {
  state: "complete",
  completed: 1,
  total: 1,
  at: LAST_RUN,
  next: LAST_RUN + DAY_MS,
} as const;

function mapRows<Row>(rows: RowsByKey<Row>, change: (row: Row) => Row): RowsByKey<Row> {
  return Object.fromEntries(Object.entries(rows).map(([key, row]) => [key, change(row)]));
}

function describeService(row: DashboardService): DashboardService {
  const [stack = "", part] = row.name.split("_");
  const image =
    part === "db" || part === undefined
      ? `postgres:17@${OLD_DIGEST}`
      : `${stack}-app:1.4@${DIGEST}`;
  return part === undefined ? { ...row, image, mode: "job", job: JOB } : { ...row, image, stack };
}

function buildRemoteState(
  more: NonNullable<SceneOptions["services"]>,
  workers: number,
): DashboardState {
  const state = scene({
    workers,
    services: [["backup", 0, 0], ["shop_db", 1, 0], ["shop_web", 3, 38], ...more],
  });
  return {
    ...state,
    cluster: { ...state.cluster, name: "production", local: false },
    nodes: mapRows(state.nodes, ({ local: _local, ...node }) => ({
      ...node,
      address: node.address.replace("127.0.1", node.role === "manager" ? "10.0.0" : "10.0.1"),
    })),
    services: mapRows(state.services, describeService),
  };
}

function breakState(state: DashboardState): DashboardState {
  const problems = [
    {
      kind: "crash-loop",
      severity: "critical",
      object: "service shop_web",
      text: `shop_web.1 failed 12 times in a row: ${EXIT}`,
      remedy: "skein logs shop_web",
    },
    {
      kind: "node-down",
      severity: "warning",
      object: "node worker-3",
      text: "it is down: no heartbeat",
      remedy: "check the machine and its network",
    },
  ];
  return {
    ...state,
    cluster: { ...state.cluster, problems },
    rates: [],
    nodes: mapRows(state.nodes, (node) => (node.id === "w3" ? { ...node, state: "down" } : node)),
    services: mapRows(state.services, (row) =>
      row.name === "shop_web" ? { ...row, running: 0, problem: "crash-loop" } : row,
    ),
    tasks: mapRows(state.tasks, (task) =>
      task.service === "shop_web"
        ? { ...task, node: "w1", state: "failed", error: EXIT, since: NOW - 4000 }
        : task,
    ),
  };
}

function buildUsage({ nodes, tasks }: DashboardState): ClusterUsage {
  const machines = Object.values(nodes).map(({ id, state }, at) => [
    id,
    state === "down"
      ? { missing: "node is down" }
      : {
          build: "0.2.0",
          cpu: { used: 0.2 + ((at * 0.7) % 3), total: 4 },
          memory: { used: (2 + ((at * 2.3) % 12)) * GIB, total: 16 * GIB },
          disk: { used: (id === "w2" ? 148 : 20 + ((at * 17) % 90)) * GIB, total: 160 * GIB },
        },
  ]);
  const running = Object.values(tasks)
    .filter(({ state }) => state === "running")
    .map(({ id }, at) => [
      id,
      {
        cores: 0.02 + (at % 7) * 0.04,
        memoryBytes: (90 + (at % 11) * 23) * 2 ** 20,
        diskBytes: 48_000 * (at + 1),
      },
    ]);
  return { machines: Object.fromEntries(machines), tasks: Object.fromEntries(running) };
}

function buildLog(texts: readonly string[]): string {
  const time = (at: number): string => new Date(NOW - (texts.length - at) * 1700).toISOString();
  return texts
    .map((text, at) =>
      encodeLogViewLine({ time: time(at), task: `shop_web.${1 + (at % 3)}`, text }),
    )
    .join("");
}

const CONFIG = {
  image: `shop-app:1.4@${DIGEST}`,
  command: ["node", "server.js", "--title", "The shop"],
  urls: ["https://shop.example/"],
  ports: ["443:3000/tcp"],
  mounts: ["/app/uploads (volume shop_uploads)"],
  networks: ["shop_default"],
  constraints: [],
  limits: ["512 MiB of memory"],
  reservations: [],
  secrets: ["shop_db_password"],
  configs: [],
  variableCount: 2,
};

const ANSWERS: NonNullable<DashboardFixture["answers"]> = {
  logs: {},
  config: CONFIG,
  explain: { lines: ["3 of 3 running"] },
  variables: ["DATABASE_HOST=db", "NODE_ENV=production"],
  endedTasks: { tasks: [], notes: [] },
  story: {
    steps: ["pending", "starting", "running"].map((state, at) => ({
      id: "t",
      node: "w1",
      state,
      at: NOW - 601_400 + at * 200,
    })),
  },
  webhooks: [],
  revisions: [3, 2, 1].map((number) => ({
    number,
    at: NOW - (4 - number) * DAY_MS,
    note: "",
    abandoned: number === 2,
  })),
  versions: {
    versions: [
      {
        version: 1326,
        number: 3,
        current: true,
        changes: [
          { path: "TaskTemplate.ContainerSpec.Env", summary: "DATABASE_HOST changed" },
          ...["Labels.com.docker.stack.image", "TaskTemplate.ContainerSpec.Image"].map((path) => ({
            path,
            before: `"shop-app:1.3@${OLD_DIGEST}"`,
            after: `"${CONFIG.image}"`,
          })),
        ],
      },
      {
        version: 83,
        number: 2,
        current: false,
        until: NOW - 700_000,
        changes: [{ path: "Mode.Replicated.Replicas", before: "2", after: "3" }],
      },
      { version: 41, number: 1, current: false, until: NOW - 3 * DAY_MS, changes: [] },
    ],
  },
};

function show(
  state: DashboardState,
  path: string,
  rest: Partial<DashboardFixture> = {},
): DashboardFixture {
  const answers = { ...ANSWERS, usage: buildUsage(state), ...rest.answers };
  return {
    messages: [{ kind: "welcome", rights: "full", now: NOW, state }],
    now: NOW,
    path,
    ...rest,
    answers,
  };
}

const STACKS = ["billing", "blog", "chat", "crm", "docs", "mail", "search", "wiki"];
const healthy = buildRemoteState([], 3);
const broken = breakState(healthy);
const large = buildRemoteState(
  Array.from({ length: 197 }, (_, at) => [
    `${STACKS[at % STACKS.length]}_api-${1 + (at >> 3)}`,
    1 + (at % 4),
    at % 9 === 0 ? at : 0,
  ]),
  20,
);

function showResources(
  kind: ResourceKind,
  rows: readonly (Partial<ResourceRow> & { name: string })[],
): DashboardFixture {
  const resources = {
    rows: rows.map((row) => ({ id: row.name, at: NOW - 9 * DAY_MS, usedBy: ["shop_web"], ...row })),
    notes: kind === "volumes" ? ["Data is missing from worker-3: node is down"] : [],
  };
  return show(kind === "volumes" ? broken : healthy, `/resources/${kind}`, {
    answers: { resources },
  });
}

const runs = Array.from(
  { length: 7 },
  (_, at): EndedTask => ({
    id: `run${at}`,
    name: "backup.0",
    node: "worker-1",
    ...(at === 2 ? { state: "failed", error: EXIT } : { state: "complete" }),
    createdAt: LAST_RUN - at * DAY_MS - 46_000,
    endedAt: LAST_RUN - at * DAY_MS - at * 1000,
  }),
);
const crashes = runs.map((run, at) => ({
  ...run,
  name: "shop_web.1",
  state: "failed",
  error: EXIT,
  createdAt: NOW - 4300 - at * 9000,
  endedAt: NOW - 4000 - at * 9000,
}));

export const OPERATIONS_FIXTURES: Readonly<Record<string, DashboardFixture>> = {
  services: show(healthy, "/services"),
  "services-broken": show(broken, "/services"),
  "many-services-table": show(breakState(large), "/services"),
  stack: show(healthy, "/stack/shop"),
  "service-healthy": show(healthy, "/service/shop_web", { press: ["Show 2 variables"] }),
  "service-scale": show(healthy, "/service/shop_web", { press: ["Scale"] }),
  "service-crashing": show(broken, "/service/shop_web", {
    answers: { endedTasks: { tasks: crashes, notes: [] }, explain: { lines: ["0 of 3 running"] } },
    log: buildLog([
      "connecting to the database",
      "Error: getaddrinfo ENOTFOUND database",
      "    at connect (/app/db.js:14:9)",
    ]),
  }),
  versions: show(healthy, "/service/shop_web/versions"),
  "job-runs": show(healthy, "/service/backup", {
    answers: {
      endedTasks: { tasks: runs, notes: [] },
      explain: { lines: ["completed 12 hours ago"] },
      config: {
        ...CONFIG,
        command: ["pg_dump", "shop"],
        schedule: "0 3 * * *",
        urls: [],
        ports: [],
      },
    },
  }),
  logs: show(healthy, "/service/shop_web/logs", {
    log: buildLog(
      Array.from({ length: 40 }, (_, at) =>
        at % 9 === 4
          ? `order ${5200 + at} paid`
          : `GET /products/${(at * 37) % 500} 200 ${3 + (at % 8)} ms`,
      ),
    ),
  }),
  "task-usage": show(healthy, "/task/shop_web.1"),
  nodes: show(broken, "/nodes"),
  "many-nodes-table": show(large, "/nodes"),
  "node-usage": show(healthy, "/node/worker-1", {
    answers: { explain: { lines: ["ready since 20 min ago"] } },
  }),
  "node-down": show(broken, "/node/worker-3", {
    answers: { explain: { lines: ["down since 20 min ago"] } },
  }),
  volumes: showResources("volumes", [
    { name: "shop_data", nodes: ["worker-2"], bytes: 131 * GIB, usedBy: ["shop_db", "backup"] },
    { name: "shop_uploads", nodes: ["worker-3"], at: undefined },
  ]),
  images: showResources("images", [
    { name: "shop-app:1.4", id: DIGEST, bytes: 0.2 * GIB },
    { name: "<none>", id: OLD_DIGEST, bytes: 0.1 * GIB, nodes: ["worker-1"], usedBy: [] },
  ]),
  networks: showResources("networks", [
    { name: "shop_default", type: "overlay", subnets: ["10.1.1.0/24"] },
  ]),
  secrets: showResources("secrets", [{ name: "shop_db_password" }]),
  certificates: showResources("certificates", [
    { name: "shop.example", type: "automatic", at: NOW + 61 * DAY_MS },
    { name: "www.shop.example", type: "automatic", at: undefined },
    { name: "intranet", type: "manual" },
  ]),
  "no-alerts": show(healthy, "/alerts"),
  alerts: show(broken, "/alerts", {
    answers: {
      webhooks: [
        {
          name: "team",
          format: "slack",
          delayMs: 15_000,
          firing: [{ kind: "crash-loop", subject: "shop_web" }],
        },
      ],
    },
  }),
};
