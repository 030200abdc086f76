/** The limits on a validator's ports, and the subset that operators can configure (docs/devices/networks.md). */
import type { ConnectionLimits } from "./connection-table.js";
import type { LimitRanges } from "./limit-settings.js";

export interface ServerLimits extends ConnectionLimits {
  /**
   * The rate limit for unauthenticated requests from one address: both the burst size and the refill per time window.
   */
  readonly requestsPerAddress: number;
  /** The rate limits for one authenticated device, and for all authenticated devices at one address. */
  readonly requestsPerDevice: number;
  readonly deviceRequestsPerAddress: number;
  /** The rate limit for one mesh member. */
  readonly requestsPerMember: number;
  readonly windowMilliseconds: number;
  /** A multiplier for the stricter per-address limits on expensive routes. */
  readonly costlyFactor: number;
  /**
   * Concurrent requests. On a full server the new request, or a client that the server is waiting for, is answered with
   * 503 (`request-slots.ts`).
   */
  readonly inFlight: number;
  /** Additional capacity reserved for each member. */
  readonly inFlightPerMember: number;
  /** Mean delay of the event loop above which requests are answered with 503. */
  readonly eventLoopDelayMilliseconds: number;
  /** The minimum Retry-After in a 503 response. It grows as more clients are rejected. */
  readonly retryAfterSeconds: number;
  readonly bodyBytes: number;
  readonly handshakeMilliseconds: number;
  readonly headerMilliseconds: number;
  /** From the first byte of a request to the last byte of its body. */
  readonly requestMilliseconds: number;
  readonly idleMilliseconds: number;
}

export const DEFAULT_SERVER_LIMITS: ServerLimits = {
  bodyBytes: 16_384,
  connections: 4_096,
  connectionsPerAddress: 512,
  // Each takes about 72 kB with TLS. With a handover they have to fit into 512 MB (docs/design/capacity.md).
  waiting: 2_048,
  waitingPerAddress: 512,
  requestsPerAddress: 600,
  requestsPerDevice: 600,
  deviceRequestsPerAddress: 10_000,
  requestsPerMember: 10_000,
  windowMilliseconds: 10_000,
  costlyFactor: 1,
  inFlight: 256,
  inFlightPerMember: 24,
  eventLoopDelayMilliseconds: 500,
  retryAfterSeconds: 2,
  handshakeMilliseconds: 60_000,
  headerMilliseconds: 45_000,
  requestMilliseconds: 90_000,
  idleMilliseconds: 60_000,
};

const TIME = [1_000, 600_000] as const;
const RATE = [10, 10_000_000] as const;

export const SERVER_LIMIT_RANGES = {
  connections: [256, 1_000_000],
  connectionsPerAddress: [16, 1_000_000],
  waiting: [0, 1_000_000],
  waitingPerAddress: [0, 1_000_000],
  requestsPerAddress: RATE,
  requestsPerDevice: RATE,
  deviceRequestsPerAddress: RATE,
  costlyFactor: [1, 1_000],
  inFlight: [16, 65_536],
  handshakeMilliseconds: TIME,
  headerMilliseconds: TIME,
  requestMilliseconds: TIME,
  idleMilliseconds: TIME,
} as const satisfies LimitRanges;

export type LimitSettings = Partial<Pick<ServerLimits, keyof typeof SERVER_LIMIT_RANGES>>;
