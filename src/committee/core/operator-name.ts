/**
 * The operator's name that a validator reports with its status, in an HTTP header. The ledger has only the hash of the
 * name, with which a reader has to compare it.
 */
import { quotedText, visibleText } from "../../base/statements/text.js";

const HEADER = "swarmkeep-operator";
/** Has the names of members that the validator misses, since these cannot report their own. */
const MISSING_HEADER = "swarmkeep-missing-operators";
/** In characters, after percent-encoding. A longer name is not reported. */
const MAXIMUM_LENGTH = 1_024;

export function operatorHeaders(name: string | undefined): Record<string, string> {
  const encoded = encodeURIComponent(name ?? "");
  return encoded === "" || encoded.length > MAXIMUM_LENGTH ? {} : { [HEADER]: encoded };
}

/** Returns the unverified name in the headers of a status; undefined if there is none, or if it is malformed. */
export function reportedOperator(headers: Readonly<Record<string, unknown>> = {}): string | undefined {
  return decoded(headers[HEADER]);
}

function decoded(encoded: unknown): string | undefined {
  if (typeof encoded !== "string" || encoded.length > MAXIMUM_LENGTH) return undefined;
  try {
    return decodeURIComponent(encoded);
  } catch {
    return undefined;
  }
}

export interface NamedMember {
  readonly endpoint: string;
  readonly operatorName?: string | undefined;
}

/** Formats `west.example:7401 (operator "West")`. */
export function memberNamed({ endpoint, operatorName }: NamedMember): string {
  return visibleText(endpoint) + (operatorName === undefined ? "" : ` (operator ${quotedText(operatorName)})`);
}

/** Returns a header with as many of the members' names as fit. */
export function missingHeaders(members: readonly NamedMember[]): Record<string, string> {
  let encoded = "";
  for (const { operatorName } of members) {
    const longer = operatorName ? encoded + encodeURIComponent(`${operatorName}\n`) : encoded;
    if (longer.length <= MAXIMUM_LENGTH) encoded = longer;
  }
  return encoded === "" ? {} : { [MISSING_HEADER]: encoded };
}

/** Returns the unverified names of `missingHeaders`; none if the header is malformed. */
export function reportedMissing(headers: Readonly<Record<string, unknown>> = {}): string[] {
  return decoded(headers[MISSING_HEADER])?.split("\n").filter(Boolean) ?? [];
}
