/** Machines that offer on the ledger to keep shards and keys: validators, and gateway-class devices that their registrars have added. */
import { ZeroAddress } from "ethers";

import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import type { MeshLedger } from "./ledger.js";
import { readMeshState } from "./mesh-state.js";

export interface Offer {
  readonly tlsPin: Uint8Array;
  readonly endpoint: string;
  /** The party that runs the machine: a validator's operator, or the registrar of a gateway's fleet. */
  readonly operator: string;
  /** Stake in wei. Set only for validators. */
  readonly stake?: bigint;
  /** Set only for validators. */
  readonly isJailed?: boolean;
  /** Device index. Set only for gateways. */
  readonly device?: bigint;
}

/**
 * Returns the offers of validators and gateways, one for each TLS pin.
 * @param fleetId restricts gateways to this fleet; by default all fleets are included
 */
export async function readOffers(ledger: MeshLedger, fleetId?: number): Promise<readonly Offer[]> {
  const offers = new Map<string, Offer>();
  for (const offer of [...(await validatorOffers(ledger)), ...(await gatewayOffers(ledger, fleetId))]) {
    const pin = toHex0x(offer.tlsPin);
    // A registrar can list any pin, even another party's. So a gateway's offer overrides an earlier one with the same
    // pin only if the caller has asked for that gateway's fleet.
    if (fleetId !== undefined || !offers.has(pin)) offers.set(pin, { ...offers.get(pin), ...offer });
  }
  return [...offers.values()];
}

export async function validatorOffers({ contracts: { registry } }: MeshLedger): Promise<readonly Offer[]> {
  const offers: Offer[] = [];
  for (const account of await registry.candidates()) {
    const { tlsPin, endpoint, stake, operator, jailedUntil } = await registry.validator(account);
    // A removed validator has no operator.
    if (endpoint !== "" && BigInt(operator) !== 0n)
      offers.push({ tlsPin: fromHex0x(tlsPin), endpoint, stake, operator, isJailed: jailedUntil !== 0n });
  }
  return offers;
}

async function gatewayOffers(ledger: MeshLedger, fleetId: number | undefined): Promise<readonly Offer[]> {
  const { projection, records } = await readMeshState(ledger, { contracts: ["shards"] });
  return [...records.offers.values()]
    .filter((offer) => fleetId === undefined || offer.fleetId === BigInt(fleetId))
    .map(({ fleetId: fleet, index: device, tlsPin, endpoint }) => {
      const operator = projection.fleets.get(fleet)?.registrar ?? ZeroAddress;
      return { tlsPin: fromHex0x(tlsPin), endpoint, operator, device };
    });
}
