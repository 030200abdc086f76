/**
 * Members of 0.4.0 and earlier take the plain sum of the dealings as a new key of threshold ECDSA. That is sound only
 * for f = 1 (docs/protocol/issuer.md, section 2), so larger committees have no fallback.
 */

/** Whether a committee that tolerates `f` faults sums the dealings. Nothing that a peer says may influence this. */
export function sumsDealings(f: number): boolean {
  return f === 1;
}

/** Names the programs that can generate a key together, for messages. */
export function versionForNewKey(f: number): string {
  return sumsDealings(f) ? "a version that has the issuer" : "version 0.5.0 or later";
}
