/**
 * Verifies external account bindings, which authorise new accounts (RFC 8555, section 7.3.4; docs/protocol/acme.md,
 * section 1).
 */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import type { Bls } from "../../base/crypto/bls.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { assembleSignature, verifyPartial } from "../../base/crypto/threshold-bls.js";
import type { AcmeAccount } from "../core/acme.js";
import { isDerivedBinding } from "../core/derived-credential.js";
import {
  bind,
  capsuleIdentity,
  decapsulate,
  decodeAcmeKeyId,
  encodeAcmeOpening,
  isAcmeKeyId,
  isBound,
  publicKeyOf,
} from "../core/credential.js";
import { decodePartialAnswer } from "../../committee/core/api.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { gather } from "../../committee/core/gather.js";
import { type SwarmkeepError, refused } from "../../base/statements/errors.js";
import type { InOfficeParts } from "../../committee/node/published.js";
import { type Grant, type GrantChecks, expectCredential, expectUnexpired, keyIdOf } from "./grants.js";
import { canonicalKey, isSignedWith, parseJson, parseJws } from "./jws.js";
import { tooFew } from "./problems.js";

/**
 * Number of cached secrets. The cache spares the members work when a MAC is guessed or many servers share a credential.
 */
const KEPT_SECRETS = 1_024;

export interface BindingOptions {
  readonly checks: () => GrantChecks;
  readonly office: () => InOfficeParts;
  readonly bls: Bls;
  /** Aborted when the validator stops. */
  readonly signal: AbortSignal;
}

export class Bindings {
  readonly #options: BindingOptions;
  /** Decrypted secrets by generation and capsule, oldest first. */
  readonly #secrets = new BoundedMap<string, Promise<Uint8Array>>(KEPT_SECRETS);

  constructor(options: BindingOptions) {
    this.#options = options;
  }

  /**
   * Returns the credential of a binding, with the proof that it is for a key.
   * @param address at which the client creates it
   * @throws SwarmkeepError `binding-needed`, `no-credential`, `credential-outdated`, `too-few-validators`, and the
   *   errors of `expectCredential` and `expectUnexpired`
   */
  async accountOf(binding: unknown, key: string, address: string): Promise<AcmeAccount> {
    if (binding === undefined) {
      throw refused(
        "binding-needed",
        "accounts need a binding to a fleet",
        "Register the client with the key identifier and HMAC key from `swarmkeep fleet acme`.",
      );
    }
    const jws = parseJws(binding);
    const { url, nonce } = jws.header;
    const isForKey = canonicalKey(parseJson(jws.payload.toString("utf8"), "payload of the binding")) === key;
    if (url !== address || nonce !== undefined || !isForKey) throw wrongBinding();
    const keyId = keyIdOf(jws);
    const checks = this.#options.checks();
    const bindingKeyOf = (credential: Uint8Array): Grant["bindingKey"] => {
      const grant = expectCredential(credential, checks);
      expectUnexpired(grant, checks.now);
      return grant.bindingKey;
    };
    if (!isAcmeKeyId(keyId)) {
      if (!isDerivedBinding(keyId, (secret) => isSignedWith(secret, jws), bindingKeyOf)) throw wrongBinding();
      return { credential: keyId, key };
    }
    const { credential, capsule, signature } = decodeAcmeKeyId(keyId);
    const bindingKey = bindingKeyOf(credential);
    if (bindingKey === undefined || !isBound(bindingKey, { capsule }, signature, checks.signatures))
      throw wrongBinding();
    const secret = await this.#secretOf(capsule);
    if (!equalBytes(publicKeyOf(secret), bindingKey)) {
      throw refused(
        "credential-outdated",
        "the credential was made for group keys that have been replaced",
        "Request a new one from the fleet's registrar. Existing accounts continue to work.",
      );
    }
    if (!isSignedWith(secret, jws)) throw wrongBinding();
    return { credential, key, proof: bind(secret, { key }) };
  }

  #secretOf(capsule: Uint8Array): Promise<Uint8Array> {
    const office = this.#options.office();
    const name = `${office.signing.committee.generation} ${capsule.join()}`;
    const known = this.#secrets.get(name);
    if (known !== undefined) return known;
    const secret = this.#open(office, capsule);
    this.#secrets.set(name, secret);
    secret.catch(() => this.#secrets.delete(name));
    return secret;
  }

  /** Decrypts a capsule by collecting the committee's signature over the capsule's identity. */
  async #open({ signing: { signer, committee }, peers }: InOfficeParts, capsule: Uint8Array): Promise<Uint8Array> {
    const { bls, signal } = this.#options;
    const identity = capsuleIdentity(capsule);
    const body = encodeAcmeOpening({ seat: signer.seat, capsule });
    const own = { seat: signer.seat, signature: signer.partial(identity).partial };
    const ask = async (seat: number, given: AbortSignal): Promise<typeof own> => {
      const { partial } = decodePartialAnswer(await peers.post(seat, CA_PATH.acmeOpening, body, given));
      if (verifyPartial(bls, committee.blsKey, identity, { seat, signature: partial }))
        return { seat, signature: partial };
      throw new Error(`the partial signature of seat ${seat} is invalid`);
    };
    const { parts } = await gather({ members: peers.seats, needed: committee.quorum.t - 1, ask, signal }).catch(
      (cause: unknown) => Promise.reject(tooFew(cause)),
    );
    const partials = [own, ...parts.map(({ part }) => part)];
    return decapsulate(capsule, assembleSignature(bls, committee.blsKey, identity, partials).signature);
  }
}

function wrongBinding(): SwarmkeepError {
  return refused(
    "no-credential",
    "the external account binding is not valid for this key and address",
    "Use the key identifier and HMAC key exactly as `swarmkeep fleet acme` printed them.",
  );
}
