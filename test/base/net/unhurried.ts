import type { ServerLimits } from "../../../src/base/net/server.js";

/** For servers in tests, which must not refuse requests because other tests delay their event loop. */
export const UNHURRIED: Partial<ServerLimits> = { eventLoopDelayMilliseconds: 60_000 };
