/**
 * The operator's name that a validator reports with its status, in an HTTP header. The ledger has only the hash of the
 * name, with which a reader has to compare it.
 */
const HEADER = "swarmkeep-operator";
/** In characters, after percent-encoding. A longer name is not reported. */
const MAXIMUM_LENGTH = 1_024;

export function operatorHeaders(name: string | undefined): Record<string, string> {
  const encoded = encodeURIComponent(name ?? "");
  return encoded === "" || encoded.length > MAXIMUM_LENGTH ? {} : { [HEADER]: encoded };
}

/** Returns the unverified name in the headers of a status; undefined if there is none, or if it is malformed. */
export function reportedOperator(headers: Readonly<Record<string, unknown>> = {}): string | undefined {
  const encoded = headers[HEADER];
  if (typeof encoded !== "string" || encoded.length > MAXIMUM_LENGTH) return undefined;
  try {
    return decodeURIComponent(encoded);
  } catch {
    return undefined;
  }
}
