import type { ComponentChildren } from "preact";
import { type DashboardRoute, formatRoute, parseRoute } from "../model/route.ts";
import { getServiceColour } from "../model/service-colour.ts";
import { canShowRoute, navigate, shownState } from "./store.ts";

interface Props {
  readonly to: DashboardRoute;
  readonly children: ComponentChildren;
  readonly class?: string;
  readonly title?: string;
}

/** A link to another screen. It is plain text if a replay does not have that screen. */
export function RouteLink({ to, children, ...rest }: Props) {
  return (
    <a {...(canShowRoute(to) && { href: formatRoute(to) })} {...rest}>
      {children}
    </a>
  );
}

/** Plain text if there is no such service. */
export function ServiceLink({ name }: { readonly name: string }) {
  if (shownState.peek()?.services[name] === undefined) return <>{name} </>;
  return (
    <RouteLink
      to={{ screen: "service", name }}
      class={`service-link tint${getServiceColour(name)}`}
    >
      {name}
    </RouteLink>
  );
}

export function NodeLink({ name }: { readonly name: string | undefined }) {
  return name ? <RouteLink to={{ screen: "node", name }}>{name}</RouteLink> : null;
}

/** Makes every link on the page switch screens without a reload. */
export function interceptLinkClicks(): void {
  document.addEventListener("click", (event) => {
    const anchor = event.target instanceof Element ? event.target.closest("a") : null;
    const changed = event.ctrlKey || event.metaKey || event.shiftKey || event.button !== 0;
    if (anchor === null || anchor.origin !== location.origin || changed) return;
    event.preventDefault();
    navigate(parseRoute(anchor.pathname));
  });
}
