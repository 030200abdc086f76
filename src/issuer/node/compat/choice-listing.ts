/** The route from which validators of version 0.3.0 read the fleets' choices of an issuer. */
import type { Route } from "../../../base/net/server.js";
import { Pace } from "../../../base/runtime/pace.js";
import { type FleetIssuer, encodeFleetIssuers } from "../../core/fleet-issuer.js";
import { FLEET_ISSUER_PATH } from "../../../ca/core/paths.js";
import type { RecordStore } from "../../../ca/node/replication/record-store.js";

/**
 * Lists the fleets' choices of an issuer, without those of former registrars, for which the reader would reject the
 * whole list.
 */
export function fleetIssuersListing<Stored extends { readonly choice: FleetIssuer }>(
  store: RecordStore<Stored>,
  nowSeconds: () => number,
): Route {
  /** The list has up to 10,000 entries, so it is reused for a second unless it changes. */
  let cached: { readonly at: number; readonly encoded: Promise<Uint8Array> } | undefined;
  store.onChange(() => (cached = undefined));
  async function encode(): Promise<Uint8Array> {
    const pace = new Pace("urgent");
    const choices: FleetIssuer[] = [];
    for (const { key, record } of store.all()) {
      if (store.find(key) !== undefined) choices.push(record.choice);
      await pace.step();
    }
    return encodeFleetIssuers(choices);
  }
  return {
    method: "GET",
    path: FLEET_ISSUER_PATH.choices,
    async handle() {
      const at = nowSeconds();
      if (cached?.at !== at) cached = { at, encoded: encode() };
      return { body: await cached.encoded, maximumAge: 1 };
    },
  };
}
