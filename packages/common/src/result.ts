/** Expected failures are values. */
export type Result<T, E> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: E };

export function ok<T>(value: T): { readonly ok: true; readonly value: T } {
  return { ok: true, value };
}

export function fail<E>(error: E): { readonly ok: false; readonly error: E } {
  return { ok: false, error };
}

/** The error is for people. A failure that a caller acts on also has a code. */
export type CodedResult<T, Code extends string = string> = Result<T, string> & {
  readonly code?: Code | undefined;
};

export function failWithCode<Code extends string>(
  code: Code | undefined,
  error: string,
): CodedResult<never, Code> {
  return { ok: false, error, code };
}
