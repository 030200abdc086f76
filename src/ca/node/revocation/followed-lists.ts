/** The CRLs that a validator fetches from members if it lacks them (`follower.ts`). */
import { Refusal } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { listQuestion } from "../../client/list-question.js";
import { CA_PATH } from "../../core/paths.js";
import type { MeshAuthority } from "../../core/x509/x509-authority.js";
import { type CrlFields, verifyCrl } from "../../core/x509/x509-crl.js";
import { type PublishedFile, type X509Files, isSignedBy } from "./x509-files.js";

/** The group keys in office, and the means to verify their CRLs. */
export interface ListTrust {
  readonly generation: number;
  readonly authority: MeshAuthority;
  readonly groupKey: Uint8Array;
  readonly signatures: DeviceSignatures;
  readonly nowSeconds: () => number;
}

/** One issuer's complete CRL and delta CRL. */
export interface FollowedLists {
  path(isDelta: boolean): string;
  /** Returns the stored CRL, unless it is of earlier group keys. */
  stored(isDelta: boolean): PublishedFile | undefined;
  /** @throws Refusal */
  verify(content: Uint8Array): Pick<CrlFields, "base" | "number">;
  /** Stores a verified CRL if it is newer. */
  put(isDelta: boolean, content: Uint8Array): Promise<void>;
}

export type ListsToFollow = (trust: ListTrust) => readonly FollowedLists[];

/** @param onEntries called when a fetched CRL has other entries than the previous one */
export function meshLists(files: X509Files, onEntries: () => void): ListsToFollow {
  const nameOf = (isDelta: boolean) => (isDelta ? "deltaCrl" : "crl");
  return (trust) => {
    const isOwn = (file: PublishedFile): boolean => isSignedBy(file, trust.groupKey, trust.signatures);
    const lists: FollowedLists = {
      path: (isDelta) => CA_PATH[nameOf(isDelta)],
      stored(isDelta) {
        const file = files.get(nameOf(isDelta));
        return file !== undefined && isOwn(file) ? file : undefined;
      },
      verify: (content) => verifyCrl(content, trust, trust.nowSeconds(), trust.signatures),
      async put(isDelta, content) {
        const before = files.get("crl")?.history?.tag;
        await files.put(nameOf(isDelta), content, isOwn);
        if (files.get("crl")?.history?.tag !== before) onEntries();
      },
    };
    return [lists];
  };
}

/**
 * Fetches one issuer's CRLs from a member, unless those of head `number` are stored.
 * @param lastTick the highest number that is taken. A thief's higher one would block the committee's own CRLs
 * @param hasDelta whether the CRL with this number has a delta CRL
 * @throws Refusal; the errors of `get`
 */
export async function fetchLists(
  lists: FollowedLists,
  number: number,
  lastTick: number,
  hasDelta: (number: number) => boolean,
  get: (path: string) => Promise<Uint8Array>,
): Promise<void> {
  for (const isDelta of [false, true]) {
    const [path, stored] = [lists.path(isDelta), lists.stored(isDelta)];
    // A delta CRL comes only as a whole, so it is not requested before its complete CRL exists.
    const wanted = isDelta ? (lists.stored(false)?.number ?? 0) : number;
    if ((stored?.number ?? 0) >= wanted || (isDelta && !hasDelta(wanted))) continue;
    const known = isDelta ? undefined : stored?.content;
    const verify = (content: Uint8Array): void => {
      if (content === known) return;
      const list = lists.verify(content);
      if (list.number > lastTick)
        throw new Refusal("head-future", `a member returned CRL ${list.number}, but the time allows ${lastTick}`);
      if ((list.base !== undefined) === isDelta) return;
      throw new Refusal("wrong-kind", `a member returned a ${isDelta ? "complete" : "delta"} CRL for ${path}`);
    };
    await lists.put(isDelta, await listQuestion(path, known, verify)(get));
  }
}
