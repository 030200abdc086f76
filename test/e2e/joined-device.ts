/** A device that has joined with a token of `fleet add`, and whose agent is a process. */
import { X509Certificate } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { daemon, succeed } from "./processes.js";
import { eventually } from "./waiting.js";

export class JoinedDevice {
  readonly name: string;
  readonly #folder: string;
  readonly #runWords: readonly string[];
  #agent: ReturnType<typeof daemon> | undefined;

  constructor(parent: string, name: string, issuer: string, ...options: string[]) {
    this.name = name;
    this.#folder = join(parent, name);
    const folders = [`--data=${this.#folder}/data`, `--out=${this.file()}`];
    this.#runWords = ["device", "run", ...folders, `--issuer=${issuer}`, ...options];
  }

  /** Returns the path of a file of `device run`, or its folder. */
  file(name = ""): string {
    return join(this.#folder, "tls", name);
  }

  get certificate(): X509Certificate {
    return new X509Certificate(readFileSync(this.file("tls.crt")));
  }

  get commonName(): string {
    return /^CN=(.*)$/m.exec(this.certificate.subject)?.[1] ?? "";
  }

  /** The issuer's CRL, in DER. */
  get crl(): Buffer {
    return Buffer.from(readFileSync(this.file("crl.pem"), "utf8").split("-----")[2] ?? "", "base64");
  }

  /** Joins, and starts the agent. @param tokens the CSV text of `fleet add` */
  async join(tokens: string): Promise<void> {
    const [, own = ""] = new RegExp(`^"${this.name}","(.*)"`, "m").exec(tokens) ?? [];
    mkdirSync(this.#folder);
    const token = join(this.#folder, "token");
    writeFileSync(token, own, { mode: 0o600 });
    await succeed(["device", "join", `--data=${this.#folder}/data`, `--token-file=${token}`]);
    this.start();
    await this.until("has its files", () => this.commonName !== "" && this.crl.length > 0);
  }

  start(): void {
    writeFileSync(join(this.#folder, "log"), "");
    this.#agent = daemon(this.#runWords, join(this.#folder, "log"));
  }

  /** The agent's log since its last start. */
  get log(): string {
    return readFileSync(join(this.#folder, "log"), "utf8");
  }

  async stop(): Promise<void> {
    this.#agent?.child.kill();
    await this.#agent?.ended;
  }

  /** @throws Error with the agent's log */
  async until(what: string, isSo: () => boolean): Promise<void> {
    await eventually(`${this.name} ${what}`, async () => isSo() || undefined, 240).catch((cause: unknown) => {
      throw new Error(`${String(cause)}\n${this.log}`, { cause });
    });
  }
}
