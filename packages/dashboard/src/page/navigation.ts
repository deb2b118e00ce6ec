/** The screens of the navigation bar, with their keyboard shortcuts. */
import { computed } from "@preact/signals";
import type { DashboardRoute } from "../model/route.ts";
import { accessLevel, canShowRoute, liveState } from "./store.ts";

interface MainScreen {
  readonly label: string;
  readonly key: string;
  readonly to: DashboardRoute;
}

const SCREENS: readonly MainScreen[] = [
  { label: "Cluster", key: "c", to: { screen: "cluster" } },
  { label: "Services", key: "s", to: { screen: "services" } },
  { label: "Nodes", key: "n", to: { screen: "nodes" } },
  { label: "Resources", key: "v", to: { screen: "resources", name: "volumes" } },
  { label: "Alerts", key: "a", to: { screen: "alerts" } },
  { label: "Traffic", key: "t", to: { screen: "traffic" } },
  { label: "Raft", key: "r", to: { screen: "raft" } },
  { label: "Gossip", key: "g", to: { screen: "gossip" } },
  { label: "Learn", key: "l", to: { screen: "learn", name: "all" } },
];

/** Experiments kill and disconnect nodes, which needs full access to a local cluster. */
export const canRunExperiments = computed(
  () => liveState.value?.cluster.local === true && accessLevel.value === "full",
);

export const mainScreens = computed(() =>
  SCREENS.filter(
    ({ to }) => canShowRoute(to) && (to.screen !== "learn" || canRunExperiments.value),
  ),
);
