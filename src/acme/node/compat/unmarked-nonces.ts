/**
 * Nonces of older versions have only random bytes after the time, and remain in the stored requests of accounts. A mark
 * distinguishes the nonces that have a link.
 */
const MARK = { offset: 8, value: 0x4c31 } as const;

export function markAsLinked(nonce: Buffer): void {
  nonce.writeUInt16BE(MARK.value, MARK.offset);
}

export function hasLink(nonce: Buffer): boolean {
  return nonce.readUInt16BE(MARK.offset) === MARK.value;
}
