/** A CA of other software, with real signatures. */
import { type KeyObject, constants, generateKeyPairSync, sign } from "node:crypto";

import { DER, der, derBitString, derInteger, derOid, derSequence, derTime } from "../../../src/base/encoding/der.js";
import { pem } from "../../../src/base/encoding/pem.js";

export const NOW = 1_800_000_000;
export const DAY = 86_400;

export type KeyPair = Readonly<Record<"publicKey" | "privateKey", KeyObject>>;

export const KEY_PAIRS = {
  rsa: () => generateKeyPairSync("rsa", { modulusLength: 2_048 }),
  p384: () => generateKeyPairSync("ec", { namedCurve: "P-384" }),
  p256: () => generateKeyPairSync("ec", { namedCurve: "P-256" }),
  ed25519: () => generateKeyPairSync("ed25519"),
};
/** The identifier of the signature, and its hash, by the type of the CA's key. */
const SCHEMES: Readonly<Record<string, readonly [Uint8Array, string | undefined]>> = {
  rsa: [derSequence(derOid("1.2.840.113549.1.1.11"), Uint8Array.of(5, 0)), "sha256"],
  ec: [derSequence(derOid("1.2.840.10045.4.3.3")), "sha384"],
  ed25519: [derSequence(derOid("1.3.101.112")), undefined],
};
const TRUE = der(DER.boolean, Uint8Array.of(0xff));

export const extension = (oid: string, value: Uint8Array, isCritical = false): Uint8Array =>
  derSequence(derOid(oid), ...(isCritical ? [TRUE] : []), der(DER.octetString, value));
export const OF_AUTHORITY = extension("2.5.29.19", derSequence(TRUE), true);

const attribute = (oid: string, text: string): Uint8Array =>
  der(DER.set, derSequence(derOid(oid), der(DER.utf8String, Buffer.from(text))));

export interface Fields {
  /** Bytes are a SubjectPublicKeyInfo. */
  readonly key?: KeyObject | Uint8Array;
  readonly unit?: string;
  readonly serialNumber?: string;
  /** Days from `NOW`. */
  readonly from?: number;
  readonly to?: number;
  readonly extensions?: readonly Uint8Array[];
  readonly isRevoked?: boolean;
  /** Revokes it with this reason code. */
  readonly reason?: number;
}

export class MadeCa {
  readonly certificate: string;
  readonly #keys: KeyPair;
  readonly #name: Uint8Array;
  readonly #revoked: Uint8Array[] = [];
  #issued = 0;

  constructor(name = "Former CA", keys = KEY_PAIRS.p256(), parent?: MadeCa, fields: Fields = {}) {
    [this.#keys, this.#name] = [keys, derSequence(attribute("2.5.4.3", name))];
    this.certificate = (parent ?? this).issue(name, { key: keys.publicKey, extensions: [OF_AUTHORITY], ...fields });
  }

  get #scheme() {
    return SCHEMES[this.#keys.publicKey.asymmetricKeyType as string] as (typeof SCHEMES)[string];
  }

  #signed(label: string, content: Uint8Array, padding = constants.RSA_PKCS1_PADDING): string {
    const [algorithm, hash] = this.#scheme;
    const signature = sign(hash, content, { key: this.#keys.privateKey, padding });
    return pem(label, derSequence(content, algorithm, derBitString(signature)));
  }

  issue(name: string, fields: Fields = {}): string {
    const { key = KEY_PAIRS.p256().publicKey, serialNumber, from = -1, to = 30, extensions = [] } = fields;
    // The high bit makes DER add a zero, which OpenSSL does not print.
    const serial = derInteger(Uint8Array.of(0x80, ++this.#issued));
    if (fields.isRevoked) this.#revoked.push(derSequence(serial, derTime(NOW - 1)));
    if (fields.reason !== undefined) {
      const reason = extension("2.5.29.21", Uint8Array.of(0x0a, 1, fields.reason));
      this.#revoked.push(derSequence(serial, derTime(NOW - 1), derSequence(reason)));
    }
    const subject = Object.entries({ "2.5.4.11": fields.unit, "2.5.4.3": name, "2.5.4.5": serialNumber });
    const content = derSequence(
      der(DER.context(0), derInteger(Uint8Array.of(2))),
      serial,
      this.#scheme[0],
      this.#name,
      derSequence(derTime(NOW + from * DAY), derTime(NOW + to * DAY)),
      derSequence(...subject.flatMap(([oid, text]) => (text ? [attribute(oid, text)] : []))),
      key instanceof Uint8Array ? key : key.export({ format: "der", type: "spki" }),
      ...(extensions.length === 0 ? [] : [der(DER.context(3), derSequence(...extensions))]),
    );
    return this.#signed("CERTIFICATE", content);
  }

  crl({ to = 1, extensions = [] }: Fields = {}, padding?: number): string {
    const content = derSequence(
      derInteger(Uint8Array.of(1)),
      this.#scheme[0],
      this.#name,
      derTime(NOW - 2 * DAY),
      ...(to === Infinity ? [] : [derTime(NOW + to * DAY)]),
      ...(this.#revoked.length === 0 ? [] : [derSequence(...this.#revoked)]),
      ...(extensions.length === 0 ? [] : [der(DER.context(0), derSequence(...extensions))]),
    );
    return this.#signed("X509 CRL", content, padding);
  }

  /** Returns its certificate and its current CRL. */
  file(): string {
    return this.certificate + this.crl();
  }
}
