/** Clients and servers with mbed TLS and wolfSSL (clients/peer.h), compiled on first use. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { type Ran, run, withTool } from "../tools.js";
import { guarded } from "./processes.js";

const STACKS = {
  mbedtls: { header: "mbedtls/ssl.h", libraries: ["-lmbedtls", "-lmbedx509", "-lmbedcrypto"] },
  wolfssl: { header: "wolfssl/ssl.h", libraries: ["-lwolfssl"] },
} as const;
export type Stack = keyof typeof STACKS;

/** Runs `define` if programs can be compiled with these libraries. */
export function withStacks(stacks: readonly Stack[], what: string, define: () => void): void {
  const missing = stacks.find((stack) => !existsSync(join("/usr/include", STACKS[stack].header)));
  if (missing === undefined) withTool("cc", what, define);
  else it.skip(`${what}: install lib${missing}-dev to run these`);
}

/** Paths of PEM files. */
export interface PeerFiles {
  readonly root: string;
  /** The chain, its key, and for mbed TLS optionally revocation lists. */
  readonly own?: readonly [chain: string, key: string, crl?: string];
}

export class TlsPeer {
  readonly #program: string;

  /** @param folder for the program */
  constructor(stack: Stack, folder: string) {
    this.#program = join(folder, `${stack}-peer`);
    if (existsSync(this.#program)) return;
    const source = fileURLToPath(new URL(`clients/${stack}-peer.c`, import.meta.url));
    execFileSync("cc", [source, "-o", this.#program, ...STACKS[stack].libraries]);
  }

  /** Sends `message` to a server on loopback whose certificate must have `name`; its answer is the standard output. */
  ask(port: number, name: string, { root, own }: PeerFiles, message: string): Promise<Ran> {
    return run(this.#program, ["client", root, name, String(port), ...((own ?? []) as string[])], message);
  }

  /** Starts a server that demands a certificate, echoes one message, and ends. */
  async serve({ root, own }: Required<PeerFiles>): Promise<{ port: number; ended: Promise<Omit<Ran, "stdout">> }> {
    const child = spawn(this.#program, ["server", root, "-", "0", ...(own as readonly string[])]);
    guarded(child);
    let stderr = "";
    child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr += text));
    const ended = once(child, "close").then(([code]) => ({ code: code as number, stderr }));
    const port = await Promise.race([once(child.stdout, "data").then(([line]) => Number(String(line))), ended]);
    if (typeof port !== "number") throw new Error(`the server has ended: ${stderr}`);
    return { port, ended };
  }
}
