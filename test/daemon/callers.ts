/** One client of each kind for a validator, with the events of the ledger that make it that kind. */
import { hexlify, toBeHex } from "ethers";

import { DerReader } from "../../src/base/encoding/der.js";
import { readSubjectPublicKeyInfo } from "../../src/base/encoding/public-key-info.js";
import type { ClientCredentials } from "../../src/base/net/client.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../../src/base/net/tls-identity.js";
import { deviceOperator } from "../../src/base/statements/device-operator.js";
import { meshAuthority } from "../../src/ca/core/x509/x509-authority.js";
import { deviceCertificateToSign, memberCertificateToSign } from "../../src/ca/core/x509/x509-leaf.js";
import { applierTo } from "../ledger/support/events.js";
import { NOW, certificateFields, memberFields, meshId, seed, signX509, trust } from "../ca/core/fixtures.js";
import type { AssembledValidator } from "./assembled-validator.js";

const authority = meshAuthority({ meshId, keys: trust.keys, crlUrl: undefined });
const newIdentity = async (): Promise<TlsIdentity> => tlsIdentity(await generateTlsKey());
const keyOf = ({ spki }: TlsIdentity) => readSubjectPublicKeyInfo(new DerReader(spki, "key"));
const CONTACT = { endpoint: "127.0.0.1:1", scope: "", blsKey: {} };

export interface TestValidator {
  readonly account: string;
  /** Its key in a self-issued certificate. */
  readonly bare: ClientCredentials;
  /** Returns its key in a certificate of the swarm. */
  certified(changes?: object): ClientCredentials;
}

export class Callers {
  readonly apply: ReturnType<typeof applierTo>;
  readonly #status: AssembledValidator["status"];
  #count = 0;

  constructor({ projection, status }: AssembledValidator) {
    this.apply = applierTo(projection);
    this.#status = status;
    Object.assign(status, {
      finalised: { number: 1, timestamp: NOW },
      silence: undefined,
      doubts: () => undefined,
      signer: { seat: 4, wipe: () => undefined },
    });
    this.takeOffice();
  }

  async stranger(): Promise<ClientCredentials> {
    const { key, certificate } = await newIdentity();
    return { key, chain: [certificate] };
  }

  async device(changes: object = {}): Promise<ClientCredentials> {
    const identity = await newIdentity();
    const fields = certificateFields({ key: keyOf(identity), ...changes });
    return { key: identity.key, chain: [signX509(deviceCertificateToSign(fields, [], authority))] };
  }

  /** Registers a validator. @param device the gateway on which it runs */
  async validator(device?: number): Promise<TestValidator> {
    const identity = await newIdentity();
    const bytes = seed(`validator ${++this.#count}`).slice(12);
    const [account, { key }] = [hexlify(bytes), identity];
    this.apply("registry", "ValidatorAdmitted", {
      account,
      operator: device === undefined ? account : deviceOperator(device),
    });
    this.apply("registry", "ValidatorRegistered", { ...CONTACT, account, stake: 1n, tlsPin: hexlify(identity.pin) });
    return {
      account,
      bare: { key, chain: [identity.certificate] },
      certified(changes) {
        const fields = memberFields({ account: bytes, key: keyOf(identity), ...changes });
        return { key, chain: [signX509(memberCertificateToSign(fields, authority))] };
      },
    };
  }

  /** Applies events of the registry to a validator. */
  change(account: string, ...names: string[]): void {
    const args = { ...CONTACT, account, stake: 0n, until: 1n, withdrawable: 0n, tlsPin: hexlify(seed(account)) };
    for (const name of names) this.apply("registry", name, args);
  }

  takeOffice(...committee: string[]): void {
    const epoch = ++this.#count;
    this.apply("keys", "OfficeTaken", { generation: 1n, epoch: BigInt(epoch), ceremony: BigInt(epoch), committee });
    const accounts = new Map(committee.map((account, i) => [i + 1, account]));
    Object.assign(this.#status, { committee: { generation: 1, epoch, keys: trust.keys, accounts } });
  }

  /** Applies the events of a new ceremony in which a validator has a seat. */
  seat(account: string, ...later: string[]): void {
    const args = { ceremony: BigInt(++this.#count), accounts: [account] };
    for (const name of ["Seated", ...later]) this.apply("ceremony", name, args);
  }

  /** @param index below 256 */
  bar(index: number, event: "Revoked" | "Held" = "Revoked"): void {
    this.apply("revocations", event, { entries: toBeHex(1n << BigInt(index), 36), reason: 1n });
  }
}
