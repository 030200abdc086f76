/**
 * Older versions evicted a device's oldest pending record to make room for a new one, without a journal entry. Their
 * journals can therefore exceed the limit per device.
 */

/**
 * Returns the leaves that the journal's writer evicted when it stored a device's next record.
 * @param leaves of the device's pending records, the oldest first
 */
export function evictedLeaves(leaves: readonly string[], limit: number): readonly string[] {
  return leaves.length >= limit ? leaves.slice(0, 1) : [];
}
