/**
 * Library API for custody keys. It offers the operations of the `swarmkeep keys` commands, and uses the same folder.
 */
import type { KeyObject } from "node:crypto";

import type { Provider } from "ethers";

import type { CurveName } from "../../base/crypto/ecdsa/types.js";
import { type DigestKey, DigestSigner } from "../../ledger/digest-signer.js";
import type { AttestationRequirement } from "../core/attested.js";
import { authenticationCode, deriveKey } from "../core/derivation.js";
import type { EcdsaSignature } from "../core/ecdsa-signing.js";
import type { OperationRequest } from "../core/operation-approval.js";
import { expectKind } from "../core/plan.js";
import { type KeyRecord, ecdsaPublicKey, encodeRecord } from "../core/record.js";
import { openDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { STRONG_KDF } from "../../base/runtime/sealed-file.js";
import { type OpenAccess, openAccess } from "./access.js";
import { type KeyAudit, auditKey } from "./audit.js";
import type { AccountOwner } from "../ethereum/account-signer.js";
import type { PendingChange } from "./changes.js";
import { withCustodians } from "./choosing.js";
import {
  type CustodianReport,
  type Rotation,
  createKey,
  currentRecord,
  inspectKey,
  storedRecord,
  usableRecord,
} from "./custody-keys.js";
import { presentKeys } from "./deleted-keys.js";
import { importKey } from "./import/import-key.js";
import { readKeyFile } from "./import/key-file.js";
import { type SecretKey, secretAs } from "./import/secret-key.js";
import { KEYS_ROLE, initialiseKeys } from "./key-folder.js";
import { type KeySettings, parseCustodian } from "./new-key.js";
import { type DataBinding, openData, sealData } from "./sealed-data.js";
import { isSignature, publicKeyObject, signMessage } from "./signatures.js";
import { addKey, keyOfFile } from "./restoring/held-keys.js";
import { learnKeys, learnName, recipientRecord } from "./restoring/learning.js";
import { WholeKey } from "./whole-key/whole-key.js";

/**
 * Creates a custody client in a folder, or keeps the one that is there, and returns its pin. The operators of
 * custodians have to know the pin before the client can create keys.
 * @param mesh path of the file of a mesh whose ledger is to list the versions of keys
 * @throws SwarmkeepError `wrong-passphrase`, `folder-locked`, and file system errors
 * @example
 * ```ts
 * const pin = await initialiseCustodyClient(`${folder}/client`, passphrase);
 * pin.length; // => 32
 * await initialiseCustodyClient(`${folder}/client`, passphrase); // => pin
 * ```
 */
export async function initialiseCustodyClient(path: string, passphrase: string, mesh?: string): Promise<Uint8Array> {
  const meshFile = mesh === undefined ? undefined : await readMeshFile(mesh);
  const folder = await openDataFolder(path, KEYS_ROLE);
  try {
    return (await initialiseKeys(folder, passphrase, STRONG_KDF, meshFile)).pin;
  } finally {
    await folder.close();
  }
}

/**
 * Opens the folder of a client. Programs and commands can use it at the same time.
 * @throws SwarmkeepError `no-keys`, `wrong-passphrase`, and file system errors
 * @example
 * ```ts
 * const keys = await openCustodyKeys(client, passphrase);
 * await keys.create("deploy", { custodians });
 * const signature = await keys.sign("deploy", message);
 * await keys.verify("deploy", message, signature); // => true
 * await keys.names(); // => ["deploy"]
 * keys.close();
 * ```
 */
export async function openCustodyKeys(path: string, passphrase: string): Promise<CustodyKeys> {
  return new CustodyKeys(await openAccess(path, passphrase));
}

/**
 * The keys of one client. Every operation with a secret takes `threshold` custodians; the others take none.
 * @example
 * ```ts
 * await keys.create("backup", { kind: "x25519", custodians });
 * const sealed = await keys.encrypt("backup", message);
 * await keys.decrypt("backup", sealed); // => message
 * await keys.create("archive", { kind: "prf", custodians });
 * const key = await keys.derive("archive", new TextEncoder().encode("tenant 7"));
 * await keys.derive("archive", new TextEncoder().encode("tenant 7")); // => key
 * await keys.sign("backup", message); // throws "custody-kind"
 * await keys.sign("unknown", message); // throws "key-unknown"
 * (await keys.inspect("backup")).map(({ state }) => state); // => ["current", "current", "current"]
 * (await keys.rotate("backup")).plan.version; // => 2
 * ```
 */
export class CustodyKeys {
  readonly #access: OpenAccess;

  constructor(access: OpenAccess) {
    this.#access = access;
  }

  /** Closes the connections to custodians and the ledger. Resolves once all writes to the folder have finished. */
  close(): Promise<void> {
    return this.#access.close();
  }

  /** Lists the key names. Omits deleted keys, and first recovers keys that a restored folder is missing. */
  async names(): Promise<string[]> {
    await learnKeys(this.#access);
    return (await presentKeys(this.#access, "all")).map(({ name }) => name);
  }

  /** A key's plan and public keys. @throws SwarmkeepError `key-unknown`, `key-unfinished`, `record-outdated` */
  async record(name: string): Promise<KeyRecord> {
    await learnName(this.#access, name);
    return usableRecord(this.#access.folder, name);
  }

  /**
   * Generates a key at its custodians. Repeat the call if it was interrupted. @throws SwarmkeepError from `createKey`
   */
  create(name: string, settings: KeySettings): Promise<KeyRecord> {
    const { folder } = this.#access;
    return folder.alone(() =>
      withCustodians(this.#access, name, settings, (key) => createKey(this.#access, name, key)),
    );
  }

  /**
   * Splits an existing Ed25519, X25519, P-256 or secp256k1 key among custodians, and tests it. Other copies of the key
   * are not touched.
   * @param file content of an OpenSSH, OpenSSL, age-keygen or Ethereum keystore file; zero it afterwards
   * @param settings the kind `x25519` imports an Ed25519 key for decrypting age files
   * @param passphrase the file's passphrase, if any
   * @throws SwarmkeepError from `readKeyFile` and `importKey`
   */
  async import(
    name: string,
    file: Uint8Array,
    settings: Omit<KeySettings, "kind"> & { readonly kind?: SecretKey["kind"] },
    passphrase = "",
  ): Promise<KeyRecord> {
    const { folder } = this.#access;
    const secret = await readKeyFile(file, async () => passphrase);
    try {
      const used = secretAs(secret, settings.kind);
      return await folder.alone(() =>
        withCustodians(this.#access, name, { ...settings, kind: used.kind }, (key) =>
          importKey(this.#access, name, key, used),
        ),
      );
    } finally {
      secret.scalar.fill(0);
    }
  }

  /**
   * Signs a message. `ed25519` and `bls` keys accept up to 65,536 bytes. ECDSA keys hash with SHA-256 and return r | s.
   */
  async sign(name: string, message: Uint8Array): Promise<Uint8Array> {
    return signMessage(this.#access.custodians, await this.record(name), message);
  }

  /**
   * An ECDSA signature over 32 bytes that the caller has hashed.
   * @throws SwarmkeepError `custody-kind`, `custody-digest`
   */
  async signDigest(name: string, digest: Uint8Array): Promise<EcdsaSignature> {
    return this.#access.custodians.signEcdsa(await this.record(name), { digest });
  }

  async verify(name: string, message: Uint8Array, signature: Uint8Array): Promise<boolean> {
    return isSignature(await this.record(name), message, signature);
  }

  /**
   * Encrypts to a key of the kind `x25519` by HPKE.
   * @throws SwarmkeepError `key-deleted` if it is deleted or being deleted, `custody-expired`, `version-inherited`
   */
  async encrypt(name: string, plaintext: Uint8Array, binding?: DataBinding): Promise<Uint8Array> {
    return sealData(await recipientRecord(this.#access, name), plaintext, binding);
  }

  /**
   * Decrypts the output of `encrypt`, with the custodians' help.
   * @throws SwarmkeepError `wrong-data` for data that is not encrypted to this key, with another binding, or changed
   */
  async decrypt(name: string, sealed: Uint8Array, binding?: DataBinding): Promise<Uint8Array> {
    const opened = await openData(this.#access.custodians, await this.record(name), sealed, binding);
    if (opened !== undefined) return opened;
    throw new SwarmkeepError(`the data cannot be decrypted with the key ${name}`, {
      kind: "refused",
      code: "wrong-data",
      advice: "Use the key, context and associated data with which it was encrypted.",
    });
  }

  /** A secret key derived from a context by a key of the kind `prf`: the same context always gives the same key. */
  async derive(name: string, context: Uint8Array, length?: number): Promise<Uint8Array> {
    const record = await this.record(name);
    return deriveKey((input) => this.#access.custodians.evaluate(record, input), context, length);
  }

  /** A message authentication code by a key of the kind `prf`. Compare codes with `timingSafeEqual`. */
  async authenticate(name: string, message: Uint8Array, length?: number): Promise<Uint8Array> {
    const record = await this.record(name);
    return authenticationCode((input) => this.#access.custodians.evaluate(record, input), message, length);
  }

  /**
   * Replaces all shares without changing the public key. A change of custodians first needs approval and the policy's
   * delay.
   * @throws SwarmkeepError from `rotateKey`
   */
  async rotate(
    name: string,
    { without = [], custodians = [], shares, threshold, onlyAttested }: RotationSettings = {},
  ): Promise<KeyRecord> {
    const rotation: Rotation = { without, custodians: custodians.map(parseCustodian), shares, threshold, onlyAttested };
    return (await this.#whole(name)).rotate(rotation);
  }

  /**
   * Returns each custodian's report on its shares, and on pending changes or deletions that a user may want to cancel.
   */
  async inspect(name: string): Promise<CustodianReport[]> {
    await learnName(this.#access, name);
    return inspectKey(this.#access, await currentRecord(this.#access.folder, name));
  }

  /** Returns a key's history from its custodians' logs, and any contradictions among the logs or with the ledger. */
  async audit(name: string): Promise<KeyAudit> {
    return auditKey(this.#access, await this.#stored(name));
  }

  /** Lists the operations and deletions that await approval. */
  async requests(name: string): Promise<readonly OperationRequest[]> {
    return (await this.#whole(name)).requests();
  }

  /** Changes of policy, custodians or customer that approvers have requested. */
  async changes(name: string): Promise<readonly PendingChange[]> {
    return (await this.#whole(name)).changes();
  }

  /** Approves an item that `requests` or `changes` has returned. */
  async approve(name: string, request: OperationRequest | PendingChange): Promise<void> {
    if ("plan" in request) await (await this.#whole(name)).approveChange(request);
    else await (await this.#whole(name)).approveRequest(request);
  }

  /** Cancels the requested changes of a key, and returns the endpoints of custodians that did not confirm. */
  async cancel(name: string): Promise<readonly string[]> {
    return (await this.#whole(name)).cancel();
  }

  /**
   * Schedules a key's deletion, and returns its time in seconds since 1970.
   * @throws SwarmkeepError `custody-unapproved` until approvers have approved it
   */
  async delete(name: string): Promise<number> {
    return (await this.#whole(name)).delete(false);
  }

  /**
   * Cancels the deletion of a key.
   * @throws SwarmkeepError `custody-silent` naming the custodians that may still delete their shares
   */
  async keep(name: string): Promise<void> {
    await (await this.#whole(name)).keep();
  }

  /** Exports the key's public record, which another client needs to use the key if the policy permits it. */
  async export(name: string): Promise<Uint8Array> {
    return encodeRecord(await this.#stored(name));
  }

  /**
   * Adds a key, or a newer version of it, from its exported record or a recovery file.
   * @throws Refusal `malformed`; SwarmkeepError `key-exists`
   */
  async add(name: string, exported: Uint8Array): Promise<KeyRecord> {
    return addKey(this.#access, name, await keyOfFile(this.#access, exported, `given for ${name}`));
  }

  /**
   * The public key for Node's `crypto`: to verify Ed25519 and ECDSA signatures, or for X25519 key agreement. Node's
   * `sign` and `tls` take only private keys that are in the process, which a key in custody never is.
   */
  async publicKey(name: string): Promise<KeyObject> {
    return publicKeyObject(await this.record(name));
  }

  /** A key of the kind `bls` as the owner of an Ethereum account: see `CustodyAccountSigner`. */
  async accountOwner(name: string): Promise<AccountOwner> {
    const record = await this.record(name);
    expectKind(record.plan, "bls");
    return { publicKey: record.keys.bls, sign: (message) => this.#access.custodians.signBls(record, message) };
  }

  /** A key of the kind `secp256k1` as an ordinary Ethereum account. */
  async signer(name: string, provider: Provider | null = null): Promise<DigestSigner> {
    return new DigestSigner(await this.digestKey(name, "secp256k1"), provider);
  }

  /** An ECDSA key for code that signs digests. @throws SwarmkeepError `custody-kind` if it is of another curve */
  async digestKey(name: string, curve: CurveName): Promise<DigestKey> {
    const record = await this.record(name);
    expectKind(record.plan, curve);
    return {
      publicKey: ecdsaPublicKey(record),
      sign: (digest) => this.#access.custodians.signEcdsa(record, { digest }),
    };
  }

  async #stored(name: string): Promise<KeyRecord> {
    await learnName(this.#access, name);
    return storedRecord(this.#access.folder, name);
  }

  async #whole(name: string): Promise<WholeKey> {
    await learnName(this.#access, name);
    return new WholeKey(this.#access, name);
  }
}

export interface RotationSettings {
  /** TLS pins of the custodians to remove. */
  readonly without?: readonly Uint8Array[];
  /** New custodians as `pin@host:port`. */
  readonly custodians?: readonly string[];
  /** Total number of shares, distributed among the custodians by trust score. */
  readonly shares?: number | undefined;
  /** A new threshold, which may not be lower than the current one. */
  readonly threshold?: number | undefined;
  /** Replaces the key's attestation requirement, as after a change of the fleet's policy; null removes it. */
  readonly onlyAttested?: AttestationRequirement | null | undefined;
}
