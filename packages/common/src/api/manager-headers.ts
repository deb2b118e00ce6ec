/** Headers of requests that managers pass on to each other. */

/** Marks a forwarded request. The receiver serves or rejects it, and never forwards it again. */
export const FORWARDED_HEADER = "x-skein-forwarded-by";
/** Marks a non-leader's error of a forwarded request. The sender should retry elsewhere. */
export const NOT_LEADER_HEADER = "x-skein-not-leader";
/** Marks a write that an earlier attempt may have executed. The budget never rejects it. */
export const RESENT_HEADER = "x-skein-resent";
/** In the response to `/_ping`: "true" if the manager leads and is in contact with a majority. */
export const LEADER_HEADER = "x-skein-leader";
