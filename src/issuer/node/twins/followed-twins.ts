/** The CRL twins that a validator fetches from members if it has no seat, or has missed their signatures. */
import type { ListsToFollow } from "../../../ca/node/revocation/followed-lists.js";
import { verifyCrlTwin } from "../../core/crl-twin.js";
import { crlTwinPath } from "../../core/twin-api.js";
import type { ChainStore } from "../chain-store.js";
import type { ListFiles } from "./list-files.js";

export function followedTwins(twins: ListFiles, chain: Pick<ChainStore, "current">): ListsToFollow {
  return (trust) =>
    (chain.current()?.issuers ?? [])
      .filter(({ generation }) => generation === trust.generation)
      .map((issuer) => ({
        path: (isDelta) => crlTwinPath(issuer.number, isDelta),
        stored: (isDelta) => twins.get({ issuer: issuer.number, isDelta }),
        verify: (content) =>
          verifyCrlTwin(content, { ...trust, issuers: [issuer] }, trust.nowSeconds(), trust.signatures).original,
        put: (isDelta, content) => twins.put({ issuer: issuer.number, isDelta }, content),
      }));
}
