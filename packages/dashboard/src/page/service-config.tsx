/** What a service runs. Its variables are requested only when the user asks for them. */
import { useState } from "preact/hooks";
import type { ServiceConfig } from "../details.ts";
import { shellQuote } from "../model/actions.ts";
import { formatCount } from "../model/format.ts";
import { shortenDigests } from "../model/versions.ts";
import type { DashboardService } from "../protocol.ts";
import { WarningList } from "./controls.tsx";
import { useQuery } from "./queries.ts";
import { accessLevel } from "./store.ts";

interface Props {
  readonly service: DashboardService;
  readonly config: ServiceConfig;
}

export function ServiceConfigList({ service, config }: Props) {
  const { image, command, schedule, urls, variableCount } = config;
  const fields = {
    Image: [shortenDigests(image)],
    Command: command.length === 0 ? [] : [command.map(shellQuote).join(" ")],
    Schedule: schedule === undefined ? [] : [schedule],
    Ports: config.ports,
    URLs: urls,
    Mounts: config.mounts,
    Networks: config.networks,
    Secrets: config.secrets,
    Configs: config.configs,
    Constraints: config.constraints,
    Limits: config.limits,
    Reservations: config.reservations,
    Labels: config.labels,
  };
  return (
    <>
      <h2>Configuration</h2>
      <dl class="properties">
        {Object.entries(fields)
          .filter(([, values]) => values.length > 0)
          .map(([label, values]) => (
            <div key={label}>
              <dt>{label}</dt>
              <dd>
                {values.map((value) => (
                  <code key={value}>
                    {values === urls ? (
                      <a class="inline" href={value} target="_blank" rel="noreferrer">
                        {value}
                      </a>
                    ) : (
                      value
                    )}
                  </code>
                ))}
              </dd>
            </div>
          ))}
        <div>
          <dt>Variables</dt>
          <dd>{variableCount === 0 ? "none" : <Variables service={service} config={config} />}</dd>
        </div>
      </dl>
    </>
  );
}

function Variables({ service, config: { variableCount } }: Props) {
  const [isShown, setShown] = useState(false);
  if (accessLevel.value !== "full") return <>{variableCount}, hidden on a read-only link</>;
  return (
    <>
      <button type="button" class="tool" onClick={() => setShown(!isShown)}>
        {isShown ? "Hide" : "Show"} {formatCount(variableCount, "variable")}
      </button>
      {isShown && <VariableValues service={service} />}
    </>
  );
}

function VariableValues({ service: { name, specVersion } }: Pick<Props, "service">) {
  const { value, error } = useQuery("variables", { service: name }, specVersion);
  return (
    <>
      <WarningList texts={[error]} />
      {value?.map((entry) => (
        <code key={entry}>{entry}</code>
      ))}
    </>
  );
}
