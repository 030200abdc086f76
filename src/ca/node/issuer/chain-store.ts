/** The newest issuer chain in a validator, as the issuer's other parts use it. `root-documents.ts` opens it. */
import type { IssuerChain } from "../../core/issuer/chain.js";
import type { RootDocument } from "../roots/root-document.js";

export type ChainStore = Pick<RootDocument<IssuerChain>, "current" | "onChange" | "take">;
