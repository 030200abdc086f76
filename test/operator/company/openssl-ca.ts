/** A company's CA that OpenSSL runs, and OpenSSL's verdict on a chain. */
import { randomUUID } from "node:crypto";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { run } from "../../tools.js";

const KEYS = {
  RSA: ["rsa:2048"],
  "P-256": ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"],
  "P-384": ["ec", "-pkeyopt", "ec_paramgen_curve:P-384"],
} as const;
export const AS_CA = ["basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign,cRLSign"];

export interface Terms {
  /** Lines of OpenSSL's configuration. Without them, those of the request are copied. */
  readonly extensions?: readonly string[];
  readonly options?: readonly string[];
}

async function openssl(words: readonly string[], input?: string): Promise<string> {
  const { code, stdout, stderr } = await run("openssl", words, input);
  if (code !== 0) throw new Error(`openssl ${words.join(" ")}: ${stderr}`);
  return stdout;
}

export class OpensslCa {
  readonly #folder: string;
  /** PEM. */
  certificate = "";

  private constructor(folder: string) {
    this.#folder = folder;
  }

  /** Creates a root with OpenSSL's default extensions, which include no key usage, or an intermediate CA. */
  static async create(parent: string, key: keyof typeof KEYS, above?: OpensslCa, terms: Terms = { extensions: AS_CA }) {
    const ca = new OpensslCa(join(parent, randomUUID()));
    await mkdir(ca.#folder);
    const subject = `/O=Example/CN=${key} ${above ? "intermediate" : "root"}`;
    const words = ["req", "-newkey", ...KEYS[key], "-nodes", "-keyout", ca.#path("key"), "-subj", subject];
    ca.certificate = above
      ? await above.sign(await openssl(words), terms)
      : await openssl([...words, "-x509", "-days", "4000"]);
    await writeFile(ca.#path("certificate"), ca.certificate);
    return ca;
  }

  #path(name: string): string {
    return join(this.#folder, name);
  }

  /** Verifies a request and signs it, by default for 3,650 days. */
  async sign(request: string, { extensions, options = [] }: Terms = {}): Promise<string> {
    await writeFile(this.#path("extensions"), (extensions ?? []).join("\n"));
    const source = extensions ? ["-extfile", this.#path("extensions")] : ["-copy_extensions", "copy"];
    const own = ["-CA", this.#path("certificate"), "-CAkey", this.#path("key")];
    return openssl(["x509", "-req", ...own, "-days", "3650", ...source, ...options], request);
  }

  /** Signs a certificate's names and extensions for another key. Both keys are paths: its private key, and that public key. */
  async copyOf(certificate: string, key: string, otherKey: string): Promise<string> {
    return this.sign(await openssl(["x509", "-x509toreq", "-copy_extensions", "copy", "-key", key], certificate), {
      options: ["-force_pubkey", otherKey],
    });
  }

  /** Returns the CA's CRL, after revoking a certificate if one is given. */
  async crl(revoked?: string): Promise<string> {
    await writeFile(this.#path("index"), "");
    await writeFile(this.#path("config"), `[ca]\ndefault_ca=ca\ndatabase=${this.#path("index")}\ndefault_md=sha256\n`);
    const own = [
      "ca",
      "-config",
      this.#path("config"),
      "-cert",
      this.#path("certificate"),
      "-keyfile",
      this.#path("key"),
    ];
    if (revoked !== undefined) {
      await writeFile(this.#path("revoked"), revoked);
      await openssl([...own, "-revoke", this.#path("revoked")]);
    }
    return openssl([...own, "-gencrl", "-crldays", "30"]);
  }
}

/**
 * Returns "OK", or the error of `openssl verify` for a TLS server's chain under one root. All values are PEM.
 * @param crls requires a CRL from every CA
 */
export async function verdictOf(folder: string, chain: string, root: string, crls?: string): Promise<string> {
  const file = async (content: string): Promise<string> => {
    const path = join(folder, `${randomUUID()}.pem`);
    await writeFile(path, content);
    return path;
  };
  const trust = ["-trusted", await file(root), ...(crls ? ["-crl_check_all", "-CRLfile", await file(crls)] : [])];
  const sent = await file(chain);
  const { code, stderr } = await run("openssl", [
    "verify",
    "-purpose",
    "sslserver",
    ...trust,
    "-untrusted",
    sent,
    sent,
  ]);
  return code === 0 ? "OK" : (/lookup: (.*)/.exec(stderr)?.[1] ?? stderr);
}

export const textOf = (path: string): Promise<string> => readFile(path, "utf8");
