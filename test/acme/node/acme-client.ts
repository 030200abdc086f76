/** Signs requests like an ACME client (RFC 8555, section 6.2), with an ES256 key. */
import { createHmac, generateKeyPairSync, sign } from "node:crypto";

import { p256 } from "@noble/curves/nist.js";

import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { decodeAcmeAccount } from "../../../src/acme/core/acme.js";
import { thumbprintOf } from "../../../src/acme/node/jws.js";
import type { Subscriber } from "../../../src/acme/node/subscriber.js";

const base64url = (value: object | string): string =>
  Buffer.from(typeof value === "string" ? value : JSON.stringify(value)).toString("base64url");

export class AcmeClient {
  readonly #keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
  readonly jwk = this.#keys.publicKey.export({ format: "jwk" });

  /** The account's key as that of a server. */
  get holder() {
    const point = [this.jwk.x, this.jwk.y].map((part = "") => Buffer.from(part, "base64url"));
    return {
      key: { type: KEY_TYPE.p256, bytes: p256.Point.fromBytes(Buffer.concat([Buffer.of(4), ...point])).toBytes() },
      sign: (message: Uint8Array) => sign("sha256", message, { key: this.#keys.privateKey, dsaEncoding: "ieee-p1363" }),
    };
  }

  /** @param payload an object, or "" for POST-as-GET */
  jws(header: object, payload: object | string): Buffer {
    const parts = [base64url({ alg: "ES256", ...header }), base64url(payload)];
    const signature = sign("sha256", Buffer.from(parts.join(".")), {
      key: this.#keys.privateKey,
      dsaEncoding: "ieee-p1363",
    });
    return Buffer.from(
      JSON.stringify({ protected: parts[0], payload: parts[1], signature: signature.toString("base64url") }),
    );
  }

  /** External account binding of section 7.3.4. */
  binding(kid: string, hmacKey: string, url: string, key: object = this.jwk): object {
    const parts = [base64url({ alg: "HS256", kid, url }), base64url(key)];
    const mac = createHmac("sha256", Buffer.from(hmacKey, "base64url")).update(parts.join("."));
    return { protected: parts[0], payload: parts[1], signature: mac.digest("base64url") };
  }
}

/** Stands for the records of accounts that have never changed their key. */
export function signerOf(account: Uint8Array): Pick<Subscriber, "key" | "owns"> {
  const { key } = decodeAcmeAccount(account);
  return { key, owns: (one) => Buffer.from(one.account).toString("base64url") === thumbprintOf(key) };
}
