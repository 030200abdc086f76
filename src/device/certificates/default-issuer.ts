/**
 * The default issuer of a device's fleet (docs/protocol/issuer.md, section 6). Members name it in their answers to
 * an issuance, so that it costs no request. A device cannot verify the registrar's signature, and so needs the same
 * choice from f + 1 members: otherwise one dishonest member could change the root that the device's programs trust.
 */
import type { ClientAnswer } from "../../base/net/client.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { ISSUER_HEADER, type IssuerName } from "../../ca/core/issuer-name.js";
import { agreedByMoreThan } from "../../base/statements/quorum.js";

/** Header and file: the issuer, and the time at which the registrar signed the choice. */
const FORM = /^(ed25519|p256) (\d{1,15})$/;

export class DefaultIssuer {
  readonly #path: string;
  /** Each seat's announcement since `storeAgreed` was last called. */
  readonly #heard = new Map<number, string>();

  constructor(path: string) {
    this.#path = path;
  }

  hear(seat: number, { headers }: Pick<ClientAnswer, "headers">): void {
    const named = headers?.[ISSUER_HEADER];
    if (typeof named === "string" && FORM.test(named)) this.#heard.set(seat, named);
  }

  /** Stores the latest choice that more than `f` members have named, unless the stored one is later. */
  async storeAgreed(f: number): Promise<void> {
    const agreed = agreedByMoreThan(f, this.#heard.values());
    this.#heard.clear();
    const [latest] = agreed.toSorted((a, b) => timeOf(b) - timeOf(a));
    if (latest === undefined) return;
    const stored = await this.#stored();
    if (latest !== stored && timeOf(latest) >= timeOf(stored)) await writeAtomically(this.#path, `${latest}\n`);
  }

  async name(): Promise<IssuerName> {
    return (FORM.exec(await this.#stored())?.[1] as IssuerName | undefined) ?? "ed25519";
  }

  async #stored(): Promise<string> {
    return new TextDecoder().decode(await readIfPresent(this.#path, 64)).trim();
  }
}

function timeOf(named: string): number {
  return Number(FORM.exec(named)?.[2] ?? 0);
}
