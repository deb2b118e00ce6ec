/** Small elements that several screens share. */
import type { ComponentChildren } from "preact";
import { formatRoughAge } from "../model/format.ts";
import { type DashboardRoute, formatRoute } from "../model/route.ts";
import type { ServiceStatus } from "../model/service-status.ts";
import { NO_VALUE } from "../model/usage.ts";
import { shownTime } from "./store.ts";

interface HeaderProps {
  readonly title: string;
  readonly summary: ComponentChildren;
  /** Buttons and filters. */
  readonly children?: ComponentChildren;
}

export function ScreenHeader({ title, summary, children }: HeaderProps) {
  return (
    <header class="subject">
      <h1>{title}</h1>
      <p>{summary}</p>
      <div class="actions">{children}</div>
    </header>
  );
}

interface TabsProps {
  readonly tabs: Readonly<Record<string, DashboardRoute>>;
  readonly isCurrent: (to: DashboardRoute) => boolean;
}

export function TabLinks({ tabs, isCurrent }: TabsProps) {
  return (
    <div class="tabs">
      {Object.entries(tabs).map(([label, to]) => (
        <a key={label} href={formatRoute(to)} aria-current={isCurrent(to)}>
          {label}
        </a>
      ))}
    </div>
  );
}

export function StatusBadge({ label, tone }: Pick<ServiceStatus, "label" | "tone">) {
  return <span class={`status-badge ${tone}`}>{label}</span>;
}

/** Errors, and reasons why data is incomplete. */
export function WarningList({ texts }: { readonly texts: readonly (string | undefined)[] }) {
  return (
    <>
      {[...new Set(texts)].map(
        (text) =>
          text && (
            <p key={text} class="data-warning">
              {text}
            </p>
          ),
      )}
    </>
  );
}

/** The longest text in a search field. */
const SEARCH_CHARACTERS_MAX = 200;

export function SearchField({
  label,
  onInput,
}: {
  readonly label: string;
  readonly onInput: (text: string) => void;
}) {
  return (
    <input
      type="search"
      class="field"
      aria-label={label}
      placeholder={label}
      maxLength={SEARCH_CHARACTERS_MAX}
      spellcheck={false}
      onInput={({ currentTarget }) => onInput(currentTarget.value)}
    />
  );
}

interface CheckboxProps {
  readonly label: string;
  readonly checked: boolean;
  readonly onChange: (checked: boolean) => void;
}

export function LabelledCheckbox({ label, checked, onChange }: CheckboxProps) {
  return (
    <label class="checkbox">
      <input
        type="checkbox"
        checked={checked}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />
      {label}
    </label>
  );
}

/** "2026-03-14 15:09:26", in the browser's time zone. */
export function formatLocalTime(at: number): string {
  const local = new Date(at - new Date(at).getTimezoneOffset() * 60_000);
  return Number.isNaN(local.getTime()) ? "" : local.toISOString().slice(0, 19).replace("T", " ");
}

export function RelativeTime({ at }: { readonly at: number | undefined }) {
  if (at === undefined) return <>{NO_VALUE}</>;
  return <time title={formatLocalTime(at)}>{formatRoughAge(shownTime.value - at)} ago</time>;
}
