/** The limit of version 0.2.0 on attestation records. */

/** The largest page that members of that version read, and the largest batch that they sign. */
export const RECORDS_FOR_ANY_MEMBER = 2_048;
