/** Limits of the registrar's API. docs/protocol/registrar.md lists them. */
export const LIMITS = {
  bodyBytes: 1 << 20,
  /** Devices in one request, except for `add`, which has a lower limit. */
  devices: 1_000,
  /** Failed logins of one address: at once, and again in each minute. */
  failedLogins: 20,
  /** A token's allowance for holds and releases. It covers any one request, and regains one unit in `holdSeconds`. */
  holds: 1_000,
  holdSeconds: 600,
  /** Operations in progress. */
  open: 256,
  openPerToken: 64,
  connections: 1_024,
  connectionsPerAddress: 512,
  headerBytes: 8_192,
  headerMilliseconds: 10_000,
  requestMilliseconds: 30_000,
  /** Closes the connection of a client that does not read its answer. An operation may wait minutes for its turn. */
  silenceMilliseconds: 900_000,
} as const;
