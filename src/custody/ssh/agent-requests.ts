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
/** They choose the hash of an RSA signature. OpenSSH's agent ignores them for other keys. */
const RSA_FLAGS = 2 | 4;
/** A custodian keeps only so many operations of one user open. */
const SIGNATURES_AT_ONCE = 8;
/** The pause after a wrong passphrase grows with each one. */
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
  /** 64 bytes. */
  sign(identity: AgentIdentity, message: Uint8Array, signal: AbortSignal): Promise<Uint8Array>;
}

const blobOf = ({ key, certificate }: AgentIdentity): Uint8Array => certificate ?? key;

export class AgentRequests {
  readonly #keys: AgentKeys;
  readonly #log: Logger;
  /** Blobs in hexadecimal that clients have removed. They are offered again after a restart. */
  readonly #removed = new Set<string>();
  readonly #signing = new WorkQueue(SIGNATURES_AT_ONCE);
  /** One at a time, so that further connections guess no faster. */
  readonly #unlocking = new WorkQueue();
  readonly #salt = randomBytes(32);
  #lock: { readonly code: Uint8Array; failures: number } | undefined;

  constructor(keys: AgentKeys, log: Logger) {
    this.#keys = keys;
    this.#log = log;
  }

  /** Logs the reason of a failure, which the protocol cannot transmit. */
  async answer(request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    try {
      return (await this.#perform(new SshReader(request), signal)) ?? Uint8Array.of(ANSWER.failure);
    } catch (error) {
      this.#log.warn({ error }, "refused");
      return Uint8Array.of(ANSWER.failure);
    }
  }

  /** Returns undefined for requests that clients send to find out what an agent supports. */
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
        // The answer names itself, and then the supported extensions.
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

  /** A client may name a certificate that it has read from a file itself. */
  async #sign(blob: Uint8Array, message: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    signal.throwIfAborted();
    const key = readSshCertificate(new SshReader(blob))?.key ?? blob;
    const identity = (await this.#offered()).find((one) => equalBytes(one.key, key));
    // After the wait, so that a lock also stops requests that came before it.
    this.#expectUnlocked();
    if (identity === undefined) throw unknownKey();
    const signature = sshSignature(identity.key, await this.#keys.sign(identity, message, signal));
    this.#log.info({ key: identity.name }, "signed");
    return concatBytes(Uint8Array.of(ANSWER.signature), sshString(signature));
  }

  /** Stops offering an identity, or all. A key takes its certificates with it, also renewed ones. */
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
