/**
 * This machine's TPM, used through tpm2-tools. Its attestation key and the device's key are created once, and stay in the TPM under
 * persistent handles.
 */
import { createHash } from "node:crypto";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { WorkQueue } from "../../../base/runtime/work-queue.js";
import type { TpmCredential } from "../../evidence/tpm/make-credential.js";
import { parsePublicArea, parseTpmSignature } from "../../evidence/tpm/structures.js";
import { concatBytes } from "../../../base/crypto/bytes.js";
import { SwarmkeepError, systemCode } from "../../../base/runtime/errors.js";
import { type DeviceIdentity, deviceKeyOf } from "../../../ca/client/device/identity.js";
import { failureOf, runProgram } from "../../../ca/client/device/programs.js";

/** Handles in the range for owners ("Registry of Reserved TPM 2.0 Handles and Localities"). */
const HANDLE = { attestationKey: "0x81010a7e", deviceKey: "0x81010a7f" } as const;
/** Places of endorsement certificates, and the keys in them ("TCG EK Credential Profile", section 2.2.1.4). */
const ENDORSEMENT = [
  { index: "0x01c00002", type: "rsa" },
  { index: "0x01c0000a", type: "ecc" },
] as const;
/** The head of files with credentials in tpm2-tools: a magic number and version 1. */
const CREDENTIAL_HEAD = Uint8Array.of(0xba, 0xdc, 0xc0, 0xde, 0, 0, 0, 1);
const TIMEOUT_MILLISECONDS = 60_000;

export interface Quoted {
  readonly quote: Uint8Array;
  readonly signature: Uint8Array;
  /** Values of the registers, one after the other. */
  readonly registers: Uint8Array;
}

/** The certified endorsement key. */
export interface EndorsementKey {
  /** DER, perhaps with padding after it. */
  readonly certificate: Uint8Array;
  /** TPM2B_PUBLIC. */
  readonly key: Uint8Array;
  /** Decrypts a challenge to this key for the attestation key. */
  activate(credential: TpmCredential): Promise<Uint8Array>;
}

type Step = readonly [string, ...string[]];

/** One piece of work with the TPM, and its files. */
interface Session {
  run(...step: Step): Promise<void>;
  /** Runs a step that leaves an object in the TPM, and removes it. */
  load(...step: Step): Promise<void>;
  path(name: string): string;
  read(name: string): Promise<Uint8Array>;
}

export class Tpm {
  static readonly #known = new Map<string | undefined, Tpm>();
  readonly #env: Readonly<Record<string, string>>;
  readonly #sessions = new WorkQueue();
  /** TPM2B_PUBLIC by handle, since each call of a tool takes a while. */
  readonly #keys = new Map<string, Uint8Array>();

  private constructor(tcti: string | undefined) {
    this.#env = tcti === undefined ? {} : { TPM2TOOLS_TCTI: tcti };
  }

  /** @param tcti address of the TPM, as `TPM2TOOLS_TCTI` in the manual of tpm2-tools; by default that of the tools */
  static at(tcti?: string): Tpm {
    const known = Tpm.#known.get(tcti) ?? new Tpm(tcti);
    Tpm.#known.set(tcti, known);
    return known;
  }

  /** Works alone, since a TPM without a resource manager has room for three objects. */
  #work<T>(work: (session: Session) => Promise<T>, signal?: AbortSignal): Promise<T> {
    return this.#sessions.run(async () => {
      const folder = await mkdtemp(join(tmpdir(), "swarmkeep-tpm-"));
      const path = (name: string): string => join(folder, name);
      try {
        return await work({
          path,
          read: async (name) => new Uint8Array(await readFile(path(name))),
          run: (name, ...args) => this.#tool(name, args, signal),
          load: async (name, ...args) => {
            await this.#tool(name, args, signal);
            await this.#tool("tpm2_flushcontext", ["-t"], signal);
          },
        });
      } finally {
        await rm(folder, { recursive: true, force: true });
      }
    });
  }

  /** @throws SwarmkeepError `tpm-tools-missing` or `tpm-failed` */
  async #tool(name: string, args: readonly string[], signal?: AbortSignal): Promise<void> {
    try {
      await runProgram(name, args, { env: this.#env, signal, timeout: TIMEOUT_MILLISECONDS });
    } catch (cause) {
      signal?.throwIfAborted();
      if (systemCode(cause) === "ENOENT") {
        throw new SwarmkeepError(`${name} is not installed`, {
          kind: "environment",
          code: "tpm-tools-missing",
          advice: "Install tpm2-tools, or choose another kind of evidence.",
          details: { name },
          cause,
        });
      }
      const { exit, said } = failureOf(cause);
      throw new SwarmkeepError(`${name} exited with ${exit}`, {
        kind: "environment",
        code: "tpm-failed",
        advice:
          "Check that this user may access /dev/tpmrm0 (group tss), and that `tpm2_getrandom 8` works. Without a TPM, choose other evidence.",
        details: { name, said },
        cause,
      });
    }
  }

  /** Returns TPM2B_PUBLIC of the key under a handle, which the steps create at first. */
  async #ensure(session: Session, handle: string, steps: readonly Step[]): Promise<Uint8Array> {
    const known = this.#keys.get(handle);
    if (known !== undefined) return known;
    const read = async (): Promise<Uint8Array> => {
      await session.run("tpm2_readpublic", "-c", handle, "-o", session.path("public"));
      const found = await session.read("public");
      this.#keys.set(handle, found);
      return found;
    };
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof SwarmkeepError && error.code === "tpm-failed")) throw error;
    }
    for (const step of steps) await session.load(...step);
    await session.load("tpm2_evictcontrol", "-C", "o", "-c", session.path("key"), handle);
    return read();
  }

  #attestationKey(session: Session): Promise<Uint8Array> {
    const scheme = ["-G", "ecc", "-g", "sha256", "-s", "ecdsa"];
    return this.#ensure(session, HANDLE.attestationKey, [
      ["tpm2_createek", "-G", "ecc", "-c", session.path("parent")],
      ["tpm2_createak", "-C", session.path("parent"), "-c", session.path("key"), ...scheme],
    ]);
  }

  #deviceKey(session: Session): Promise<Uint8Array> {
    // No protection against guessing (noda): there is no password, and power failures count as wrong ones.
    const common = "fixedtpm|fixedparent|sensitivedataorigin|userwithauth|noda";
    const [parent, key] = [session.path("parent"), session.path("key")];
    return this.#ensure(session, HANDLE.deviceKey, [
      ["tpm2_createprimary", "-C", "o", "-G", "ecc", "-a", `${common}|restricted|decrypt`, "-c", parent],
      ["tpm2_create", "-C", parent, "-G", "ecc256:ecdsa-sha256", "-a", `${common}|sign`, "-c", key],
    ]);
  }

  /** Returns TPM2B_PUBLIC of the attestation key. */
  attestationKey(signal?: AbortSignal): Promise<Uint8Array> {
    return this.#work((session) => this.#attestationKey(session), signal);
  }

  /** Quotes registers with the attestation key. */
  quote(registers: readonly number[], nonce: Uint8Array, signal?: AbortSignal): Promise<Quoted> {
    return this.#work(async (session) => {
      const what = ["-l", `sha256:${registers.join(",")}`, "-q", bytesToHex(nonce)];
      const outputs = ["-m", session.path("quote"), "-s", session.path("signature"), "-o", session.path("registers")];
      await session.run("tpm2_quote", "-c", HANDLE.attestationKey, "-g", "sha256", "-F", "values", ...what, ...outputs);
      return {
        quote: await session.read("quote"),
        signature: await session.read("signature"),
        registers: await session.read("registers"),
      };
    }, signal);
  }

  /** The device's key in this TPM: ECDSA on P-256. */
  async identity(): Promise<DeviceIdentity> {
    const area = await this.#work((session) => this.#deviceKey(session));
    return {
      key: deviceKeyOf(parsePublicArea(area, "device key", "the TPM's device key").key),
      sign: (message) =>
        this.#work(async (session) => {
          await writeFile(session.path("digest"), createHash("sha256").update(message).digest());
          const output = ["-o", session.path("signature"), session.path("digest")];
          await session.run("tpm2_sign", "-c", HANDLE.deviceKey, "-g", "sha256", "-d", ...output);
          return parseTpmSignature(await session.read("signature"), "the TPM's signature").signature;
        }),
    };
  }

  /** Has the attestation key certify the device's key. */
  certify(signal?: AbortSignal): Promise<{ deviceKey: Uint8Array; certification: Uint8Array; signature: Uint8Array }> {
    return this.#work(async (session) => {
      const deviceKey = await this.#deviceKey(session);
      const keys = ["-c", HANDLE.deviceKey, "-C", HANDLE.attestationKey, "-g", "sha256"];
      await session.run("tpm2_certify", ...keys, "-o", session.path("attest"), "-s", session.path("signature"));
      return {
        deviceKey,
        certification: await session.read("attest"),
        signature: await session.read("signature"),
      };
    }, signal);
  }

  /** Calls `use` with the endorsement key that the manufacturer certified. @throws SwarmkeepError `no-endorsement-certificate` */
  async withEndorsementKey<T>(use: (key: EndorsementKey) => Promise<T>, signal?: AbortSignal): Promise<T> {
    const { certificate, context, key } = await this.#work(async (session) => {
      for (const { index, type } of ENDORSEMENT) {
        const found = session.run("tpm2_nvread", index, "-o", session.path("certificate"));
        if (!(await found.then(isDone, notFound))) continue;
        await session.load("tpm2_createek", "-G", type, "-c", session.path("ek"), "-u", session.path("ek.pub"));
        const { read } = session;
        return { certificate: await read("certificate"), context: await read("ek"), key: await read("ek.pub") };
      }
      throw new SwarmkeepError("the TPM contains no certificate of its endorsement key", {
        kind: "environment",
        code: "no-endorsement-certificate",
        advice:
          "Ask the registrar for a policy that lists the machine's attestationKey instead of endorsementAuthority.",
      });
    }, signal);
    return use({
      certificate,
      key,
      activate: ({ object, seed }) =>
        this.#work(async (session) => {
          const [ek, policy, output] = ["ek", "policy", "secret"].map(session.path) as [string, string, string];
          await writeFile(ek, context);
          await writeFile(session.path("credential"), concatBytes(CREDENTIAL_HEAD, object, seed));
          // Endorsement keys require the authorisation of their hierarchy.
          await this.#tool("tpm2_startauthsession", ["--policy-session", "-S", policy], signal);
          try {
            await this.#tool("tpm2_policysecret", ["-S", policy, "-c", "e"], signal);
            const keys = ["-c", HANDLE.attestationKey, "-C", ek, "-P", `session:${policy}`];
            await session.load("tpm2_activatecredential", ...keys, "-i", session.path("credential"), "-o", output);
          } finally {
            await this.#tool("tpm2_flushcontext", [policy]);
          }
          return session.read("secret");
        }, signal),
    });
  }
}

const isDone = (): boolean => true;
const notFound = (error: unknown): boolean => {
  if (error instanceof SwarmkeepError && error.code === "tpm-failed") return false;
  throw error;
};
