/**
 * Points the labels that name a stack's secret at its current version. New contents get a new name,
 * and the previous secret would still let a removed user in, or serve an expired certificate.
 */
import type { StackService } from "@skein/common/compose/service";
import type { ComposeStack } from "@skein/common/compose/stack";
import { BASIC_AUTH_LABEL } from "@skein/common/model/http-labels";
import type { StackFilePlan } from "./plan-files.ts";

const TLS_LABEL = "skein.tls";

/**
 * A label has the name that Docker's CLI would give the secret. That of authentication may also
 * have its key in the file. In `skein.tls`, such a key has always named a secret outside the stack.
 */
export function resolveSecretLabels(
  stackName: string,
  { services, files }: Pick<ComposeStack, "services" | "files">,
  names: StackFilePlan["names"],
): readonly StackService[] {
  const secrets = files.filter(({ kind }) => kind === "secrets");
  const byKey = (key: string): string | undefined => names.get(`secrets/${key}`)?.name;
  const byName = (written: string): string => {
    const secret = secrets.find(({ key, name = `${stackName}_${key}` }) => name === written.trim());
    const current = secret && byKey(secret.key);
    return current === undefined || current === written.trim() ? written : current;
  };
  return services.map((service) => {
    const { [BASIC_AUTH_LABEL]: users, [TLS_LABEL]: certificates } = service.deploy.labels;
    const labels = {
      ...service.deploy.labels,
      ...(users !== undefined && { [BASIC_AUTH_LABEL]: byKey(users) ?? byName(users) }),
      ...(certificates !== undefined && {
        [TLS_LABEL]: certificates.split(",").map(byName).join(),
      }),
    };
    return { ...service, deploy: { ...service.deploy, labels } };
  });
}
