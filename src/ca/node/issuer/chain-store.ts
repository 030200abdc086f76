/** The newest issuer chain in a validator. */
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import {
  CHAIN_PATH,
  type ChainTrust,
  type IssuerChain,
  MAXIMUM_CHAIN_LENGTH,
  verifyIssuerChain,
} from "../../core/issuer/chain.js";
import { RootDocument } from "./root-document.js";

/** The part of the store that its readers use. */
export type ChainStore = Pick<RootDocument<IssuerChain>, "current" | "onChange" | "take" | "learn">;

/** @throws SwarmkeepError `root-document-damaged` */
export function openChainStore(file: string, trust: ChainTrust): Promise<RootDocument<IssuerChain>> {
  return RootDocument.open<IssuerChain>(
    {
      name: "issuer chain",
      path: CHAIN_PATH.chain,
      maximumLength: MAXIMUM_CHAIN_LENGTH,
      command: "swarmkeep mesh issuer add",
      verify: (encoded) => verifyIssuerChain(encoded, trust, nativeSignatures),
      numberOf: ({ sequence }) => sequence,
    },
    file,
  );
}
