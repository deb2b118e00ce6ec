import type { ComponentChildren } from "preact";
import type { PageRoute } from "../model/route.ts";
import { pathOf, routeOf } from "../model/route.ts";
import { canShow, go } from "./store.ts";

interface Props {
  readonly to: PageRoute;
  readonly children: ComponentChildren;
  readonly class?: string;
  readonly title?: string;
}

/** A link to another screen. It is plain text if a replay does not have that screen. */
export function Link({ to, children, ...rest }: Props) {
  return (
    <a {...(canShow(to) && { href: pathOf(to) })} {...rest}>
      {children}
    </a>
  );
}

/** Makes every link on the page switch screens without a reload. */
export function followLinks(): void {
  document.addEventListener("click", (event) => {
    const anchor = event.target instanceof Element ? event.target.closest("a") : null;
    const changed = event.ctrlKey || event.metaKey || event.shiftKey || event.button !== 0;
    if (anchor === null || anchor.origin !== location.origin || changed) return;
    event.preventDefault();
    go(routeOf(anchor.pathname));
  });
}
