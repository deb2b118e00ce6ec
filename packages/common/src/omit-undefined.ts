/** Builds objects whose optional fields are absent, never undefined. */

type Defined<Fields> = { readonly [Key in keyof Fields]?: Exclude<Fields[Key], undefined> };

export function omitUndefined<Fields extends object>(fields: Fields): Defined<Fields> {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  // The cast restores the keys that `Object.entries` loses.
  return Object.fromEntries(entries) as Defined<Fields>;
}
