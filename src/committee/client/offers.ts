/** Machines that offer on the ledger to keep shards and keys: validators, and gateway-class devices that their registrars have added. */
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { type MeshLedger, overPlaces } from "./ledger.js";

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

async function validatorOffers({ contracts, mesh }: MeshLedger): Promise<readonly Offer[]> {
  const { registry } = contracts;
  const registered = await registry.queryFilter(registry.filters.ValidatorRegistered(), mesh.deployedBlock);
  const offers: Offer[] = [];
  for (const account of new Set(registered.map(({ args }) => args.account))) {
    const { tlsPin, endpoint, stake, operator } = await registry.validator(account);
    if (endpoint !== "") offers.push({ tlsPin: fromHex0x(tlsPin), endpoint, stake, operator });
  }
  return offers;
}

async function gatewayOffers(ledger: MeshLedger, fleetId: number | undefined): Promise<readonly Offer[]> {
  const { contracts, mesh } = ledger;
  const changes = await overPlaces(ledger, async ({ shards }) => {
    const added = await shards.queryFilter(shards.filters.HolderAdded(fleetId), mesh.deployedBlock);
    const removed = await shards.queryFilter(shards.filters.HolderRemoved(fleetId), mesh.deployedBlock);
    return [
      ...added.map(({ args, blockNumber, index }) => ({ ...named(args), at: [blockNumber, index] as const })),
      ...removed.map(({ args, blockNumber, index }) => ({ ...named(args), at: [blockNumber, index] as const })),
    ].toSorted(({ at: [a, i] }, { at: [b, j] }) => a - b || i - j);
  });
  const current = new Map<string, Named>();
  for (const { fleet, device, ...offer } of changes) {
    if (offer.endpoint === undefined) current.delete(`${fleet}/${device}`);
    else current.set(`${fleet}/${device}`, { fleet, device, ...offer });
  }
  const registrars = new Map<bigint, string>();
  const offers: Offer[] = [];
  for (const { fleet, device, tlsPin = "", endpoint = "" } of current.values()) {
    if (!registrars.has(fleet)) {
      const { grantId } = await contracts.fleets.fleetOf(fleet);
      registrars.set(fleet, (await contracts.fleets.grantOf(grantId)).registrar);
    }
    const operator = registrars.get(fleet) as string;
    offers.push({ tlsPin: fromHex0x(tlsPin), endpoint, operator, device });
  }
  return offers;
}

/** An offer, or without an endpoint its withdrawal. */
interface Named {
  readonly fleet: bigint;
  readonly device: bigint;
  readonly tlsPin?: string;
  readonly endpoint?: string;
}

function named(args: { fleetId: bigint; index: bigint; tlsPin?: string; endpoint?: string }): Named {
  const { fleetId: fleet, index: device, tlsPin, endpoint } = args;
  return { fleet, device, ...(tlsPin !== undefined && endpoint !== undefined && { tlsPin, endpoint }) };
}
