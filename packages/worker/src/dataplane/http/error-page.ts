/** The pages that browsers get in place of the ingress's text, when no task answers. */
import type { RequestHead } from "./http-head.ts";
import { describeStatus, type OwnResponse } from "./http-rewrite.ts";

/** A browser lists HTML by name when it loads a page. Scripts, images and curl send wildcards. */
const HTML_RANGE = /^\s*text\/html\s*(;|$)/i;
const REFUSED_RANGE = /;\s*q=0(\.0*)?\s*(;|$)/i;

/** The health path's 503 is no error, and has no advice. */
export function wantsErrorPage({ status, advice }: OwnResponse, { fields }: RequestHead): boolean {
  if (status < 502 || status > 504 || advice === undefined) return false;
  return fields.list
    .filter(({ lower }) => lower === "accept")
    .flatMap(({ value }) => value.split(","))
    .some((range) => HTML_RANGE.test(range) && !REFUSED_RANGE.test(range));
}

/** `page` has one character for each byte. Without it, the default page is sent. */
export function toErrorPage(response: OwnResponse, page: string | undefined): OwnResponse {
  const fields = `${response.fields}Cache-Control: no-store\r\n`;
  return { ...response, fields, body: page ?? formatDefaultPage(response), isHtml: true };
}

/** The text says more than the status only under `--error-pages detailed`. */
function formatDefaultPage({ status, body }: OwnResponse): string {
  const title = describeStatus(status);
  const escaped = body.replaceAll(/[^\n -~]|[<>&]/gu, (letter) => `&#${letter.codePointAt(0)};`);
  return (
    '<!doctype html>\n<html lang="en">\n' +
    '<meta name="viewport" content="width=device-width, initial-scale=1">\n' +
    `<meta name="color-scheme" content="light dark">\n<title>${title}</title>\n` +
    `<h1>${title}</h1>\n<p>This site cannot answer right now. Please try again shortly.</p>\n` +
    (body === `${title}\n` ? "" : `<pre>${escaped}</pre>\n`) +
    "</html>\n"
  );
}
