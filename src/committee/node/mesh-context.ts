/**
 * Domains of all signatures in one mesh: its id, its chain, and a domain for each contract. Statements that devices and
 * members verify keep the domains of the mesh's first contracts; a statement that only one contract accepts has that
 * contract's domain (docs/protocol/ledger.md, section 1.9).
 */
import { ZeroAddress } from "ethers";

import { fromHex0x } from "../../base/encoding/hex.js";
import { type AcceptingName, CONTRACT_NAMES, type ContractName, type MeshAddresses } from "../../ledger/contracts.js";
import { Places } from "../../ledger/places.js";
import { domainSeparator } from "../../base/statements/eip712.js";

export interface MeshContext {
  /** 32 bytes. */
  readonly meshId: Uint8Array;
  readonly chainId: bigint;
  readonly places: Places;
  /** Current contracts of the mesh, to which calls are sent. */
  readonly addresses: MeshAddresses;
  /** EIP-712 domain separators of the mesh; that of the anchor is also the external_aad of COSE objects. */
  readonly separators: Readonly<Record<ContractName, Uint8Array>>;
  /** Returns the domain separator of a current contract, for statements that only it accepts. */
  placeSeparator(contract: AcceptingName): Uint8Array;
}

/**
 * @param addresses the mesh's original contracts
 * @param places all its sets of contracts; needed if the mesh has moved or may move
 * @param attestations address of the attestation log; without it, no contract accepts attestation statements
 */
export function meshContext(
  meshId: Uint8Array,
  chainId: bigint,
  addresses: MeshAddresses,
  places = Places.of(addresses),
  attestations: string = ZeroAddress,
): MeshContext {
  const separator = (address: string): Uint8Array =>
    domainSeparator({ chainId, meshId, verifyingContract: fromHex0x(address) });
  const names = CONTRACT_NAMES.map((name) => [name, separator(addresses[name])]);
  return {
    meshId,
    chainId,
    places,
    get addresses() {
      return places.current.addresses;
    },
    separators: Object.fromEntries(names) as Record<ContractName, Uint8Array>,
    placeSeparator: (contract) => separator({ ...places.current.addresses, attestations }[contract]),
  };
}
