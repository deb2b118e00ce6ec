/** The frame that all screens share, and which of them is shown. */
import { computed } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { PageRoute } from "../model/route.ts";
import { pathOf } from "../model/route.ts";
import { Finder, isFinding } from "./finder.tsx";
import { GossipScreen, GossipSide } from "./gossip.tsx";
import { HeadlineView } from "./headline.tsx";
import { Experiments, Learn } from "./learn.tsx";
import { Link } from "./link.tsx";
import { Loom } from "./loom.tsx";
import { AftermathView, Events, Problems, recentLoss } from "./news.tsx";
import { NodeScreen, NodeSide } from "./node.tsx";
import { RaftScreen } from "./raft.tsx";
import { ReplaySide } from "./replay.tsx";
import { RopesView } from "./ropes.tsx";
import { ServiceScreen, ServiceSide } from "./service.tsx";
import {
  canShow,
  clusterName,
  isDark,
  isReplay,
  link,
  notice,
  replay,
  rights,
  route,
  switchTheme,
} from "./store.ts";
import { TaskScreen, TaskSide } from "./task.tsx";
import { TimelineView } from "./timeline.tsx";
import { TrafficScreen, TrafficSide } from "./traffic.tsx";

const NOTICE_MS = 6000;

export function App() {
  const faded = link.value.is === "lost" || link.value.is === "refused" ? "faded" : "";
  return (
    <div class={`page at-${isReplay.value ? "replay" : route.value.screen} ${faded}`}>
      <Bar />
      {isReplay.value ? <ReplayScreen /> : <Screen />}
      <Notice />
      <Finder />
    </div>
  );
}

function Screen() {
  const to = route.value;
  return (
    <>
      <main>
        <HeadlineView />
        <Subject to={to} />
      </main>
      <aside tabIndex={0}>
        {to.screen === "service" && <ServiceSide name={to.name} />}
        {to.screen === "task" && <TaskSide name={to.name} />}
        {to.screen === "node" && <NodeSide name={to.name} />}
        {to.screen === "gossip" && <GossipSide />}
        {to.screen === "traffic" && <TrafficSide />}
        {to.screen === "learn" && <Learn name={to.name} />}
        <AftermathView />
        <Problems />
        {to.screen === "cluster" && <Invitation />}
        {to.screen !== "learn" && <Events />}
      </aside>
      <TimelineView />
    </>
  );
}

function ReplayScreen() {
  if (replay.value === undefined) return null;
  return (
    <>
      <main>
        <HeadlineView />
        {route.value.screen === "raft" ? (
          <RaftScreen />
        ) : (
          <>
            <RopesView />
            {replay.value.step.hasStore ? (
              <Loom />
            ) : (
              <p class="unstored">Nodes, services and tasks are not recorded at this step.</p>
            )}
          </>
        )}
      </main>
      <aside tabIndex={0}>
        <ReplaySide replay={replay.value} />
      </aside>
      <TimelineView />
    </>
  );
}

/** Lists the experiments, except after a recent node loss, whose report needs the space. */
function Invitation() {
  return isCalm.value ? <Experiments /> : null;
}

const isCalm = computed(() => recentLoss() === undefined);

function Subject({ to }: { readonly to: PageRoute }) {
  switch (to.screen) {
    case "raft":
      return <RaftScreen />;
    case "gossip":
      return <GossipScreen />;
    case "traffic":
      return <TrafficScreen name={"name" in to ? to.name : undefined} />;
    case "node":
      return <NodeScreen key={to.name} name={to.name} />;
    case "service":
      return <ServiceScreen name={to.name} />;
    case "task":
      return <TaskScreen key={to.name} name={to.name} />;
    default:
      return (
        <>
          <RopesView />
          <Loom />
        </>
      );
  }
}

const CONDITIONS = {
  opening: "connecting",
  live: "live",
  lost: "no connection",
  refused: "not connected",
} as const;

const TABS: Readonly<Record<string, PageRoute>> = {
  Cluster: { screen: "cluster" },
  Raft: { screen: "raft" },
  Gossip: { screen: "gossip" },
  Traffic: { screen: "traffic" },
  Learn: { screen: "learn", name: "all" },
};

function Bar() {
  return (
    <nav class="bar">
      <Link to={{ screen: "cluster" }} class="home">
        <i class="skein" />
        skein
      </Link>
      <span>{clusterName.value}</span>
      <Condition />
      <span class="gap" />
      <div class="tabs">
        {Object.entries(TABS)
          .filter(([, to]) => canShow(to))
          .map(([label, to]) => (
            <a key={label} href={pathOf(to)} aria-current={to.screen === route.value.screen}>
              {label}
            </a>
          ))}
      </div>
      {!isReplay.value && (
        <button type="button" class="tool" onClick={() => (isFinding.value = true)}>
          Find <kbd aria-hidden="true">/</kbd>
        </button>
      )}
      <Theme />
    </nav>
  );
}

function Condition() {
  const { is } = link.value;
  if (is === "live" && isReplay.value) return <span class="replaying">replay</span>;
  return (
    <>
      <span class={`link ${is}`}>{CONDITIONS[is]}</span>
      {is === "live" && rights.value === "look" && <span>look only</span>}
    </>
  );
}

function Theme() {
  return (
    <button type="button" class="tool" onClick={switchTheme}>
      {isDark.value ? "Light" : "Dark"}
    </button>
  );
}

/** Shows the equivalent command after a user's action, or the cause after a failure. */
function Notice() {
  const said = notice.value;
  useEffect(() => {
    const timer = setTimeout(() => {
      if (said?.ok) notice.value = undefined;
    }, NOTICE_MS);
    return () => clearTimeout(timer);
  }, [said]);
  if (said === undefined) return null;
  return (
    <div class={`notice ${said.ok ? "" : "failed"}`} role={said.ok ? "status" : "alert"}>
      {said.ok ? <code>{said.text}</code> : <span>{said.text}</span>}
      <button type="button" class="plain" onClick={() => (notice.value = undefined)}>
        Close
      </button>
    </div>
  );
}
