/** Follows the CRL of each P-256 issuer in service, with or without waits. */
import { once } from "node:events";

import { nativeSha256 } from "../../base/runtime/sha256.js";
import { chainMark } from "../../ca/core/x509/list-changes.js";
import type { CertifiedIssuer, IssuerChain } from "../../issuer/core/chain.js";
import { MAXIMUM_CRL_TWIN_LENGTH } from "../../issuer/core/crl-twin.js";
import { crlTwinPath } from "../../issuer/core/twin-api.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import type { Verify } from "../../ca/client/list-question.js";
import { ListSource } from "./list-source.js";
import { CRL_LIMITS } from "./revocation-data.js";

const LIMITS = { ...CRL_LIMITS, maximumAnswerBytes: MAXIMUM_CRL_TWIN_LENGTH };

interface Followed {
  readonly source: ListSource;
  readonly dropped: AbortController;
  /** That of the latest check, which knows the issuer's certificate and the stored list. */
  verify: Verify;
}

export class IssuerLists {
  readonly #context: IssuanceContext;
  readonly #byIssuer = new Map<number, Followed>();
  #onNews: (() => void) | undefined;

  constructor(context: IssuanceContext) {
    this.#context = context;
  }

  /** Waits for changes of the lists that `newest` returns, until `signal` is aborted. */
  async watch(signal: AbortSignal, onNews: () => void): Promise<void> {
    if (this.#onNews !== undefined || signal.aborted) return;
    this.#onNews = onNews;
    await once(signal, "abort");
    this.#onNews = undefined;
    this.keepOnly([]);
  }

  /** See `ListSource.newest`. */
  newest(issuer: number, ...[known, verify, signal]: Parameters<ListSource["newest"]>): Promise<Uint8Array> {
    const followed = this.#byIssuer.get(issuer) ?? {
      source: new ListSource(this.#context, crlTwinPath(issuer), LIMITS),
      dropped: new AbortController(),
      verify,
    };
    followed.verify = verify;
    this.#byIssuer.set(issuer, followed);
    const { source, dropped } = followed;
    if (this.#onNews !== undefined)
      void source.watch((list) => followed.verify(list), this.#context.random, this.#onNews, dropped.signal);
    return source.newest(known, verify, signal);
  }

  /** Ends the waits for the lists of all other issuers. */
  keepOnly(issuers: readonly CertifiedIssuer[]): void {
    for (const [number, { dropped }] of this.#byIssuer) {
      if (issuers.some((issuer) => issuer.number === number)) continue;
      dropped.abort();
      this.#byIssuer.delete(number);
    }
  }

  /** Whether the device waits at f + 1 members that have this chain. */
  confirm({ encoded }: IssuerChain): boolean {
    const mark = chainMark(encoded, nativeSha256);
    return [...this.#byIssuer.values()].some(({ source }) => source.confirms(mark));
  }
}
