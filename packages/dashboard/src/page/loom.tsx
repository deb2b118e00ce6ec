/** Draws the cluster diagram: services as horizontal threads, nodes as columns, tasks as beads. */
import { memo } from "preact/compat";
import { useMemo, useRef } from "preact/hooks";
import type { Bead, Cloth, Column, Thread, Yarn as Woven } from "../model/loom.ts";
import { BEADS_FEW, spokenThread, THREADS_FEW, weave } from "../model/loom.ts";
import { pathOf } from "../model/route.ts";
import { rowsIn } from "../model/tables.ts";
import { countText, roughAge } from "../model/words.ts";
import { Link } from "./link.tsx";
import { Many } from "./many.tsx";
import { NodeMenu } from "./node-menu.tsx";
import { useSize } from "./size.ts";
import { isReplay, second, yarn } from "./store.ts";
import { Tail } from "./tail.tsx";

/** A narrower column has no room for its name. */
const NAMED_WIDTH = 56;
const NAMES = 132;
const TAILS = 196;
const SHORT_TAILS = 84;
const NARROW = 640;
/** A phone scrolls: what does not fit makes the page longer. */
const NARROW_HEIGHT = 320;

interface LoomProps {
  /** The name of a service to show alone. */
  readonly only?: string;
}

export function Loom({ only }: LoomProps) {
  const { ref, size } = useSize();
  const woven = yarn.value;
  const width = size?.width ?? 0;
  const narrow = width < NARROW;
  const isCrowded = only === undefined && rowsIn(woven?.services ?? {}).length > THREADS_FEW;
  const tails = isCrowded ? SHORT_TAILS : TAILS;
  const [left, right] = narrow ? [0, 0] : [NAMES, isReplay.value ? 0 : tails];
  const height = narrow ? NARROW_HEIGHT : (size?.height ?? 0);
  const frame = { width: width - left - right, height, narrow, only };
  const last = useRef<Cloth | undefined>(undefined);
  const cloth = woven === undefined || width === 0 ? undefined : weave(woven, frame, last.current);
  last.current = cloth;
  const tall = cloth === undefined ? 0 : heightOf(cloth, frame);
  // Most changes only move tasks. The rest of the diagram is redrawn only when its shape changes.
  const shape = cloth === undefined ? "" : shapeOf(cloth);
  const isFew = (cloth?.beads.length ?? 0) <= BEADS_FEW;
  const around = useMemo(() => cloth && surroundings(cloth, narrow), [shape, woven?.nodes, width]);
  const names = useMemo(
    () => cloth && namesOf(cloth, narrow, isFew ? woven : undefined),
    [around, isFew ? woven : woven?.services],
  );
  return (
    <section
      class={`board ${narrow ? "narrow" : ""} ${only === undefined ? "" : "alone"}`}
      aria-label="Services and their tasks"
    >
      <div class="heads" style={{ paddingLeft: left, paddingRight: right }}>
        {around?.heads}
      </div>
      <div
        class={`loom ${cloth !== undefined && cloth.size < 12 ? "dense" : ""}`}
        ref={ref}
        style={narrow ? { height: tall } : {}}
      >
        {cloth !== undefined && (
          <div class="cloth" style={{ left, width: frame.width, height: tall }}>
            {around?.ground}
            <Beads cloth={cloth} width={frame.width} />
          </div>
        )}
        {names}
        {!isReplay.value && around?.tails}
        {cloth?.threads.length === 0 && <Empty hasNodes={rowsIn(woven?.nodes ?? {}).length > 0} />}
      </div>
    </section>
  );
}

function shapeOf({ columns, threads }: Cloth): string {
  const rows = threads.map(
    ({ service, dye, y }) => `${service.name} ${service.ports.length} ${dye} ${y}`,
  );
  const heads = columns.map(({ node, width, tasks }) => {
    return width > NAMED_WIDTH ? `${node.id} ${tasks}` : node.id;
  });
  return [...heads, ...rows].join();
}

function namesOf(cloth: Cloth, narrow: boolean, woven: Woven | undefined) {
  return (
    <div>
      {cloth.threads.map((thread) => (
        <Names
          key={thread.service.name}
          name={thread.service.name}
          running={thread.service.running}
          desired={thread.service.desired}
          dye={thread.dye}
          waiting={thread.waiting}
          short={!narrow && cloth.threads.length > THREADS_FEW}
          top={topOf(thread, narrow)}
          spoken={woven ? spokenThread(woven, thread.service.name) : ""}
        />
      ))}
    </div>
  );
}

function surroundings(cloth: Cloth, narrow: boolean) {
  const { columns, threads } = cloth;
  const isNamed = columns.every(({ width }) => width > NAMED_WIDTH);
  return {
    heads: isNamed ? (
      columns.map((column) => <Head key={column.node.id} column={column} />)
    ) : (
      <small>
        {countText(columns.length, "node")}, one column each. Choose one to see its name.
      </small>
    ),
    ground: (
      <div class="ground">
        <Columns cloth={cloth} />
        {threads.map((thread) => (
          <Yarn key={thread.service.name} thread={thread} columns={columns} />
        ))}
      </div>
    ),
    tails: (
      <div>
        {threads.map((thread) => (
          <Tail
            key={thread.service.name}
            name={thread.service.name}
            dye={thread.dye}
            published={thread.service.ports.length > 0}
            bare={!narrow && threads.length > THREADS_FEW}
            top={topOf(thread, narrow)}
          />
        ))}
      </div>
    ),
  };
}

function heightOf({ threads, height }: Cloth, frame: { readonly height: number }): number {
  return threads.length === 0 ? frame.height : height;
}

function Empty({ hasNodes }: { readonly hasNodes: boolean }) {
  if (isReplay.value) return <h2 class="empty">No service at this step</h2>;
  if (!hasNodes) return null;
  return (
    <div class="empty">
      <h2>No service yet</h2>
      <p>Start your own program:</p>
      <code>
        skein run --name web --replicas 3 <span>-p 8080:3000 -- node server.js</span>
      </code>
      <p>Or watch a demo that kills two nodes under load:</p>
      <code>skein demo</code>
    </div>
  );
}

function Head({ column: { node, width, dead, tasks } }: { readonly column: Column }) {
  const condition = (): string => {
    if (node.local === "frozen") return "frozen";
    if (node.local === "cut") return "cut off";
    // In a replay, `since` is by the clock of another machine.
    if (dead && !isReplay.value) return `gone for ${roughAge(second.value - node.since)}`;
    if (node.state !== "ready") return node.state;
    const load = tasks === 0 ? "no tasks" : countText(tasks, "task");
    return node.slow === undefined ? load : `slowed, ${load}`;
  };
  return (
    <div class={`head ${dead ? "dead" : ""}`} style={{ width }}>
      <NodeMenu node={node} place="column">
        <b>{node.name}</b>
        <small>{width > 90 ? condition() : ""}</small>
      </NodeMenu>
    </div>
  );
}

function Columns({ cloth }: { readonly cloth: Cloth }) {
  return (
    <>
      {cloth.columns.map(({ node, x, width, dead }) => (
        <div
          key={node.id}
          class={`column ${dead ? "dead" : ""} ${node.local ?? ""}`}
          style={{ left: x, width }}
          title={width > NAMED_WIDTH ? undefined : node.name}
        />
      ))}
    </>
  );
}

interface YarnProps {
  readonly thread: Thread;
  readonly columns: readonly Column[];
}

/** Draws a service's horizontal line. The line is frayed where it crosses a dead node. */
function Yarn({ thread, columns }: YarnProps) {
  return (
    <div class={`yarn dye${thread.dye}`} style={{ top: thread.y }}>
      {spansOf(columns).map(({ x, width, dead }) =>
        dead ? (
          <svg key={x} class="frayed" style={{ left: x }} width={width} height="24">
            <path d={frayed(width)} />
          </svg>
        ) : (
          <i key={x} style={{ left: x, width }} />
        ),
      )}
    </div>
  );
}

type Span = Pick<Column, "x" | "width" | "dead">;

/** Adjacent live columns share one piece of thread. */
function spansOf(columns: readonly Column[]): readonly Span[] {
  const spans: Span[] = [];
  for (const { x, width, dead } of columns) {
    const last = spans.at(-1);
    if (last === undefined || last.dead || dead) spans.push({ x, width, dead });
    else spans[spans.length - 1] = { ...last, width: x + width - last.x };
  }
  return spans;
}

function frayed(width: number): string {
  const end = Math.min(34, width * 0.3);
  const strands = [-9, -3, 2, 8].map((bend, at) => {
    const reach = end * (1 - at * 0.14);
    const back = end * (0.62 + at * 0.11);
    const left = `M0 12C${reach / 2} 12 ${reach / 2} ${12 + bend / 2} ${reach} ${12 + bend}`;
    const right = `M${width} 12C${width - back / 2} 12 ${width - back / 2} ${12 - bend / 2} `;
    return `${left}${right}${width - back} ${12 - bend}`;
  });
  return strands.join("");
}

function Beads({ cloth, width }: { readonly cloth: Cloth; readonly width: number }) {
  if (cloth.beads.length > BEADS_FEW) return <Many cloth={cloth} width={width} />;
  const services = yarn.value?.services ?? {};
  // Sorted by key: a DOM element that keeps its order can be animated to its new column.
  const beads = [...cloth.beads].sort((a, b) => (a.task.key < b.task.key ? -1 : 1));
  return (
    <>
      {beads.map(({ task, x, y, dye, look }) => {
        const version = services[task.service]?.version;
        const old = task.version !== undefined && task.version !== version;
        const className = `bead dye${dye} ${look} ${old ? "old" : ""}`;
        const props = { x, y, className, size: cloth.size, state: task.state };
        return <OneBead key={task.key} name={task.key} slot={task.slot} {...props} />;
      })}
    </>
  );
}

interface BeadProps extends Pick<Bead, "x" | "y"> {
  readonly name: string;
  readonly slot: number;
  readonly state: string;
  readonly size: number;
  readonly className: string;
}

const OneBead = memo(({ name, slot, state: condition, size, className, x, y }: BeadProps) => {
  const transform = `translate(${x - size / 2}px, ${y - size / 2}px)`;
  return (
    <a
      class={className}
      {...(isReplay.value ? { role: "img" } : { href: pathOf({ screen: "task", name }) })}
      aria-label={`${name}, ${condition}`}
      title={`${name}: ${condition}`}
      style={{ transform, width: size, height: size }}
    >
      {size >= 18 && slot > 0 ? slot : ""}
    </a>
  );
});

/** On a phone names stand above their thread, not beside it. */
function topOf({ top, y }: Thread, narrow: boolean): number {
  return narrow ? top + 18 : y;
}

interface NamesProps extends Pick<Thread, "dye" | "waiting" | "top"> {
  readonly name: string;
  readonly running: number;
  readonly desired: number;
  readonly short: boolean;
  /** Where its tasks run, for screen readers. Empty in a large cluster: it would be too long. */
  readonly spoken: string;
}

const Names = memo(({ name, running, desired, dye, waiting, short, top, spoken }: NamesProps) => {
  const missing = running < desired;
  return (
    <div class={`names dye${dye} ${short ? "short" : ""}`} style={{ top }}>
      <Link to={{ screen: "service", name }} title={short ? `${running} of ${desired} run` : name}>
        {name}
      </Link>
      {(!short || missing) && (
        <small class={missing ? "missing" : ""}>
          {`${running} of ${desired}`}
          {waiting > 0 && !short && `, ${waiting} unplaced`}
        </small>
      )}
      {spoken !== "" && <span class="spoken">{spoken}</span>}
    </div>
  );
});
