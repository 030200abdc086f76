/**
 * Limits the headers that CometBFT's light client gets during a state sync to those that it verifies forwards from the
 * trusted block. For a lower height, CometBFT 0.40.1 fetches the header twice, verifies the second answer and trusts the
 * first (`backwards` in light/client.go). One node could so give a joining node any state and any set of voters.
 */
import * as v from "../../base/encoding/schema.js";

/** The light client forgets its lowest headers once it has 1,000, and would then verify those backwards too. */
const WINDOW_BLOCKS = 900;

type Ask = (request: Record<string, unknown>) => Promise<string>;

/** Returns `ask` without the heights outside the window. A request without a height is for the newest block. */
export function withinWindow(trustedHeight: number, ask: Ask): Ask {
  return async (request) => {
    const height = Number(v.fieldsOf(request["params"])["height"] ?? trustedHeight);
    if (height >= trustedHeight && height < trustedHeight + WINDOW_BLOCKS) return ask(request);
    // The light client recognises these words. After any other error it would drop an honest server.
    const error = { code: -32603, message: "Internal error", data: `height ${height} is not available` };
    return JSON.stringify({ jsonrpc: "2.0", id: request["id"], error });
  };
}
