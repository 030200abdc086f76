/** Runs a sequence of tpm2-tools commands that share a temporary folder. */
import { readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { readTpmPassword } from "../../../base/runtime/passphrase.js";
import { retry } from "../../../base/runtime/retry.js";
import { runProgram } from "../../../base/runtime/programs.js";
import { makeTemporaryFolder, removeTemporaryFolder } from "../../../base/runtime/temporaries.js";
import { type Hierarchy, failedFor, tpmError } from "./tpm-failures.js";

const TIMEOUT_MILLISECONDS = 60_000;
/** Discrete chips take minutes to find the primes of an RSA key. */
const CREATION_MILLISECONDS = 300_000;
const BUSY = { attempts: 4, milliseconds: 250 } as const;

/**
 * A command-line argument for tpm2-tools. `passwordOf` is a placeholder for a hierarchy's password, which the tool
 * reads from standard input.
 */
export type Argument = string | { readonly passwordOf: Hierarchy };
export const OWNER_PASSWORD: Argument = { passwordOf: "owner" };
export const ENDORSEMENT_PASSWORD: Argument = { passwordOf: "endorsement" };

/** Methods that run tools throw SwarmkeepError `tpm-tools-missing` or `tpm-failed`, and those of `readTpmPassword`. */
export class TpmSession {
  readonly #env: Readonly<Record<string, string>>;
  readonly #folder: string;
  readonly #signal: AbortSignal | undefined;

  private constructor(tcti: string | undefined, folder: string, signal: AbortSignal | undefined) {
    // Force English output, because errors are recognised by their text.
    this.#env = { LC_ALL: "C", ...(tcti !== undefined && { TPM2TOOLS_TCTI: tcti }) };
    this.#folder = folder;
    this.#signal = signal;
  }

  static async during<T>(
    tcti: string | undefined,
    work: (session: TpmSession) => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T> {
    const folder = await makeTemporaryFolder(join(tmpdir(), "swarmkeep-tpm-"));
    try {
      return await work(new TpmSession(tcti, folder, signal));
    } finally {
      await removeTemporaryFolder(folder);
    }
  }

  path(name: string): string {
    return join(this.#folder, name);
  }

  async read(name: string): Promise<Uint8Array> {
    return new Uint8Array(await readFile(this.path(name)));
  }

  /** Returns the file's path. */
  async write(name: string, content: Uint8Array): Promise<string> {
    await writeFile(this.path(name), content);
    return this.path(name);
  }

  /** Returns the tool's output. */
  run(name: string, ...args: readonly Argument[]): Promise<string> {
    return retry(() => this.#tool(name, args, this.#signal), {
      attempts: BUSY.attempts,
      signal: this.#signal,
      delayAfter: (error) => (failedFor(error, "busy") ? BUSY.milliseconds : undefined),
    });
  }

  /** Runs a tool that leaves objects in the TPM, and removes them: without a resource manager it has room for three. */
  async load(name: string, ...args: readonly Argument[]): Promise<void> {
    try {
      await this.run(name, ...args);
    } finally {
      await this.flush("-t");
    }
  }

  /**
   * Flushes objects or a session, even after an abort. Ignores errors, which would mask the preceding command's error.
   */
  async flush(what: string): Promise<void> {
    await this.#tool("tpm2_flushcontext", [what], undefined).catch(() => undefined);
  }

  /** Returns the handles in use, ascending. */
  async handles(type: "persistent" | "nv-index"): Promise<readonly number[]> {
    const listed = await this.run("tpm2_getcap", `handles-${type}`);
    return (listed.match(/0x[0-9a-f]+/gi) ?? []).map(Number).toSorted((a, b) => a - b);
  }

  /** Returns TPM2B_PUBLIC of a persistent key; undefined if there is none. */
  async publicArea(handle: string): Promise<Uint8Array | undefined> {
    try {
      await this.run("tpm2_readpublic", "-c", handle, "-o", this.path("public"));
    } catch (error) {
      if (failedFor(error, "missing")) return undefined;
      throw error;
    }
    return this.read("public");
  }

  async #tool(name: string, args: readonly Argument[], signal: AbortSignal | undefined): Promise<string> {
    const hierarchy = args.find((one) => typeof one !== "string")?.passwordOf;
    const input = hierarchy && (await readTpmPassword(hierarchy));
    const words = args.map((one) => (typeof one === "string" ? one : input === undefined ? "str:" : "file:-"));
    const timeout = name === "tpm2_createprimary" ? CREATION_MILLISECONDS : TIMEOUT_MILLISECONDS;
    try {
      return (await runProgram(name, words, { env: this.#env, input, signal, timeout })).toString();
    } catch (cause) {
      signal?.throwIfAborted();
      throw tpmError(name, cause, hierarchy);
    }
  }
}
