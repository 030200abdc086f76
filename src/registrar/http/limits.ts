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
  /** A token's allowance for rotations of shards, which regains one in `rotationSeconds`. */
  rotations: 20,
  rotationSeconds: 3_600,
  /** Operations in progress, other than revocations. */
  open: 256,
  openPerToken: 64,
  revocationsPerToken: 256,
  /** Requests that wait for an operation for which a newer request waits too. */
  repetitions: 256,
  /** Failures that are kept in memory because no client was connected. */
  uncollected: 512,
  /** Longest wait before a 202. Many clients and proxies give up after 30 s. */
  answerSeconds: 25,
  connections: 1_024,
  connectionsPerAddress: 512,
  /** Further connections, whose request waits for its operation. */
  waiting: 2_048,
  waitingPerAddress: 2_048,
  headerBytes: 8_192,
  headerMilliseconds: 10_000,
  requestMilliseconds: 30_000,
  /** Time in which a client can finish sending a request that the HTTP parser has refused. */
  lingerMilliseconds: 10_000,
  /** Closes the connection of a client that does not read its answer. It does not apply during an operation. */
  silenceMilliseconds: 900_000,
} as const;
