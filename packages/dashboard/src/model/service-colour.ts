/** A service's colour depends only on its name, so it is the same on every screen and every day. */

export const SERVICE_COLOURS = 8;

/** Returns N of the CSS class `tintN`. */
export function getServiceColour(name: string): number {
  let hash = 0;
  for (const character of name) hash = (hash * 129 + character.charCodeAt(0)) % 65_521;
  return hash % SERVICE_COLOURS;
}
