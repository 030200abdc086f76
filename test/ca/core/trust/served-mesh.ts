/** A mesh whose bundles are those of real validators, with committee lists. The test holds all keys, old and new. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";

import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { deliveredKeys } from "../../../../src/ca/client/provisioning/delivered-keys.js";
import { decodeBundle } from "../../../../src/ca/core/bundle.js";
import {
  committeeListPayload,
  committeeListToSign,
  encodeCommitteeList,
} from "../../../../src/ca/core/committee-list.js";
import { publicKeyStruct, signatureStruct } from "../../../../src/ledger/points.js";
import { pinOf } from "../../../../src/operator/mesh/root-state.js";
import { currentBundle } from "../../../../src/ca/node/issuing/bundle.js";
import { NOW, anchor, chainId, externalAad, meshId, registry, revocationList, seed } from "../fixtures.js";
import { group, link, rootWorld } from "../roots/root-world.js";

export type Group = ReturnType<typeof group>;

export function committeeListBy({ generation, keys, secret }: Group, tick: number): Uint8Array {
  const member = { endpoint: "", tlsPin: seed("pin"), scope: "", blsKey: keys.bls, ed25519Key: keys.ed25519 };
  const members = [1, 2, 3, 4].map((seat) => ({ ...member, seat, account: seed(`${seat}`).slice(12) }));
  const payload = committeeListPayload({ generation, epoch: generation, tick, issued: NOW, members });
  return encodeCommitteeList(payload, blstBls.sign(secret, committeeListToSign(externalAad, payload)));
}

/** Returns the fingerprint that `mesh certify` has printed for the newest certificate of a bundle. */
export function fingerprintIn(bundle: Uint8Array): Uint8Array {
  return sha256(decodeBundle(bundle).crossCertificates.at(-1) as Uint8Array);
}

export async function servedMesh() {
  const world = await rootWorld();
  const { projection, roots, rootFingerprint } = world;
  const listPath = join(world.folder, "served-list");
  let [generation, tick] = [1, 0];
  const mesh = {
    world,
    listPath,
    /** The group keys in office. */
    get group(): Group {
      return group(generation);
    },
    /** Returns the bundle of the next tick, whole or from a generation on. */
    async bundle(from?: number): Promise<Uint8Array> {
      await writeFile(listPath, committeeListBy(mesh.group, ++tick));
      return currentBundle(projection, { roots, listPath }, roots.signed, from);
    },
    /** Returns the values of a provisioning file that is written now. */
    delivery() {
      const laterRoot = roots.onLedger.replaced.length === 0 ? undefined : pinOf(roots.onLedger);
      const groupKeys = deliveredKeys(projection, generation);
      return { rootFingerprint, laterRoot, meshId, chainId, anchor, registry, revocationList, groupKeys };
    },
    async rekey({ isCertified = true } = {}): Promise<void> {
      const { bls, ed25519, signature } = link(mesh.group, group(++generation));
      world.apply("generations", "KeysSucceeded", {
        generation: BigInt(generation),
        ceremony: BigInt(generation),
        blsKey: publicKeyStruct(bls),
        edKey: toHex0x(ed25519),
        since: BigInt(NOW),
        signature: signatureStruct(signature),
      });
      world.takeOffice(generation);
      if (isCertified) await world.certify();
    },
    /** Replaces the group keys without their signature. Returns the fingerprint that the founder announces. */
    async recover(): Promise<Uint8Array> {
      world.takeOffice(++generation);
      return fingerprintIn(await world.certify());
    },
    async move(): Promise<void> {
      world.apply("anchor", "GenesisAccepted", { meshId: toHex0x(meshId) });
      world.takeOffice(generation);
      await world.certify();
    },
  };
  return mesh;
}

export type ServedMesh = Awaited<ReturnType<typeof servedMesh>>;
