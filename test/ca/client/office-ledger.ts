/** The part of a ledger from which a client learns the committee in office. */
import { sha256 } from "@noble/hashes/sha2.js";
import { hexlify } from "ethers";

import { decodeBundle, newestFactsIn } from "../../../src/ca/core/bundle.js";
import type { MeshLedger } from "../../../src/committee/client/ledger.js";
import { publicKeyStruct } from "../../../src/ledger/points.js";
import { spkiOf } from "../../device/mesh-fixture.js";
import type { TlsMesh } from "../../device/tls-mesh.js";
import { meshId } from "../core/fixtures.js";

/** @param replaced seat with another TLS key on the ledger */
export function ledgerOf({ mesh }: TlsMesh, replaced?: number): MeshLedger {
  const entries = new Map(
    mesh.validators.map(({ account, endpoint, tlsKey, seat }) => [
      hexlify(account),
      { endpoint, tlsPin: hexlify(seat === replaced ? new Uint8Array(32) : sha256(spkiOf(tlsKey))) },
    ]),
  );
  const { bls, ed25519 } = newestFactsIn(mesh.bundle).keys;
  const office = { generation: 1n, blsKey: publicKeyStruct(bls), edKey: hexlify(ed25519) };
  return {
    mesh: { meshId, rootFingerprint: sha256(decodeBundle(mesh.bundle).root) },
    release: async () => 3,
    contracts: {
      groupKeys: {
        generation: async () => 1n,
        epoch: async () => 1n,
        office: async () => office,
        committee: async () => [...entries.keys()],
      },
      registry: { validator: async (account: string) => entries.get(account) },
    },
  } as unknown as MeshLedger;
}
