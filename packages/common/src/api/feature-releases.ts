/** Tells users which release has a feature, since they never see a command version. */

import { FEATURES, type Feature } from "../model/features.ts";
import { SKEIN_VERSION } from "./api-version.ts";

/** The highest command version of each past release, oldest first. */
const RELEASES: readonly (readonly [commandVersion: number, release: string])[] = [
  [2, "0.1.0"],
  [4, "0.1.0 build 2"],
  [7, "0.2.0"],
  [11, "0.9.0"],
  [15, "0.14.6"],
  [16, "0.15.0"],
  [17, "0.16.0"],
];

/** For messages: "Skein 0.9.0 or later". */
export function formatFeatureRelease(feature: Feature): string {
  const [, release = SKEIN_VERSION] = RELEASES.find(([last]) => last >= FEATURES[feature]) ?? [];
  return `Skein ${release} or later`;
}
