/** To the right of the nodes, a service's line continues as the curve of its request rate. */

import { formatNumber } from "../model/format.ts";
import { buildSmoothPath } from "../model/timeline.ts";
import type { RequestRates } from "../protocol.ts";
import { requestRates as allRates } from "./store.ts";

const WIDTH = 88;
const HEIGHT = 44;
const SECONDS = 60;
const READINGS = 4;

interface Props {
  readonly name: string;
  readonly colour: number;
  readonly published: boolean;
  /** One line, without the curve. */ readonly bare: boolean;
  readonly top: number;
}

export function RateSparkline({ name, colour, published, bare, top }: Props) {
  const rates = allRates.value ?? [];
  const rate = rates.at(-1)?.services[name];
  return (
    <div class={`tail tint${colour} ${bare ? "short" : ""}`} style={{ top }}>
      {!bare && (
        <svg width={WIDTH} height={HEIGHT} aria-hidden="true">
          <path class="curve" d={published ? curve(rates, name) : `M0 22H${WIDTH / 4}`} />
        </svg>
      )}
      {published ? (
        <p>
          <b>
            {rate === undefined ? "–" : formatNumber(rate.requests)}
            <small>{bare ? "/s" : " req/s"}</small>
          </b>
          {!bare && rate?.p50 !== undefined && <small class="speed">p50: {rate.p50} ms</small>}
        </p>
      ) : (
        !bare && (
          <p>
            <small>no port</small>
          </p>
        )
      )}
    </div>
  );
}

/** The line is level at the mean rate, and bends when the rate falls or rises. */
function curve(rates: readonly RequestRates[], name: string): string {
  const all = rates.slice(-SECONDS).map(({ services }) => services[name]?.requests ?? 0);
  // Each point averages several readings. One point per reading, a pixel apart, would look noisy.
  const values = Array.from({ length: Math.ceil(all.length / READINGS) }, (_, at) => {
    return mean(all.slice(at * READINGS, (at + 1) * READINGS));
  });
  const middle = mean(values);
  const step = (WIDTH - 14) / Math.max(1, values.length - 1);
  const points = values.map((value, at): [number, number] => {
    const bend = middle === 0 ? 0 : Math.max(-1, Math.min(1, (value - middle) / middle));
    return [14 + at * step, HEIGHT / 2 - bend * (HEIGHT / 2 - 3)];
  });
  return buildSmoothPath([[0, HEIGHT / 2], ...points]);
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);
}
