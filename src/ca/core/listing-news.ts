/** The headers in which members report on the revocation list (docs/protocol/agent.md, section 6). */

export const LISTING_HEADER = "swarmkeep-listed";

/** If several apply, the header has the first. */
export const LISTINGS = ["revoked", "registrar", "attestation"] as const;
export type Listing = (typeof LISTINGS)[number];

interface Bitmap {
  isRevoked(index: number): boolean;
  isBarred(index: number): boolean;
  isUnattested(index: number): boolean;
}

/** Returns no header for a device in good standing. */
export function listingHeaders(bitmap: Bitmap, index: number): Record<string, string> {
  const applies = [bitmap.isRevoked(index), bitmap.isBarred(index), bitmap.isUnattested(index)];
  const listing = LISTINGS[applies.indexOf(true)];
  return listing === undefined ? {} : { [LISTING_HEADER]: listing };
}

/** Returns undefined for a missing or invalid header. */
export function listingIn(headers: Readonly<Record<string, unknown>> | undefined): Listing | undefined {
  return LISTINGS.find((listing) => listing === headers?.[LISTING_HEADER]);
}

/**
 * Returns the header that identifies the CRL's entries to a small device, since a head's root does not cover
 * single certificates.
 * @param tag the `contentTag` of these entries
 */
export function entriesHeaders(tag: string | undefined): Record<string, string> {
  return tag === undefined ? {} : { "swarmkeep-entries": String(Number.parseInt(tag.slice(0, 8), 16)) };
}
