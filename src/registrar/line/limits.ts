/** Limits of `add`. */
export const ADD_LIMITS = {
  /** Devices in one request. */
  devices: 100,
  /** Different headings in the `columns` of one request. */
  headings: 16,
  /** Characters of one device, with its key. */
  characters: 8_192,
  /** Requests of one session that have no answer yet. */
  openRequests: 1_024,
} as const;
