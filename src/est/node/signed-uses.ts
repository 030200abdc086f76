/**
 * The replicated uses of agents' first-boot codes (docs/protocol/agent.md, section 2). Each contains the device's request,
 * so a member that has seen the ticket cannot forge one, and one honest signer's copy is enough for a later committee.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { isSignedByDevice } from "../../base/encoding/cose-key.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { hashOfCode, hashOfKey } from "../../ca/core/enrolment-codes.js";
import { expectCodeKey } from "../../ca/core/first-boot.js";
import { type EnrolRequest, REQUEST_KIND, type SignedRequest, decodeRequest } from "../../ca/core/request.js";
import type { RecordDatabase } from "../../ca/node/replication/record-database.js";
import { lowestFirst } from "../../ca/node/replication/replicated-store.js";
import { type TableKind, TableStore } from "../../ca/node/replication/table-store.js";
import type { MeshContext } from "../../committee/node/published.js";
import { EXTREME, type SignedUse, decodeSignedUse, encodeSignedUse } from "../core/signed-use.js";
import { type CodeStore, type OpenCode, keyOfCode } from "./code-store.js";

export interface SignedUsesOptions {
  readonly database: RecordDatabase;
  readonly codes: Pick<CodeStore, "expiryOf" | "findStored" | "addUses">;
  readonly context: MeshContext;
  readonly checks: SignatureChecks;
}

interface DecodedUse extends Pick<SignedUse, "extreme">, Pick<OpenCode, "index" | "characters"> {
  readonly signed: SignedRequest;
  readonly enrolment: EnrolRequest["enrolment"];
  /** SHA-256 of the key to certify. */
  readonly identity: Uint8Array;
}

const EXTREMES = Object.values(EXTREME);

function decode(encoded: Uint8Array): DecodedUse {
  const { extreme, request: body } = decodeSignedUse(encoded);
  const signed = decodeRequest(body);
  const { request } = signed;
  if (request.kind !== REQUEST_KIND.enrol || request.ticket === undefined) {
    throw malformed("signedUse.request", "is not an enrolment by code");
  }
  const { index, ticket: characters, enrolment, key } = request;
  return { extreme, signed, index, characters, enrolment, identity: hashOfKey(key) };
}

function keysOf(key: string): string[] {
  return EXTREMES.map((extreme) => `${key}-${extreme}`);
}

export class SignedUses {
  readonly store: TableStore<DecodedUse>;

  private constructor({ database, codes, context, checks }: SignedUsesOptions) {
    const kind: TableKind<DecodedUse> = {
      name: "signed-uses",
      decode,
      keyOf: ({ index, characters, extreme }) => `${keyOfCode({ index, codeHash: hashOfCode(characters) })}-${extreme}`,
      precedenceOf({ extreme, identity }) {
        const hash = Buffer.from(identity);
        const [first, second] = [hash.readUIntBE(0, 6), hash.readUIntBE(6, 6)];
        return extreme === EXTREME.highest ? [first, second] : [lowestFirst(first), lowestFirst(second)];
      },
      check(use) {
        expectCodeKey(use.index, use.characters, use.enrolment, () => codes.findStored(use)?.code);
        if (isSignedByDevice(use.signed, use.enrolment.key, context.separators.anchor, checks.device)) return;
        throw new Refusal("bad-signature", `a use of the code of device ${use.index} is not signed by the code's key`);
      },
      hasEnded: (use, time) => codes.expiryOf(use) <= time,
      dueAt: (use) => codes.expiryOf(use),
    };
    this.store = new TableStore(kind, database, ".signed-use.cbor");
  }

  /** Opens the records, which are deleted with their codes. @throws SwarmkeepError `record-damaged` */
  static async open(options: SignedUsesOptions): Promise<SignedUses> {
    const uses = new SignedUses(options);
    await uses.store.open();
    options.codes.addUses(uses.store, keysOf);
    return uses;
  }

  /** Returns whether a code is known to have signed for another key. @param identity SHA-256 of a key */
  hasOtherKey(code: OpenCode, identity: Uint8Array): boolean {
    return this.#usesOf(code).some((use) => !equalBytes(use.identity, identity));
  }

  /** Returns whether a code was first used with a proof of possession that is bound to its request. */
  isBound(code: OpenCode): boolean {
    return this.#usesOf(code).some(({ signed }) => signed.request.requestProof !== undefined);
  }

  #usesOf(code: OpenCode): DecodedUse[] {
    return keysOf(keyOfCode(code)).flatMap((key) => this.store.find(key)?.record ?? []);
  }

  /** Stores a request as the use of its code, before this member sends its share. */
  async record(request: Uint8Array): Promise<void> {
    await this.store.put(EXTREMES.map((extreme) => encodeSignedUse({ extreme, request })));
  }
}
