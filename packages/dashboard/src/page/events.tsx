/** What followed the last loss, in milliseconds, and what happened before. */

import { formatNumber } from "../model/format.ts";
import { describeNodeFailure } from "../model/headline.ts";
import { listDashboardProblems } from "../model/problems.ts";
import type { DashboardEvent, NodeLoss } from "../protocol.ts";
import { RouteLink } from "./link.tsx";
import { shownState, shownTime } from "./store.ts";

const RECENT_MS = 90_000;
const PROBLEMS_MAX = 6;
const EVENTS_MAX = 9;

export function findRecentNodeFailure(): NodeLoss | undefined {
  const loss = shownState.value?.loss;
  return loss != null && shownTime.value - loss.at < RECENT_MS ? loss : undefined;
}

export function RecoveryPanel() {
  const shown = shownState.value;
  const loss = findRecentNodeFailure();
  if (shown === undefined || loss === undefined || loss.steps.length === 0) return null;
  return (
    <section>
      <h2>After {describeNodeFailure(shown, loss)}</h2>
      <ol class="steps">
        {loss.steps.map(({ ms, text }) => (
          <li key={text}>
            <b>
              {formatNumber(ms)}
              <small> ms</small>
            </b>
            <span>{text}</span>
          </li>
        ))}
      </ol>
    </section>
  );
}

interface PanelProps {
  /**
   * Leaves out what is about other services. The headline still counts their problems.
   * Also leaves out crashes, which the service's own screen shows in full.
   */
  readonly service?: string | undefined;
}

function concerns(shown: string | undefined, about: string | undefined): boolean {
  return !shown || !about || shown === about;
}

/** The problems that the cluster reports, each with its remedy. */
export function ProblemsPanel({ service }: PanelProps) {
  const all = shownState.value === undefined ? [] : listDashboardProblems(shownState.value);
  const problems = all.filter(
    ({ subject, kind }) =>
      !(service && kind === "crash-loop") &&
      concerns(service, subject?.screen === "service" ? subject.name : undefined),
  );
  if (problems.length === 0) return null;
  return (
    <section class="problems">
      <h2>Needs attention</h2>
      {problems.slice(0, PROBLEMS_MAX).map(({ title, subject, severity, text, remedy }) => (
        <p key={`${title} ${remedy}`} data-severity={severity}>
          <b>{subject === undefined ? title : <RouteLink to={subject}>{title}</RouteLink>}</b>
          <Unbroken text={text} />{" "}
          <small>
            <Unbroken text={remedy} />
          </small>
        </p>
      ))}
      {problems.length > PROBLEMS_MAX && (
        <small>
          And {problems.length - PROBLEMS_MAX} more. To list them, run <code>skein status</code>
        </small>
      )}
    </section>
  );
}

/** Browsers would break a line at the hyphen of "manager-1" or "--force". */
function Unbroken({ text }: { readonly text: string }) {
  const parts = text.split(/((?<!\S)\S{0,20}-\S{1,12}(?!\S))/);
  return <>{parts.map((part, at) => (at % 2 === 0 ? part : <span key={at}>{part}</span>))}</>;
}

export function EventsPanel({ service }: PanelProps) {
  const loss = findRecentNodeFailure();
  const all =
    shownState.value?.events.filter(
      (event) => matters(event, loss) && concerns(service, event.service),
    ) ?? [];
  // Only a service's last crash is listed. A crash loop would push out every other event.
  const crashes = new Map(
    all.filter(({ kind }) => kind === "crash").map((event) => [event.service, event]),
  );
  const events = all.filter(
    (event) => event.kind !== "crash" || (!service && crashes.get(event.service) === event),
  );
  if (shownState.value === undefined || (service && events.length === 0)) return null;
  return (
    <section>
      <h2>Events</h2>
      {events.length === 0 && <p class="waiting">None yet.</p>}
      <ol class="events">
        {events
          .slice(-EVENTS_MAX)
          .reverse()
          .map((event, index) => (
            <li key={index} class={event.kind === "crash" ? "loss" : event.kind}>
              <time>{formatClockTime(event.at)}</time>
              <span>{event.text}</span>
            </li>
          ))}
      </ol>
    </section>
  );
}

/** The consequences of a recent loss are already listed above. */
function matters({ at, kind }: DashboardEvent, loss: NodeLoss | undefined): boolean {
  const isConsequence = loss !== undefined && at >= loss.at && ["leader", "move"].includes(kind);
  return kind !== "election" && !isConsequence;
}

export function formatClockTime(at: number): string {
  return new Date(at).toTimeString().slice(0, 8);
}
