/** The age key to which the tests' custody clients encrypt their recovery files. */
import { newIdentity, recipientsOfKeysIn } from "../../../src/base/runtime/age.js";

export const KEEPER_IDENTITY = await newIdentity();
export const [KEEPER = ""] = await recipientsOfKeysIn(KEEPER_IDENTITY);
export const KEEPER_KEY = { identities: [KEEPER_IDENTITY] };
