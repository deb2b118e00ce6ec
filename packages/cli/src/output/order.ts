/** The order of names in lists. */

/** Created once: `localeCompare` with options creates a collator in every call. */
let collator: Intl.Collator | undefined;

/** Compares in natural order: web.2 before web.10. */
export function compareNames(a: string, b: string): number {
  collator ??= new Intl.Collator("en", { numeric: true });
  return collator.compare(a, b);
}
