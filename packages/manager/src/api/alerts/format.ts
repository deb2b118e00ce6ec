/**
 * Builds the HTTP request of a message for each kind of receiver. Names and program output are
 * untrusted. They appear only where the receiver shows text as it is.
 */
import { formatWallTime } from "@skein/common/api/time";
import type { AlertFormat } from "@skein/common/model/alert";
import type { Alert, AlertMessage } from "./protocol.ts";

/**
 * Discord takes 2,000 characters (https://docs.discord.com/developers/resources/webhook), a Slack
 * block 3,000 (https://github.com/slackapi/bolt-js/issues/2509) and ntfy 4,096 bytes
 * (https://docs.ntfy.sh/publish/#limitations). Mattermost splits a long text into several posts.
 */
const MESSAGE_BYTES_MAX = 1900;
/** Bounds each text of an alert, so that one alert fits in any receiver's message. */
export const ALERT_TEXT_BYTES_MAX = 500;
/** Bounds the problem in a title. A phone shows no more than a line or two of it. */
const TITLE_PROBLEM_BYTES_MAX = 120;
/** An encoded word has at most 75 characters (RFC 2047, 2), which hold this many bytes. */
const ENCODED_WORD_BYTES_MAX = 45;
/** Leaves room for one alert beside the heading. */
const CLUSTER_NAME_BYTES_MAX = 100;
/** Discord's message flag that turns off previews of links. */
const DISCORD_SUPPRESS_EMBEDS = 4;

export interface WebhookMessage extends AlertMessage {
  readonly cluster: string;
  readonly wall: number;
}

export interface WebhookPayload {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

const FORMATTERS: Readonly<Record<AlertFormat, (message: WebhookMessage) => WebhookPayload>> = {
  json: formatJson,
  slack: formatSlack,
  discord: formatDiscord,
  ntfy: formatNtfy,
};

export function formatWebhookPayload(format: AlertFormat, message: WebhookMessage): WebhookPayload {
  return FORMATTERS[format](message);
}

/** Removes line breaks and invisible characters, so that a text cannot pose as another line. */
export function toPlainLine(text: string, bytesMax: number): string {
  const line = text.replace(/[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]+/gu, " ");
  if (Buffer.byteLength(line) <= bytesMax) return line;
  return `${takeBytes(line, bytesMax - 3)}…`;
}

/** The longest start of `text` that fits, in whole characters. */
function takeBytes(text: string, bytesMax: number): string {
  return text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytesMax)).read);
}

function formatJson(message: WebhookMessage): WebhookPayload {
  const { status, cluster, wall, alerts } = message;
  return toJsonPayload({
    status,
    cluster,
    time: formatWallTime(wall),
    summary: formatText(message),
    problems: alerts.map((alert) => ({ ...alert, since: formatWallTime(alert.since) })),
  });
}

/**
 * Slack shows the block, and uses `text` for notifications. Mattermost shows only `text`, always as
 * Markdown. Both parse `<…>` even in a code block, so look-alikes replace it and `@NAME`.
 */
function formatSlack(message: WebhookMessage): WebhookPayload {
  const text = formatText(message);
  const [heading = "", ...paragraphs] = text.split("\n\n");
  const title = heading.replace(/[^\p{L}\p{N} .:-]/gu, " ");
  const problems = paragraphs
    .join("\n\n")
    .replaceAll("<", "‹")
    .replaceAll(">", "›")
    .replace(/(?<![A-Za-z0-9])@/g, "＠");
  return toJsonPayload({
    text: problems === "" ? title : `${title}\n${toCodeBlock(problems)}`,
    mrkdwn: false,
    blocks: [{ type: "section", text: { type: "plain_text", text, emoji: false } }],
  });
}

/** Discord has no plain text. */
function formatDiscord(message: WebhookMessage): WebhookPayload {
  return toJsonPayload({
    content: toCodeBlock(formatText(message)),
    allowed_mentions: { parse: [] },
    flags: DISCORD_SUPPRESS_EMBEDS,
  });
}

function formatNtfy(message: WebhookMessage): WebhookPayload {
  const isFiring = message.status === "firing";
  const isUrgent = isFiring && message.alerts.some(({ severity }) => severity === "critical");
  const headers = {
    "Content-Type": "text/plain; charset=utf-8",
    Title: encodeHeaderText(formatTitle(message)),
    Priority: isUrgent ? "high" : "default",
    Tags: isFiring ? "warning" : "white_check_mark",
  };
  return { headers, body: formatText(message) };
}

function formatTitle(message: AlertMessage): string {
  const title = `Skein: ${summarize(message)}`;
  const [first, second] = message.alerts;
  if (first === undefined) return title;
  const problem = toPlainLine(`${first.object}: ${first.problem}`, TITLE_PROBLEM_BYTES_MAX);
  return `${title} (${problem}${second === undefined ? "" : ", and more"})`;
}

/** A header holds only ASCII. ntfy decodes RFC 2047, so text that looks encoded is encoded too. */
function encodeHeaderText(text: string): string {
  if (!/[^ -~]|=\?/.test(text)) return text;
  const words: string[] = [];
  for (let rest = text; rest !== ""; ) {
    const word = takeBytes(rest, ENCODED_WORD_BYTES_MAX);
    words.push(`=?UTF-8?B?${Buffer.from(word).toString("base64")}?=`);
    rest = rest.slice(word.length);
  }
  return words.join(" ");
}

/** A code block turns off Markdown, and only a backtick can end it. */
function toCodeBlock(text: string): string {
  return `\`\`\`\n${text.replaceAll("`", "'")}\n\`\`\``;
}

function toJsonPayload(value: object): WebhookPayload {
  return { headers: { "Content-Type": "application/json" }, body: JSON.stringify(value) };
}

function summarize({ status, alerts }: AlertMessage): string {
  if (status === "test") return "test message";
  const count = `${alerts.length} ${alerts.length === 1 ? "problem" : "problems"}`;
  return status === "firing" ? count : `${count} resolved`;
}

function formatHeading(message: WebhookMessage): string {
  const cluster = toPlainLine(message.cluster, CLUSTER_NAME_BYTES_MAX);
  return `Skein cluster ${cluster}: ${summarize(message)}`;
}

function formatText(message: WebhookMessage): string {
  let text = formatHeading(message);
  for (const [at, alert] of message.alerts.entries()) {
    const longer = `${text}\n\n${formatAlert(alert, message.status)}`;
    if (Buffer.byteLength(longer) > MESSAGE_BYTES_MAX) {
      return `${text}\n\n${message.alerts.length - at} more. Run: skein status`;
    }
    text = longer;
  }
  return text;
}

function formatAlert(alert: Alert, status: AlertMessage["status"]): string {
  const { object, problem, remedy, severity } = alert;
  if (status === "resolved") return `[resolved] ${object}\nIt was: ${problem}`;
  return `[${severity}] ${object}: ${problem}\nRemedy: ${remedy}`;
}
