/** The requests of the SSH agent protocol (RFC 9987) that an agent without private keys can serve. */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { concatBytes, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import { pause } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { Logger } from "../../base/runtime/log.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { SshReader, readSshCertificate, sshSignature, sshString } from "../core/ssh-format.js";

const REQUEST = { list: 11, sign: 13, remove: 18, removeAll: 19, lock: 22, unlock: 23, extension: 27 } as const;
const ANSWER = { failure: 5, success: 6, list: 12, signature: 14, extension: 29 } as const;
const SUCCESS = Uint8Array.of(ANSWER.success);
/** Flags that select the hash of an RSA signature. OpenSSH's agent ignores them for other keys. */
const RSA_FLAGS = 2 | 4;
/** Concurrent signatures are limited because custodians limit their open sessions. */
const SIGNATURES_AT_ONCE = 8;
/** The delay after a wrong passphrase grows with each failure. */
const UNLOCK_MILLISECONDS = { each: 100, longest: 10_000 } as const;

/** A key or a certificate that the agent offers. */
export interface AgentIdentity {
  readonly name: string;
  /** The blob of the public key. */
  readonly key: Uint8Array;
  readonly certificate?: Uint8Array;
}

export interface AgentKeys {
  /** Called for each request, so that new keys and certificates are available immediately. */
  identities(): Promise<readonly AgentIdentity[]>;
  /** Returns the raw signature, 64 bytes. */
  sign(identity: AgentIdentity, message: Uint8Array, signal: AbortSignal): Promise<Uint8Array>;
}

const blobOf = ({ key, certificate }: AgentIdentity): Uint8Array => certificate ?? key;

export class AgentRequests {
  readonly #keys: AgentKeys;
  readonly #log: Logger;
  /**
   * The public keys and certificates that clients have removed, in SSH wire format as hex. They are offered again after
   * a restart.
   */
  readonly #removed = new Set<string>();
  readonly #signing = new WorkQueue(SIGNATURES_AT_ONCE);
  /** Serialises unlock attempts, so that opening more connections does not speed up guessing. */
  readonly #unlocking = new WorkQueue();
  readonly #salt = randomBytes(32);
  #lock: { readonly code: Uint8Array; failures: number } | undefined;

  constructor(keys: AgentKeys, log: Logger) {
    this.#keys = keys;
    this.#log = log;
  }

  /** Answers one request. The reason for a failure is logged, because the protocol cannot carry it. */
  async answer(request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    try {
      return (await this.#perform(new SshReader(request), signal)) ?? Uint8Array.of(ANSWER.failure);
    } catch (error) {
      this.#log.warn({ error }, "refused");
      return Uint8Array.of(ANSWER.failure);
    }
  }

  /** Executes a request. Returns undefined for an unsupported feature probe, which fails without being logged. */
  async #perform(reader: SshReader, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const type = reader.byte();
    switch (type) {
      case REQUEST.list: {
        const offered = this.#lock === undefined ? await this.#offered() : [];
        const rows = offered.flatMap((one) => [sshString(blobOf(one)), sshString(one.name)]);
        return concatBytes(Uint8Array.of(ANSWER.list), toBytes(offered.length, 4), ...rows);
      }
      case REQUEST.sign: {
        const [blob, message, flags] = [reader.string(), reader.string(), reader.uint32()];
        if ((flags & ~RSA_FLAGS) !== 0)
          throw refusal(`the flags 0x${flags.toString(16)} are unknown`, "Leave them out.");
        return this.#signing.run(() => this.#sign(blob, message, signal));
      }
      case REQUEST.remove:
      case REQUEST.removeAll:
        return this.#remove(type === REQUEST.remove ? reader.string() : undefined);
      case REQUEST.lock:
        this.#expectUnlocked();
        this.#lock = { code: this.#codeOf(reader.string()), failures: 0 };
        this.#log.info("locked");
        return SUCCESS;
      case REQUEST.unlock:
        return this.#unlocking.run(() => this.#unlock(reader.string(), signal));
      case REQUEST.extension:
        // The response contains the extension's name, followed by the supported extensions.
        return reader.text() === "query"
          ? concatBytes(Uint8Array.of(ANSWER.extension), sshString("query"), sshString("query"))
          : undefined;
      default:
        throw refusal(`requests of type ${type} are not served`, "Add keys with `swarmkeep keys import`.");
    }
  }

  async #offered(): Promise<AgentIdentity[]> {
    const isRemoved = (blob: Uint8Array): boolean => this.#removed.has(bytesToHex(blob));
    return (await this.#keys.identities()).filter((one) => !isRemoved(one.key) && !isRemoved(blobOf(one)));
  }

  /**
   * Signs with the key in `blob`, which may be a certificate that the client loaded itself and the agent does not
   * offer.
   */
  async #sign(blob: Uint8Array, message: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    signal.throwIfAborted();
    const key = readSshCertificate(new SshReader(blob))?.key ?? blob;
    const identity = (await this.#offered()).find((one) => equalBytes(one.key, key));
    // Check the lock after queueing, so that locking also stops requests that were already waiting.
    this.#expectUnlocked();
    if (identity === undefined) throw unknownKey();
    const signature = sshSignature(identity.key, await this.#keys.sign(identity, message, signal));
    this.#log.info({ key: identity.name }, "signed");
    return concatBytes(Uint8Array.of(ANSWER.signature), sshString(signature));
  }

  /** Stops offering one identity, or all. Removing a key also hides its certificates, including later renewals. */
  async #remove(blob: Uint8Array | undefined): Promise<Uint8Array> {
    this.#expectUnlocked();
    const blobs = (await this.#offered()).map(blobOf).filter((one) => blob === undefined || equalBytes(one, blob));
    if (blob !== undefined && blobs.length === 0) throw unknownKey();
    for (const one of blobs) this.#removed.add(bytesToHex(one));
    this.#log.info({ identities: blobs.length }, "removed until the agent starts again");
    return SUCCESS;
  }

  async #unlock(passphrase: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    signal.throwIfAborted();
    const lock = this.#lock;
    if (lock === undefined) throw refusal("the agent is not locked", "Nothing has to be done.");
    if (!timingSafeEqual(lock.code, this.#codeOf(passphrase))) {
      await pause(Math.min(++lock.failures * UNLOCK_MILLISECONDS.each, UNLOCK_MILLISECONDS.longest));
      throw refusal("the passphrase does not unlock the agent", "Give that of `ssh-add -x`, or start the agent again.");
    }
    this.#lock = undefined;
    this.#log.info("unlocked");
    return SUCCESS;
  }

  #codeOf(passphrase: Uint8Array): Uint8Array {
    return createHmac("sha256", this.#salt).update(passphrase).digest();
  }

  #expectUnlocked(): void {
    if (this.#lock !== undefined) throw refusal("the agent is locked", "Unlock it with `ssh-add -X`.");
  }
}

function unknownKey(): SwarmkeepError {
  return refusal("the agent does not offer this key", "See `ssh-add -L`, and `keys run --ssh-key`.");
}

function refusal(problem: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(problem, { kind: "refused", code: "ssh-request", advice });
}
