/** Sends one request to a webhook. Redirects are not followed, and the response is not read. */
import { sendOutbound } from "@skein/common/system/outbound/client";
import { ProxyError } from "@skein/common/system/outbound/proxy";
import { parseRetryAfter } from "@skein/common/system/outbound/retry-after";
import type { WebhookPayload } from "../../alerts/format.ts";
import type { DeliveryResult } from "../../alerts/protocol.ts";

/** Messages of errors and bodies of responses may contain the URL, so only their codes are used. */
export async function postWebhook(
  url: string,
  payload: WebhookPayload,
  timeoutMs: number,
): Promise<DeliveryResult> {
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const options = { ...payload, method: "POST", timeoutMs, signal };
    const response = await sendOutbound(new URL(url), options);
    const { statusCode: status = 0, headers } = response.destroy();
    if (status >= 200 && status < 300) return { error: undefined };
    const retryAfterMs = parseRetryAfter(headers, Date.now());
    return { error: `the receiver responded with status ${status}`, retryAfterMs };
  } catch (error) {
    if (error instanceof ProxyError) return { error: error.message };
    if (signal.aborted)
      return { error: `the receiver did not respond within ${timeoutMs / 1000} s` };
    return { error: `the request failed (${Reflect.get(Object(error), "code") ?? "no response"})` };
  }
}
