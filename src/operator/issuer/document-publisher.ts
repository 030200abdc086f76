/**
 * Signs, stores and publishes versions of a root-signed document (the issuer chain or the first root's CRL) from the
 * founder's folder. A version's timestamp is stored before signing, and the signed version before sending. So a command
 * can be rerun after it was killed or has stopped for an external signature.
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { PUBLIC_FILE, makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { decodeText } from "../../base/statements/text.js";
import { type DocumentKind, type Signed, orderOf } from "../../ca/core/roots/document-kinds.js";
import { type Published, fetchDocument, publishDocument } from "./document-holders.js";
import type { OperatedMesh } from "./operated-mesh.js";
import { DRAFT_SECONDS } from "../mesh/root-ca.js";

type PublisherMesh = Pick<OperatedMesh, "holders" | "currentHolders" | "quorum" | "wasRootStolen">;

export interface Versions<T> {
  /** The version to continue from. It is the folder's own if a stolen root key has signed that of the validators. */
  readonly newest: T | undefined;
  readonly all: readonly T[];
}

export class DocumentPublisher<T extends Signed> {
  readonly #kind: DocumentKind<T>;
  readonly #folder: string;
  readonly #mesh: PublisherMesh;

  constructor(kind: DocumentKind<T>, folder: string, mesh: PublisherMesh) {
    this.#kind = kind;
    this.#folder = folder;
    this.#mesh = mesh;
  }

  /** Returns the `newest` of `versions`. */
  async newest(): Promise<T | undefined> {
    return (await this.versions()).newest;
  }

  /**
   * Returns the versions in the folder and at the validators. A folder restored from a backup may lack a version that
   * revoked an issuer.
   * @param isEmergency accepts fewer responses, so that f + 1 members who stole an issuer's key cannot block its
   *   revocation by staying silent
   * @throws SwarmkeepError `validators-unreachable`; Refusal for a damaged file
   */
  async versions(isEmergency = false): Promise<Versions<T>> {
    const kind = this.#kind;
    const { holders, quorum } = this.#mesh;
    const own = await this.stored();
    const { newest, all: served, answeringMembers: answering } = await fetchDocument(kind, holders);
    // Any n - f members include an honest one of the t that stored the last version.
    const needed = isEmergency ? quorum.f + 1 : quorum.a;
    if (answering < needed) {
      throw new SwarmkeepError(`only ${answering} members answered, but ${needed} are needed`, {
        kind: "network",
        code: "validators-unreachable",
        advice: "Check that the validators run and can be reached from this machine. Nothing was signed.",
        details: { answering, needed },
      });
    }
    const all = own === undefined ? served : [own, ...served];
    if (own === undefined || newest === undefined) return { newest: own ?? newest, all };
    const mayBeForged = this.#mesh.wasRootStolen === true && kind.isReplaced(newest);
    return { newest: mayBeForged || orderOf(kind, newest) < orderOf(kind, own) ? own : newest, all };
  }

  /** Returns the last version that this folder has signed. @throws Refusal for a damaged file */
  async stored(): Promise<T | undefined> {
    const kind = this.#kind;
    const encoded = await readIfPresent(join(this.#folder, kind.file), kind.maximumLength);
    return encoded && kind.verify(encoded);
  }

  /** Returns whether a document was signed by a replaced root key, so that the current root has to sign it again. */
  isReplaced(document: T): boolean {
    return this.#kind.isReplaced(document);
  }

  /**
   * Signs, stores and returns the version after `previous`.
   * @param make gets its number, and a time that stays the same if the command is repeated
   */
  async sign(previous: T | undefined, now: number, make: (number: number, time: number) => Promise<T>): Promise<T> {
    const kind = this.#kind;
    // Restart at 1 if a thief of the previous root key has exhausted the version numbers.
    const last = previous === undefined ? 0 : kind.numberOf(previous);
    const number = previous && kind.isReplaced(previous) && last >= 2 ** 32 ? 1 : last + 1;
    const drafts = join(this.#folder, "drafts");
    const draft = join(drafts, `${kind.file}.${number}`);
    const kept = await readIfPresent(draft, 64);
    let time = kept === undefined ? NaN : Number(decodeText(kept));
    if (!(time <= now && now < time + DRAFT_SECONDS)) {
      time = now;
      await makeFolder(drafts);
      await writeAtomically(draft, `${time}\n`);
    }
    // Verified as validators do, so that the folder never has a version that they refuse.
    const document = kind.verify((await make(number, time)).encoded);
    await writeAtomically(join(this.#folder, kind.file), document.encoded, PUBLIC_FILE);
    await rm(draft);
    return document;
  }

  /**
   * Sends a version to all validators. Once t members have stored it, every later committee gets it.
   * @param approval the code by which the validators' operators can approve it
   * @throws SwarmkeepError `not-published`
   */
  async publish(document: T, approval?: string): Promise<Published> {
    const needed = this.#mesh.quorum.t;
    const published = await publishDocument(this.#kind, document, () => this.#mesh.currentHolders());
    if (published.members >= needed) return published;
    const { members, summary } = published;
    const problem = `only ${members} members have stored the ${this.#kind.name}, but ${needed} are needed`;
    if (published.awaitsApproval && approval !== undefined) {
      throw new SwarmkeepError(`the P-256 root awaits approval: ${problem}: ${summary}`, {
        kind: "network",
        code: "not-published",
        advice: `If the P-256 root is a new one, have the operators run \`swarmkeep validator approve-p256-root ${approval}\`. Then start any validator that is stopped, and run this command again.`,
        details: { members, needed, approval },
      });
    }
    throw new SwarmkeepError(`${problem}: ${summary}`, {
      kind: "network",
      code: "not-published",
      advice: "Start or update these validators, and run this command again.",
      details: { members, needed },
    });
  }
}
