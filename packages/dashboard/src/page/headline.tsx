import { formatCount } from "../model/format.ts";
import { formatRoute } from "../model/route.ts";
import { ActionButton } from "./action-button.tsx";
import { RouteLink } from "./link.tsx";
import { canShowRoute, currentHeadline, currentRoute } from "./store.ts";
import { showPresentState } from "./time.ts";

interface Props {
  /** One line without a heading, for a screen that has a title of its own. */
  readonly compact?: boolean;
  /** Keeps the buttons in the compact form. */
  readonly withActions?: boolean;
}

/** The first line. Screen readers hear it without its running clock. */
export function HeadlineView({ compact = false, withActions = !compact }: Props) {
  const {
    title,
    spoken = title,
    tone,
    detail,
    command,
    result,
    actions,
    link,
    subject,
    otherProblems = 0,
  } = currentHeadline.value;
  const text = subject === undefined ? title : <RouteLink to={subject}>{title}</RouteLink>;
  // A service's own screen has the detail in its sidebar.
  const isRepeated =
    subject?.screen === "service" && formatRoute(subject) === formatRoute(currentRoute.value);
  return (
    <header class={`headline ${tone} ${compact ? "compact" : ""}`}>
      {compact ? <b>{text}</b> : <h1>{text}</h1>}
      <p class="detail">
        {!isRepeated && detail} {command !== undefined && <code>{command}</code>}
        {result !== undefined && (
          <strong class={result.good ? "good" : "bad"}>{result.text}.</strong>
        )}
      </p>
      <div class="actions">
        {compact && otherProblems > 0 && currentRoute.value.screen !== "alerts" && (
          <RouteLink class="inline" to={{ screen: "alerts" }}>
            {formatCount(otherProblems, "more problem")}
          </RouteLink>
        )}
        {withActions && link && canShowRoute(link.to) && (
          <RouteLink class="action" to={link.to}>
            {link.label}
          </RouteLink>
        )}
        {withActions &&
          actions.map((group) => <ActionButton key={group[0]?.command} actions={group} />)}
        {tone === "past" && (
          <button type="button" class="action" title="Esc" onClick={showPresentState}>
            Back to now
          </button>
        )}
      </div>
      <p class="spoken" role="status">
        {spoken}
      </p>
    </header>
  );
}
