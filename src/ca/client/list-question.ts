/** The request for the changes of a CRL (docs/protocol/agent.md, section 3). */
import { DER } from "../../base/encoding/der.js";
import { nativeSha256 } from "../../base/runtime/sha256.js";
import { SINCE, applyListChanges, listName, splitList } from "../core/x509/list-changes.js";

/** Throws a Refusal for a list that is invalid, expired, or older than one that the client has seen. */
export type Verify = (list: Uint8Array) => unknown;

/** A client asks with the same list until it has changed, and a name takes a hash of the whole list. */
const names = new WeakMap<Uint8Array, string>();

/** Asks for the changes since `known`, and for the whole list if the server does not have them. */
export function listQuestion(
  path: string,
  known: Uint8Array | undefined,
  verify: Verify,
): (get: (path: string) => Promise<Uint8Array>) => Promise<Uint8Array> {
  const verified = (list: Uint8Array): Uint8Array => (verify(list), list);
  return async (get) => {
    if (known === undefined) return verified(await get(path));
    const parts = splitList(known);
    const name = names.get(known) ?? listName(parts, nativeSha256);
    names.set(known, name);
    const answer = await get(`${path}?${SINCE}=${name}`);
    // Static mirrors ignore `since`, and send the whole CRL in DER.
    if (answer[0] === DER.sequence) return verified(answer);
    if (answer.length === 0) return verified(known);
    return verified(applyListChanges(parts.entries, answer) ?? (await get(path)));
  };
}
