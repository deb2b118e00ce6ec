/** Serves `/service-ids`. A node expires what the response omits, so the read is linearizable. */
import type { Link, LinkAcceptor } from "@skein/common/io/network";
import { decode, encode } from "@skein/common/wire/codec";
import { serviceIdRequestSchema } from "@skein/common/wire/service-id-messages";
import type { ClusterView } from "../store/view.ts";

export interface ServiceIdResponderDeps {
  readonly view: Pick<ClusterView, "serviceByName">;
  linearize(done: (result: { readonly ok: boolean }) => void): void;
}

export function createServiceIdResponder(deps: ServiceIdResponderDeps): LinkAcceptor {
  return () => {
    let unanswered: Link | undefined;
    return {
      opened: (link) => (unanswered = link),
      message: (bytes) => {
        if (unanswered !== undefined) respond(deps, unanswered, bytes);
        unanswered = undefined;
      },
      closed: () => (unanswered = undefined),
    };
  };
}

function respond(deps: ServiceIdResponderDeps, link: Link, bytes: Uint8Array): void {
  const request = decode(serviceIdRequestSchema, bytes);
  if (!request.ok) return link.close(`malformed request: ${request.error.reason}`);

  deps.linearize((read) => {
    if (!read.ok) return link.close("this manager's store may be behind");
    const services = request.value.names.flatMap((name) => {
      const service = deps.view.serviceByName(name);
      return service === undefined ? [] : [{ name, serviceId: service.id }];
    });
    link.send(encode({ services }));
    link.close("done");
  });
}
