/**
 * This machine's TPM, used through tpm2-tools. Its attestation key and the device's key are created once, and stay in the TPM under
 * persistent handles.
 */
import { type KeyObject, createHash } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { retry } from "../../../base/runtime/retry.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { type DeviceIdentity, deviceKeyOf } from "../../../ca/client/provisioning/identity.js";
import { BANK_BYTES, type Bank } from "../../evidence/tpm/banks.js";
import type { TpmCredential } from "../../evidence/tpm/make-credential.js";
import type { SignedQuote } from "../../evidence/tpm/quote.js";
import { parsePublicArea, parseTpmSignature } from "../../evidence/tpm/structures.js";
import { supersedeIfLockable } from "./lockable-key.js";
import {
  type EndorsementKey,
  type StoredCertificates,
  activateCredential,
  findEndorsementKey,
  storedCertificates,
} from "./endorsement-key.js";
import { DEVICE_KEY_HANDLE } from "./device-key-handle.js";
import { failedFor } from "./tpm-failures.js";
import { OWNER_PASSWORD, TpmSession } from "./tpm-session.js";

/**
 * Handles in the range for owners ("Registry of Reserved TPM 2.0 Handles and Localities"). `lockable-key.ts`
 * uses one more.
 */
const HANDLE = { attestationKey: "0x81010a7e", deviceKey: DEVICE_KEY_HANDLE } as const;
/**
 * `noda` disables dictionary attack protection: the keys have no password, and TPMs count power cuts as failed
 * attempts.
 */
const ATTRIBUTES = "fixedtpm|fixedparent|sensitivedataorigin|userwithauth|noda";
/**
 * Retries for a quote. tpm2_quote reads the PCRs after the TPM has signed their digest. If the system extends one in
 * between, the values do not match the quote.
 */
const QUOTE = { attempts: 8, milliseconds: 100 } as const;

const OWNER = ["-C", "o", "-P", OWNER_PASSWORD] as const;

/** Derives the parent of all keys, and returns its file. Its template is the one that TSS2 key files imply. */
async function storageKey(session: TpmSession): Promise<string> {
  const template = ["-G", "ecc", "-a", `${ATTRIBUTES}|restricted|decrypt`];
  await session.load("tpm2_createprimary", ...OWNER, ...template, "-c", session.path("parent"));
  return session.path("parent");
}

export interface AttestationKey {
  readonly handle: string;
  /** TPM2B_PUBLIC. */
  readonly area: Uint8Array;
}

export interface Selection {
  readonly bank: Bank;
  /** The PCR numbers, in ascending order. */
  readonly registers: readonly number[];
}

/** Manages the keys in one TPM and obtains quotes from it. Methods throw the errors of `TpmSession`. */
export class Tpm {
  static readonly #known = new Map<string | undefined, Tpm>();
  readonly #tcti: string | undefined;
  readonly #sessions = new WorkQueue();

  private constructor(tcti: string | undefined) {
    this.#tcti = tcti;
  }

  /** @param tcti address of the TPM, as `TPM2TOOLS_TCTI` in the manual of tpm2-tools; by default that of the tools */
  static at(tcti?: string): Tpm {
    const known = Tpm.#known.get(tcti) ?? new Tpm(tcti);
    Tpm.#known.set(tcti, known);
    return known;
  }

  /** Runs one session at a time, since a TPM without a resource manager can load only three objects. */
  #work<T>(work: (session: TpmSession) => Promise<T>, signal?: AbortSignal): Promise<T> {
    return this.#sessions.run(() => TpmSession.during(this.#tcti, work, signal));
  }

  /**
   * Returns TPM2B_PUBLIC of the key at a persistent handle, first creating an ECDSA P-256 key if there is none. The
   * result is not cached, because an administrator may replace the key at any time.
   */
  async #ensure(session: TpmSession, handle: string, use: "sign" | "restricted|sign"): Promise<Uint8Array> {
    const area = await session.publicArea(handle);
    if (area !== undefined) return area;
    const [parent, key] = [await storageKey(session), session.path("key")];
    const form = ["-G", "ecc256:ecdsa-sha256:null", "-a", `${ATTRIBUTES}|${use}`];
    const files = ["-u", session.path("key.pub"), "-r", session.path("key.priv")];
    // Create and load separately, because older TPMs lack TPM2_CreateLoaded.
    await session.load("tpm2_create", "-C", parent, ...form, ...files);
    await session.load("tpm2_load", "-C", parent, ...files, "-c", key);
    await session.load("tpm2_evictcontrol", ...OWNER, "-c", key, handle);
    return session.read("key.pub");
  }

  /**
   * Returns the attestation key. A lockable key is superseded by a new one, unless an appraisal policy may list the old
   * key and would refuse the new one.
   * @param mayBeListed false if the policy is known to list no attestation keys
   */
  attestationKey(mayBeListed = true, signal?: AbortSignal): Promise<AttestationKey> {
    return this.#work(async (session) => {
      const under = async (handle: string): Promise<AttestationKey> => ({
        handle,
        area: await this.#ensure(session, handle, "restricted|sign"),
      });
      const first = await under(HANDLE.attestationKey);
      return mayBeListed ? first : supersedeIfLockable(first, under);
    }, signal);
  }

  /** Returns the first of the banks that has all registers. @throws SwarmkeepError `no-register-bank` */
  async bankWith(registers: readonly number[], banks: readonly Bank[], signal?: AbortSignal): Promise<Bank> {
    const listed = await this.#work((session) => session.run("tpm2_getcap", "pcrs"), signal);
    const active = [...listed.matchAll(/(\w+): \[([\d, ]*)\]/g)]
      .filter(([, , numbers = ""]) => registers.every((one) => numbers.match(/\d+/g)?.includes(String(one))))
      .map(([, name]) => name);
    const bank = banks.find((one) => active.includes(one));
    if (bank !== undefined) return bank;
    throw new SwarmkeepError(`the TPM has PCR banks of ${active.join(", ") || "no hash"}, not of ${banks.join(", ")}`, {
      kind: "environment",
      code: "no-register-bank",
      advice: "Activate that bank in the firmware's settings, or ask the registrar for a policy with this TPM's bank.",
    });
  }

  quote(
    key: AttestationKey,
    { bank, registers }: Selection,
    nonce: Uint8Array,
    signal?: AbortSignal,
  ): Promise<SignedQuote> {
    return this.#work(async (session) => {
      const what = ["-c", key.handle, "-g", "sha256", "-l", `${bank}:${registers.join(",")}`, "-q", bytesToHex(nonce)];
      const outputs = ["-m", session.path("quote"), "-s", session.path("signature"), "-o", session.path("registers")];
      await retry(() => session.run("tpm2_quote", ...what, "-F", "values", ...outputs), {
        attempts: QUOTE.attempts,
        signal,
        delayAfter: (error) => (failedFor(error, "changing") ? QUOTE.milliseconds : undefined),
      });
      const [values, length] = [await session.read("registers"), BANK_BYTES[bank]];
      return {
        quote: await session.read("quote"),
        signature: await session.read("signature"),
        key: key.area,
        registers: registers.map((_, at) => values.slice(at * length, (at + 1) * length)),
      };
    }, signal);
  }

  /** Returns the device's key in this TPM, and creates it if there is none. */
  async identity(): Promise<DeviceIdentity> {
    return this.#identityOf(await this.#work((session) => this.#ensure(session, HANDLE.deviceKey, "sign")));
  }

  /** Returns the device's key in this TPM, if there is one. */
  async existingIdentity(): Promise<DeviceIdentity | undefined> {
    const area = await this.#work((session) => session.publicArea(HANDLE.deviceKey));
    return area && this.#identityOf(area);
  }

  /** Returns the device's key as TPM2B_PUBLIC and TPM2B_PRIVATE, which only this TPM can decrypt. */
  wrappedIdentity(): Promise<{ readonly area: Uint8Array; readonly wrapped: Uint8Array }> {
    return this.#work(async (session) => {
      const area = await this.#ensure(session, HANDLE.deviceKey, "sign");
      // TPM2_ObjectChangeAuth leaves the key as it is, and returns a wrapped copy with the new, equally empty password.
      const files = ["-C", await storageKey(session), "-r", session.path("key.priv")];
      await session.load("tpm2_changeauth", "-c", HANDLE.deviceKey, ...files, "str:");
      return { area, wrapped: await session.read("key.priv") };
    });
  }

  #identityOf(area: Uint8Array): DeviceIdentity {
    return {
      key: deviceKeyOf(parsePublicArea(area, "device key", "the TPM's device key").key),
      sign: (message) =>
        this.#work(async (session) => {
          const digest = await session.write("digest", createHash("sha256").update(message).digest());
          const output = ["-o", session.path("signature"), digest];
          await session.run("tpm2_sign", "-c", HANDLE.deviceKey, "-g", "sha256", "-d", ...output);
          return parseTpmSignature(await session.read("signature"), "the TPM's signature").signature;
        }),
    };
  }

  /** Has the attestation key certify the device's key. */
  certify(
    { handle }: AttestationKey,
    signal?: AbortSignal,
  ): Promise<{ deviceKey: Uint8Array; certification: Uint8Array; signature: Uint8Array }> {
    return this.#work(async (session) => {
      const deviceKey = await this.#ensure(session, HANDLE.deviceKey, "sign");
      const keys = ["-c", HANDLE.deviceKey, "-C", handle, "-g", "sha256"];
      await session.run("tpm2_certify", ...keys, "-o", session.path("attest"), "-s", session.path("signature"));
      return {
        deviceKey,
        certification: await session.read("attest"),
        signature: await session.read("signature"),
      };
    }, signal);
  }

  certificates(signal?: AbortSignal): Promise<StoredCertificates> {
    return this.#work(storedCertificates, signal);
  }

  /**
   * Finds the TPM's endorsement key that matches a certified public key.
   * @throws SwarmkeepError `no-endorsement-key`
   */
  endorsementKey(certified: KeyObject, signal?: AbortSignal): Promise<EndorsementKey> {
    return this.#work((session) => findEndorsementKey(session, certified), signal);
  }

  /**
   * Runs TPM2_ActivateCredential: decrypts a challenge that is encrypted to the endorsement key and bound to the
   * attestation key at `handle`.
   */
  activate(
    endorsementKey: EndorsementKey,
    { handle }: AttestationKey,
    credential: TpmCredential,
    signal?: AbortSignal,
  ): Promise<Uint8Array> {
    return this.#work((session) => activateCredential(session, endorsementKey, handle, credential), signal);
  }
}
