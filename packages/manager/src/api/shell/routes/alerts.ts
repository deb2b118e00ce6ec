/** /skein/v1/alerts: the webhooks that receive alerts. No response contains a URL. */
import { secretId } from "@skein/common/ids";
import {
  parseWebhookRequest,
  type WebhookResponse,
  webhookRequestSchema,
} from "@skein/common/model/alert";
import { decodeWith } from "@skein/common/schema";
import {
  ApiException,
  empty,
  errorReply,
  orThrow,
  typedJson,
} from "@skein/common/system/http/reply";
import {
  formatWebhookLabels,
  getWebhookSecretName,
  listWebhooks,
  type Webhook,
} from "../../alerts/webhooks.ts";
import { WEBHOOKS_MAX } from "../../limits.ts";
import type { ApiBackend } from "../backend.ts";
import { type ApiHandler, idempotentWrite, proposeWrite } from "../handler.ts";
import { type ApiRequest, jsonBody } from "../request.ts";
import { createSecretCipher, getKeyring } from "./secrets.ts";
import { skeinHandler } from "./skein.ts";

const alertList = skeinHandler("list webhooks", [], ({ view }) =>
  typedJson<"GET /skein/v1/alerts">(listWebhooks(view).map(toResponse)),
);

const alertCreate = skeinHandler("add the webhook", [], async (backend, request) => {
  const body = decodeWith(webhookRequestSchema, orThrow(jsonBody(request)));
  // The decoder's own message would quote the value.
  const settings = parseWebhookRequest(body.ok ? body.value : { url: "" });
  if (!settings.ok) return errorReply(400, "bad-request", `${CANNOT_ADD}: ${settings.error}`);
  const { name, url, format, delayMs } = settings.value;
  const isRetry = backend.findResult(request.requestId)?.ok === true;
  if (!isRetry) checkCanAdd(backend, name);
  const id = secretId(backend.newId());
  const data = createSecretCipher(getKeyring(backend)).seal(id, Buffer.from(url));
  if (!data.ok) return errorReply(503, "no-store-key", `${CANNOT_ADD}: ${data.error}`);
  const labels = formatWebhookLabels(settings.value);
  const spec = { name: getWebhookSecretName(name), labels, data: data.value };
  const written = await proposeWrite(backend, request, {
    command: { kind: "create-secret", secretId: id, spec },
    operation: `creation of webhook ${name}`,
  });
  if (!written.ok) return written.error;
  return typedJson<"POST /skein/v1/alerts">({ name, format, delayMs, firing: [] }, 201);
});

const CANNOT_ADD = "Cannot add the webhook";

function checkCanAdd({ view }: ApiBackend, name: string): void {
  if (view.secretByName(getWebhookSecretName(name)) !== undefined) {
    const reason = `the name ${name} is in use\nChoose another with --name.`;
    throw new ApiException(409, "webhook-name-taken", `${CANNOT_ADD}: ${reason}`);
  }
  if (listWebhooks(view).length >= WEBHOOKS_MAX) {
    const reason = `a cluster has at most ${WEBHOOKS_MAX}\nRemove one with skein alert rm.`;
    throw new ApiException(400, "bad-request", `${CANNOT_ADD}: ${reason}`);
  }
}

const alertRemove = idempotentWrite(
  () => empty(204),
  async (backend, request) => {
    const { name, secret } = requireWebhook(backend, request);
    const written = await proposeWrite(backend, request, {
      command: { kind: "remove-secret", secretId: secret.id },
      operation: `removal of webhook ${name}`,
    });
    return written.ok ? empty(204) : written.error;
  },
);

const alertTest = skeinHandler("test the webhook", [], async (backend, request) => {
  const webhook = requireWebhook(backend, request);
  const { alerts } = backend;
  const error = alerts ? await alerts.test(webhook) : "this manager sends no alerts";
  return typedJson<"POST /skein/v1/alerts/{id}/test">(error === undefined ? {} : { error });
});

function requireWebhook({ view }: ApiBackend, { subject }: ApiRequest): Webhook {
  const found = listWebhooks(view).find(({ name }) => name === subject);
  if (found !== undefined) return found;
  throw new ApiException(404, "webhook-not-found", "no such webhook\nRun: skein alert ls");
}

function toResponse({ name, format, delayMs, state }: Webhook): WebhookResponse {
  const firing = state.firing.map(({ kind, subject }) => ({ kind, subject }));
  return { name, format, delayMs, ...state, firing };
}

export const ALERT_HANDLERS = {
  "alert-list": alertList,
  "alert-create": alertCreate,
  "alert-remove": alertRemove,
  "alert-test": alertTest,
} as const satisfies Record<string, ApiHandler>;
