/** Turns a member that stalls into one that has failed, while there is still time to draw a conclusion from the others. */
import { type Clock, pause } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { FrostSigning, Peers } from "../../../committee/node/published.js";
import { isRefusal } from "./collecting.js";

/** Returns the means for one task, which waits for all posts to a member for at most `milliseconds` together. */
export function withPatience(signing: FrostSigning, milliseconds: number): FrostSigning {
  return { ...signing, peers: impatientPeers(signing.peers, signing.clock, milliseconds) };
}

function impatientPeers(peers: Peers, clock: Clock, milliseconds: number): Peers {
  const waited = new Map<number, number>();
  return {
    ...peers,
    async post(seat, ...request) {
      const [began, left] = [clock.now(), milliseconds - (waited.get(seat) ?? 0)];
      if (left <= 0) throw stalls(seat);
      const done = new AbortController();
      const late = pause(left, done.signal, clock).then(() => Promise.reject(stalls(seat)));
      try {
        // A late request is not aborted, since that would close the connection.
        return await Promise.race([peers.post(seat, ...request), late]);
      } catch (error) {
        // The caller would repeat the request for as long as the member gives this answer.
        throw isRefusal(error, "statement-unknown") ? stalls(seat) : error;
      } finally {
        done.abort();
        waited.set(seat, (waited.get(seat) ?? 0) + clock.now() - began);
      }
    },
  };
}

function stalls(seat: number): SwarmkeepError {
  return new SwarmkeepError(`seat ${seat} has not answered in time`, {
    kind: "network",
    code: "timeout",
    advice: "Try again in a few seconds.",
  });
}
