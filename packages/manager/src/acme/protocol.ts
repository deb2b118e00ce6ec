/** What the leader can do to get a certificate, and what each step returns. */
import type { AcmeSettings } from "@skein/common/model/acme-settings";
import type { ClusterView } from "../store/view.ts";
import type { CertificateRecord, OrderRecord } from "./records.ts";

export interface AcmeContext {
  readonly view: ClusterView;
  readonly settings: AcmeSettings;
  /** Milliseconds since 1970. Certificates expire by the wall clock. */
  readonly wall: number;
}

/** One request about an order (RFC 8555, 7.4 and 7.5). */
export type OrderRequest =
  | {
      readonly kind: "place-order";
      readonly host: string;
      readonly check: HostCheck;
      /** Name the host's certificate as the one that is replaced (RFC 9773, 5). */
      readonly isReplacement: boolean;
    }
  | {
      readonly kind:
        | "fetch-order"
        | "fetch-authorization"
        | "accept-challenge"
        | "finalize"
        | "download";
      readonly host: string;
      readonly url: string;
      /** Set if the order is invalid, and the authorization is read only for a better reason. */
      readonly orderError?: AuthorityProblem;
    };

export type AuthorityRequest =
  | OrderRequest
  /** Asks when the host's certificate should be renewed (RFC 9773, 4). */
  | { readonly kind: "fetch-renewal"; readonly host: string };

/** One write to the store. */
export type AcmeWrite =
  | { readonly kind: "create-account" }
  | { readonly kind: "save-order"; readonly host: string; readonly record: OrderRecord }
  | {
      readonly kind: "save-certificate";
      readonly host: string;
      readonly chain: string;
      readonly record: CertificateRecord;
    }
  | { readonly kind: "save-renewal"; readonly host: string; readonly record: CertificateRecord }
  | { readonly kind: "remove-secret"; readonly host: string; readonly name: string };

export type AcmeStep =
  | AuthorityRequest
  | AcmeWrite
  /** Requests a challenge from the host, as the authority would. */
  | { readonly kind: "check-host"; readonly host: string; readonly thumbprint: string };

export function isAuthorityRequest(step: AcmeStep): step is AuthorityRequest {
  return step.kind === "place-order" || step.kind === "fetch-renewal" || "url" in step;
}

/** Nothing is to be done until the store changes, or until this time. */
export interface AcmeWait {
  readonly kind: "wait";
  readonly until: number | undefined;
}

/** `wrong`: the name does not lead to this cluster. `unreachable`: no address of it responds. */
export type HostCheck =
  | { readonly verdict: "ok" }
  | { readonly verdict: "no-address" | "wrong" | "unreachable"; readonly reason: string };

export interface AuthorityProblem {
  readonly reason: string;
  /** The last part of the error's type, such as `rateLimited` (RFC 8555, 6.7). */
  readonly type?: string;
}

export interface AuthorityFailure extends AuthorityProblem {
  readonly kind: "failed";
  /** The authority could not be reached or had a fault of its own. It has refused nothing. */
  readonly isTemporary: boolean;
  /** The HTTP status, if there was a response. */
  readonly status?: number;
}

export type AcmeResult = { readonly retryAfterMs?: number } & (
  | { readonly kind: "done" }
  | AuthorityFailure
  | { readonly kind: "checked"; readonly check: HostCheck }
  | { readonly kind: "placed"; readonly url: string }
  | {
      readonly kind: "order";
      readonly status: string;
      readonly authorization: string | undefined;
      readonly finalize: string;
      readonly certificate: string | undefined;
      readonly error: AuthorityProblem | undefined;
    }
  | {
      readonly kind: "authorization";
      readonly status: string;
      /** The HTTP-01 challenge, if the authority offers one. */
      readonly challenge: { readonly url: string; readonly status: string } | undefined;
      readonly error: AuthorityProblem | undefined;
    }
  | { readonly kind: "certificate"; readonly chain: string; readonly expiresAt: number }
  /** The authority has sent a certificate for another host or key. */
  | { readonly kind: "wrong-certificate" }
  | {
      readonly kind: "window";
      readonly start: number;
      readonly end: number;
      readonly explanation: string;
      /** A random number from 0 to 1, to choose a time with. */
      readonly fraction: number;
    }
);
