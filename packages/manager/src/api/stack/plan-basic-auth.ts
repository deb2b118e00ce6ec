/**
 * Points `skein.http.basic-auth` at the current version of a stack's secret. New contents get a new
 * name, and the previous secret would still let a removed user in.
 */
import type { StackService } from "@skein/common/compose/service";
import type { ComposeStack } from "@skein/common/compose/stack";
import { BASIC_AUTH_LABEL } from "@skein/common/model/http-labels";
import type { StackFilePlan } from "./plan-files.ts";

/** The label may have the secret's key in the file, or the name that Docker's CLI would give it. */
export function resolveBasicAuthLabels(
  stackName: string,
  { services, files }: Pick<ComposeStack, "services" | "files">,
  names: StackFilePlan["names"],
): readonly StackService[] {
  const secrets = files.filter(({ kind }) => kind === "secrets");
  return services.map((service) => {
    const { deploy } = service;
    const written = deploy.labels[BASIC_AUTH_LABEL];
    const secret =
      secrets.find(({ key }) => key === written) ??
      secrets.find(({ key, name = `${stackName}_${key}` }) => name === written);
    const current = secret && names.get(`secrets/${secret.key}`)?.name;
    if (current === undefined) return service;
    const labels = { ...deploy.labels, [BASIC_AUTH_LABEL]: current };
    return { ...service, deploy: { ...deploy, labels } };
  });
}
