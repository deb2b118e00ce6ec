/** Says which defaults a service has, because they depend on the release that created it. */
import type { Service } from "@skein/common/model/service";
import { STACK_LABEL } from "@skein/common/model/stack";

const EARLIER_DEFAULTS = [
  ["dockerDefaults", "Skein's HOST and PORT replace those of its image"],
  ["dockerDefaults", "a secret with uid 0 belongs to the container's user, not to root"],
  ["composeDefaults", "even an image that was written for Docker gets HOST and PORT", "stack"],
  ["programDefaults", "requests reach it from a link-local address, not a private one"],
  ["programDefaults", "replicas that share a volume are not kept on its node"],
  ["programDefaults", "without a restart policy, a task that exits with 0 restarts", "stack"],
] as const;

export function explainDefaults(service: Service): readonly string[] {
  const isInStack = STACK_LABEL in service.spec.labels;
  const kept = EARLIER_DEFAULTS.filter(
    ([flag, , scope]) => service[flag] !== true && (scope !== "stack" || isInStack),
  );
  if (kept.length === 0) return ["it has the same defaults as a new service"];
  return [
    "it keeps these defaults of the earlier release that created it:",
    ...kept.map(([, text]) => `  ${text}`),
  ];
}
