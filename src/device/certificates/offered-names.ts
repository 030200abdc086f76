/**
 * The own names that members offer a device (docs/protocol/est.md, section 6). They are in the answers to an
 * issuance, so that they cost no request. A device needs the same offer from f + 1 members: a false one would make its
 * next request fail.
 */
import { isAddressText } from "../../base/encoding/ip-address.js";
import { isDnsName } from "../../base/encoding/x509/x509-names.js";
import type { ClientAnswer } from "../../base/net/client.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { MAXIMUM_OWN_NAMES, MAXIMUM_REQUESTED_NAMES } from "../../base/statements/x509.js";
import { NAMES_HEADER } from "../../ca/core/names/names-header.js";
import type { IssuanceOptions } from "./issuance.js";
import { agreedByMoreThan } from "../../base/statements/quorum.js";

function namesOf(offer: string): string[] {
  const names = offer.split(" ");
  const hosts = names.filter((name) => !isAddressText(name));
  return hosts.length <= MAXIMUM_OWN_NAMES && names.length <= hosts.length + 1 && hosts.every(isDnsName) ? names : [];
}

export class OfferedNames {
  readonly #path: string;
  /** Each seat's offer since `begin` was last called. */
  readonly #heard = new Map<number, string>();
  #isConfirmed = false;

  constructor(path: string) {
    this.#path = path;
  }

  /** Returns the stored offer, and forgets the answers to earlier requests. */
  begin(): Promise<string[]> {
    this.#heard.clear();
    this.#isConfirmed = false;
    return this.stored();
  }

  /** Notes that the stored offer still holds, because t members have signed a request that is bound to it. */
  confirmStored(): void {
    this.#isConfirmed = true;
  }

  async stored(): Promise<string[]> {
    return namesOf(new TextDecoder().decode(await readIfPresent(this.#path, 1_024)).trim());
  }

  hear(seat: number, { headers }: Pick<ClientAnswer, "headers">): void {
    const offer = headers?.[NAMES_HEADER];
    if (typeof offer === "string") this.#heard.set(seat, offer);
  }

  /** Stores and returns the offer that more than `f` members have made; none without such an offer. */
  async storeAgreed(f: number): Promise<string[]> {
    if (this.#isConfirmed) return this.begin();
    const [offer = ""] = agreedByMoreThan(f, this.#heard.values());
    const names = namesOf(offer);
    if (names.join() !== (await this.begin()).join()) await writeAtomically(this.#path, `${names.join(" ")}\n`);
    return names;
  }
}

/**
 * Obtains a certificate with the names that members have offered. A new offer leads to one renewal at once. An offer that no
 * longer holds, or a quota that is used up, leaves the device with a certificate without these names.
 * @param f returns the number of members that may lie @returns the compact certificate
 */
export async function obtainWithOwnNames(
  offered: OfferedNames,
  f: () => number,
  terms: IssuanceOptions,
  obtain: (terms: IssuanceOptions) => Promise<Uint8Array>,
): Promise<Uint8Array> {
  const { x509 } = terms;
  if (x509.want === "none") return obtain(terms);
  const withNames = (names: readonly string[]) => {
    const all = [...new Set([...x509.names, ...names])];
    // The names that the user has asked for come first within the limit of a request.
    return { ...x509, names: all.slice(0, Math.max(x509.names.length, MAXIMUM_REQUESTED_NAMES)).sort() };
  };
  let sent = withNames(await offered.begin());
  const certificate = await obtain({ ...terms, x509: sent }).catch((error: unknown) => {
    const isRefused = error instanceof SwarmkeepError && error.code === "name-not-allowed";
    if (!isRefused || sent.names.length === x509.names.length) throw error;
    sent = withNames([]);
    return obtain(terms);
  });
  const names = await offered.storeAgreed(f());
  if (withNames(names).names.every((name) => sent.names.includes(name))) return certificate;
  const renewal = { kind: "renew", signer: terms.certified, csr: undefined, current: certificate } as const;
  return obtain({ ...terms, ...renewal, x509: withNames(names) }).catch((error: unknown) => {
    if (error instanceof SwarmkeepError) return certificate;
    throw error;
  });
}
