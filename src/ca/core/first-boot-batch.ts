/**
 * The proof that the devices of a batch make their keys at first boot: the first entry of its manifest has the
 * placeholder for a key. A batch has that placeholder for all of its devices, or for none.
 */
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, tuple, uint } from "../../base/encoding/reader.js";
import { NO_KEY } from "./first-boot.js";
import { type ManifestProof, checkManifest } from "./manifest.js";
import { type Enrolment, MAXIMUM_PATH_LENGTH } from "./request.js";

/** A batch's first manifest entry, with its path. */
export type FirstBootProof = Pick<Enrolment, "base" | "salt" | "deviceClass" | "path">;

export const MAXIMUM_FIRST_BOOT_PROOF_LENGTH = MAXIMUM_PATH_LENGTH + 64;

const readProof = tuple<FirstBootProof>({
  base: uint(),
  salt: bytes(32),
  deviceClass: uint(0xff),
  path: bytes(0, MAXIMUM_PATH_LENGTH),
});

/** @param batch as the ledger has it @throws Refusal `not-listed` */
export function checkFirstBootBatch(proof: FirstBootProof, batch: Omit<ManifestProof, "path">): void {
  checkManifest({ ...proof, index: batch.base, key: NO_KEY }, { ...batch, path: proof.path });
}

export function encodeFirstBootProof({ base, salt, deviceClass, path }: FirstBootProof): Uint8Array {
  return encodeCbor([base, salt, deviceClass, path]);
}

/** @throws Refusal `malformed` */
export function decodeFirstBootProof(encoded: Uint8Array): FirstBootProof {
  const limits = { maximumLength: MAXIMUM_FIRST_BOOT_PROOF_LENGTH, maximumDepth: 1 };
  return readProof(decodeCbor(encoded, "firstBootProof", limits), "firstBootProof");
}
