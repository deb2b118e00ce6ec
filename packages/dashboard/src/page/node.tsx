/** One node: its process's metrics, its tasks, and its actions. */
import { deedsOf, settingsOf } from "../model/deeds.ts";
import { dyeOf } from "../model/loom.ts";
import { inNameOrder } from "../model/tables.ts";
import { smooth } from "../model/timeline.ts";
import { countText, figure, roughAge } from "../model/words.ts";
import type { PageNode, State } from "../protocol.ts";
import { usePolled } from "./answer.ts";
import { DeedButton } from "./deed-button.tsx";
import { Link } from "./link.tsx";
import { Gone, Reasons } from "./reasons.tsx";
import { second, state } from "./store.ts";

const SECONDS = 60;

interface Props {
  readonly told: State;
  readonly node: PageNode;
}

function nodeCalled(name: string): PageNode | undefined {
  return Object.values(state.value?.nodes ?? {}).find((one) => one.name === name);
}

export function NodeScreen({ name }: { readonly name: string }) {
  const told = state.value;
  const node = nodeCalled(name);
  if (told === undefined) return null;
  if (node === undefined) return <Gone what={`node ${name}`} />;
  const { role, address, availability, local = "running" } = node;
  const condition = { running: node.state, killed: "killed", frozen: "frozen", cut: "cut off" };
  return (
    <>
      <header class="subject wide">
        <h2>{name}</h2>
        <p>
          {role} at {address}, {availability}, {condition[local]} for{" "}
          {roughAge(second.value - node.since)}
          {node.slow !== undefined && `, slowed (${node.slow})`}
        </p>
        <div class="deeds">
          {[...settingsOf(node), ...deedsOf(node)].map((deed) => (
            <DeedButton key={deed.label} deeds={[deed]} />
          ))}
        </div>
      </header>
      <Gauges told={told} node={node} />
      <Tasks told={told} node={node} />
    </>
  );
}

function Gauges({ told, node }: Props) {
  const { value = [], error } = usePolled("vitals", { node: node.id });
  const read = error === undefined ? value : [];
  const shares = read.flatMap(({ at, cpuMs }, place) => {
    const before = read[place - 1];
    // The counter begins at zero after a restart.
    if (before === undefined || at <= before.at || cpuMs < before.cpuMs) return [];
    return [(100 * (cpuMs - before.cpuMs)) / (at - before.at)];
  });
  const requests = told.rates.slice(-SECONDS).map(({ nodes }) => nodes[node.id] ?? 0);
  return (
    <>
      <div class="gauges">
        <Gauge what="Requests entering here" unit="a second" values={requests} />
        <Gauge what={`CPU of its ${node.role} process`} unit="% of a core" values={shares} />
        <Gauge
          what="Memory of that process"
          unit="MB"
          values={read.map((one) => one.memoryBytes / 1e6)}
        />
        <Gauge what="Event loop lag" unit="ms" values={read.map(({ lagMs }) => lagMs)} />
      </div>
      {error !== undefined && <p class="waiting">{node.local ? "It does not answer." : error}</p>}
    </>
  );
}

interface GaugeProps {
  readonly what: string;
  readonly unit: string;
  readonly values: readonly number[];
}

function Gauge({ what, unit, values }: GaugeProps) {
  const most = Math.max(1, ...values);
  const step = 200 / Math.max(1, values.length - 1);
  const last = values.at(-1);
  return (
    <div>
      <small>{what}</small>
      <p>
        <b>{last === undefined ? "–" : figure(last)}</b> {unit}
      </p>
      <svg viewBox="0 0 200 44" preserveAspectRatio="none" aria-hidden="true">
        <path
          class="curve dye0"
          d={smooth(values.map((one, at) => [at * step, 42 - (38 * one) / most]))}
        />
      </svg>
    </div>
  );
}

function Tasks({ told, node }: Props) {
  const own = Object.values(told.tasks).filter((task) => task.node === node.id);
  const tasks = own.map((task) => ({ ...task, name: task.key })).sort(inNameOrder);
  return (
    <section class="hosted">
      <h3>{tasks.length === 0 ? "No task runs here" : countText(tasks.length, "task")}</h3>
      <ul>
        {tasks.map(({ name, service, state: condition, since, error }) => (
          <li
            key={name}
            class={`dye${dyeOf(told.services, service)} ${condition === "running" ? "busy" : ""}`}
          >
            <Link to={{ screen: "task", name }}>{name}</Link>
            <small>{error ?? `${condition} for ${roughAge(second.value - since)}`}</small>
          </li>
        ))}
      </ul>
    </section>
  );
}

export function NodeSide({ name }: { readonly name: string }) {
  const node = nodeCalled(name);
  if (node === undefined) return null;
  return <Reasons object={node.id} renew={`${node.state} ${node.availability} ${node.role}`} />;
}
