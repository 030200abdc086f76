/** Machines that offer on the ledger to keep shards and keys: validators, and gateway-class devices that their registrars have added. */
import { ZeroAddress } from "ethers";

import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import type { MeshLedger } from "./ledger.js";
import { readMeshState } from "./mesh/mesh-state.js";

export interface Offer {
  readonly tlsPin: Uint8Array;
  readonly endpoint: string;
  /** Who runs it: the operator of a validator, and the registrar of a gateway's fleet. */
  readonly operator: string;
  /** In wei; only of validators. */
  readonly stake?: bigint;
  /** Only of gateways. */
  readonly device?: bigint;
}

/**
 * Returns each machine once.
 * @param fleetId only gateways of this fleet; of all fleets if not given
 */
export async function readOffers(ledger: MeshLedger, fleetId?: number): Promise<readonly Offer[]> {
  const offers = new Map<string, Offer>();
  for (const offer of [...(await validatorOffers(ledger)), ...(await gatewayOffers(ledger, fleetId))]) {
    const pin = toHex0x(offer.tlsPin);
    // A registrar can offer any pin. Outside its own fleet, that must not change the offer of the pin's owner.
    if (fleetId !== undefined || !offers.has(pin)) offers.set(pin, { ...offers.get(pin), ...offer });
  }
  return [...offers.values()];
}

async function validatorOffers({ contracts: { registry } }: MeshLedger): Promise<readonly Offer[]> {
  const offers: Offer[] = [];
  for (const account of await registry.candidates()) {
    const { tlsPin, endpoint, stake, operator } = await registry.validator(account);
    // A removed validator has no operator.
    if (endpoint !== "" && BigInt(operator) !== 0n)
      offers.push({ tlsPin: fromHex0x(tlsPin), endpoint, stake, operator });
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
