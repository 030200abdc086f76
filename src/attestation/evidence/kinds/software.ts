/**
 * Statements of a program about files on its machine, signed with a key on the same machine. An attacker
 * with control of the machine can make any such statement, so a policy has to name this kind to accept it.
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { type Signer, decodeSignedObject, signObject } from "../../../base/encoding/cose.js";
import {
  type DeviceKey,
  algorithmOf,
  coseKey,
  readCoseKey,
  isSignedByDevice,
} from "../../../base/encoding/cose-key.js";
import { bytes, expectAscending, list, text, tuple } from "../../../base/encoding/reader.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { COSE_ALG, COSE_TYP } from "../../../base/statements/cose.js";
import { EvidenceError } from "../errors.js";
import type { Claims, EvidenceKind } from "../evidence.js";

const MAXIMUM_LENGTH = 8_192;
const MAXIMUM_FILES = 64;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_LENGTH, maximumDepth: 4 };
/** No external AAD is needed, because the nonce already binds the mesh and the device. */
const NO_DATA = new Uint8Array();

export interface SoftwareStatement {
  readonly nonce: Uint8Array;
  /** The signing key. */
  readonly key: DeviceKey;
  /** Names and SHA-256 of files, by ascending name. */
  readonly files: readonly { readonly name: string; readonly digest: Uint8Array }[];
}

const readFile = tuple({
  name: text("a name of 1 to 128 characters of ASCII", (name) => /^[\x21-\x7e][\x20-\x7e]{0,127}$/.test(name)),
  digest: bytes(32),
});
const readStatement = tuple<SoftwareStatement>({
  nonce: bytes(1, 64),
  key: readCoseKey,
  files: list(readFile, 1, MAXIMUM_FILES),
});

/**
 * Signs software evidence with the device's key.
 * @param statement its files in any order
 */
export function signSoftware({ nonce, key, files }: SoftwareStatement, sign: Signer): Promise<Uint8Array> {
  const rows = files.toSorted((a, b) => (a.name < b.name ? -1 : 1)).map(({ name, digest }) => [name, digest] as const);
  const kind = { typ: COSE_TYP.softwareEvidence, algorithm: algorithmOf(key) };
  return signObject(kind, NO_DATA, encodeCbor([nonce, coseKey(key), rows]), sign);
}

export const SOFTWARE: EvidenceKind = {
  name: "software",
  number: 6,
  maximumLength: MAXIMUM_LENGTH,
  measurements: undefined,
  versions: [],
  currentStatus: undefined,
  identifying: undefined,
  verify(evidence): Claims {
    const algorithms = [COSE_ALG.eddsa, COSE_ALG.es256];
    const signed = decodeSignedObject(evidence, "evidence", COSE_TYP.softwareEvidence, algorithms, LIMITS);
    const { nonce, key, files } = readStatement(decodeCbor(signed.payload, "evidence", LIMITS), "evidence");
    expectAscending(
      files.map(({ name }) => name),
      "evidence.files",
    );
    if (!isSignedByDevice(signed, key, NO_DATA, nativeSignatures)) {
      throw new EvidenceError("evidence-forged", "evidence", "is not signed by the key in it");
    }
    return {
      nonce,
      measurements: new Map(files.map(({ name, digest }) => [name, digest])),
      versions: new Map(),
      status: undefined,
      isDebug: false,
    };
  },
};
