/** A validator's store of the replaced versions of the company chain (docs/protocol/root.md, section 6). */
import { encodeCbor } from "../../../base/encoding/cbor.js";
import type { Route } from "../../../base/net/server.js";
import { COMPANY_PATH, type CompanyChain } from "../../core/company/company-chain.js";
import {
  KEPT_VERSIONS,
  MAXIMUM_HISTORY_LENGTH,
  type ReplacedChain,
  encodeReplacedChain,
  precedenceOfChain,
  verifyReplacedChain,
} from "../../core/company/company-history.js";
import type { DocumentKind } from "../../core/roots/document-kinds.js";
import { listFile } from "../replication/record-files.js";
import { RecordStore } from "../replication/record-store.js";
import { lowestFirst } from "../replication/replicated-store.js";
import type { Admission } from "./root-document.js";

export interface ReplacedChains {
  readonly store: RecordStore<ReplacedChain>;
  /** Keeps the stored version before a later one overwrites it, so that a crash cannot lose it. */
  readonly keep: Admission<CompanyChain>;
  readonly route: Route;
}

/** @throws SwarmkeepError `record-damaged` */
export async function openReplacedChains(
  kind: DocumentKind<CompanyChain>,
  file: string,
  nowSeconds: () => number,
): Promise<ReplacedChains> {
  const store = new RecordStore<ReplacedChain>(
    {
      name: "company-history",
      // Decoding verifies the signature. That of a replaced root key counts, since devices still have its versions.
      decode: (encoded) => verifyReplacedChain(encoded, kind),
      check: () => undefined,
      keyOf: ({ chain }) => String(precedenceOfChain(chain)),
      // A validator that was away learns of the successor late.
      precedenceOf: ({ chain, until }) => [chain.time, lowestFirst(until)],
      beginsAt: ({ chain }) => chain.time,
      surplusOf: (all) =>
        all.toSorted((a, b) => precedenceOfChain(b.chain) - precedenceOfChain(a.chain)).slice(KEPT_VERSIONS),
    },
    listFile(file, MAXIMUM_HISTORY_LENGTH),
  );
  await store.load();
  return {
    store,
    async keep(offered, stored) {
      if (stored !== undefined && precedenceOfChain(offered) > precedenceOfChain(stored))
        await store.put([encodeReplacedChain({ chain: stored, until: nowSeconds() })]);
    },
    route: {
      method: "GET",
      path: COMPANY_PATH.history,
      handle: () => ({ body: encodeCbor(store.all().map(({ encoded }) => encoded)) }),
    },
  };
}
