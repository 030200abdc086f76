/** Proposals to approve a new root key, and to cancel a pending root replacement (docs/protocol/root.md). */
import { bytesToHex } from "@noble/hashes/utils.js";

import { fromHex0x, readHex, toHex0x } from "../../../base/encoding/hex.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { verifyRootCertificate } from "../../../base/encoding/x509/x509-root.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { fingerprintOf } from "../../../base/runtime/mesh-file.js";
import { when } from "../../../base/statements/time.js";
import { ifValid } from "../../../ca/client/roots/ledger-roots.js";
import { MAXIMUM_REPLACEMENTS } from "../../../ca/core/roots/root-history.js";
import { successionValues } from "../../../ca/core/roots/root-steps.js";
import { rootNumber } from "../../../committee/client/ledger.js";
import { expectChangeableRoot, halvesOf, waitingRoot } from "../../mesh/root-state.js";
import { badStatement } from "../proposal-fields.js";
import { LIFETIME, type Proposal, ProposalKind, expiryOf, outdated } from "../proposal-kind.js";

export interface ReplacementFields {
  /** The number of the new key; the mesh's first key has 0. */
  readonly number: bigint;
  /** The new root certificate, DER in hexadecimal. */
  readonly certificate: string;
  /** 1 if the old key has named the new one in advance, else 0. */
  readonly isSpare: bigint;
  /** End of the overlap in which both roots are accepted, in seconds since 1970; 0 if the old key is stolen. */
  readonly overlapUntil: bigint;
  readonly expiry: bigint;
  /**
   * The root keys' signatures, added only on submission. If the file contained them, a thief of the committee's shares
   * could submit the replacement without approval.
   */
  readonly signatures?: { readonly old: Uint8Array; readonly next: Uint8Array };
}

export type ReplacementProposal = Proposal<"RootReplacement", ReplacementFields>;

export function proposedRoot({ certificate }: ReplacementFields): X509Certificate {
  return decodeX509Certificate(fromHex0x(certificate), "root");
}

const valuesOf = (fields: ReplacementFields) =>
  successionValues(Number(fields.number), proposedRoot(fields), fields.isSpare === 1n);

export const ROOT_REPLACEMENT = new ProposalKind<"RootReplacement", ReplacementFields, ReplacementFields>({
  name: "root-replacement",
  statements: ["RootReplacement"],
  whileMoving: true,
  isPermanent: true,
  command: {
    name: "root replace",
    description:
      "propose a new root key; with --statement, submit the approved proposal and sign everything again with that key",
    options: [],
    isCustom: true,
  },
  propose: (_, fields) => fields,
  read(file) {
    const encoded = readHex(file.value("certificate"));
    const root = encoded && ifValid(() => verifyRootCertificate(encoded, nativeSignatures));
    if (root === undefined) throw badStatement("certificate", file.value("certificate"));
    return {
      number: file.count("number", MAXIMUM_REPLACEMENTS),
      certificate: toHex0x(root.encoded),
      isSpare: file.count("isSpare", 1, 0),
      overlapUntil: file.value("overlapUntil") === 0 ? 0n : file.time("overlapUntil"),
      expiry: file.time("expiry"),
    };
  },
  values: (fields) => ({ ...valuesOf(fields), number: fields.number, isSpare: fields.isSpare }),
  describe(proposal) {
    const { meshId, chainId, anchor, number, isSpare, overlapUntil, expiry } = proposal;
    const { encoded, notAfter } = proposedRoot(proposal);
    return [
      `The mesh ${meshId}`,
      `  of        chain ${chainId}, anchor at ${anchor}`,
      `  replaces  its root by key ${number}, ${isSpare === 1n ? "a spare key, after the waiting time" : "at once"}`,
      `  new root  SHA-256 ${bytesToHex(fingerprintOf(encoded))}, valid until ${when(notAfter)}`,
      "            compare it with the founder over another channel: a thief of the old key can propose this too",
      `  old root  ${overlapUntil === 0n ? "is stolen, and leaves the files of TLS software at once" : `stays in the files of TLS software until ${when(Number(overlapUntil))}`}`,
      `  submitted until ${when(Number(expiry))}`,
    ];
  },
  call(proposal) {
    const { certificate, isSpare, overlapUntil, expiry, signatures } = proposal;
    if (signatures === undefined) throw new TypeError("both root keys sign a replacement before it is submitted");
    const [r, s] = halvesOf(signatures.old);
    const link = { ...valuesOf(proposal), isSpare: isSpare === 1n, r, s };
    const values = [link, certificate, overlapUntil, expiry, ...halvesOf(signatures.next)];
    return { method: "replaceRoot", values, action: "replace the root" };
  },
  async expectCurrent(ledger, { number }) {
    await expectChangeableRoot(ledger);
    if (Number(number) !== (await rootNumber(ledger)) + 1)
      throw outdated("the root was replaced since the proposal was made");
  },
});

export const ROOT_CANCELLATION = new ProposalKind<
  "RootCancellation",
  { readonly request: string; readonly expiry: bigint },
  { readonly lifetime: string }
>({
  name: "root-cancellation",
  statements: ["RootCancellation"],
  whileMoving: true,
  command: {
    name: "cancel-root-replacement",
    description:
      "propose to cancel the waiting replacement of the root; with --statement, collect the committee's signature and submit it",
    options: [LIFETIME],
  },
  async propose(ledger, options) {
    const waiting = await waitingRoot(ledger);
    if (waiting !== undefined) return { request: waiting.request, expiry: expiryOf(options) };
    throw new SwarmkeepError("no replacement of the root is waiting", {
      kind: "usage",
      code: "no-waiting-root",
      advice: "There is nothing to cancel. `swarmkeep mesh root status` shows the current root.",
    });
  },
  read: (file) => ({ request: file.word("request"), expiry: file.time("expiry") }),
  describe: ({ meshId, chainId, anchor, request, expiry }) => [
    `The mesh ${meshId}`,
    `  of        chain ${chainId}, anchor at ${anchor}`,
    `  cancels   the request ${request} to replace its root by a spare key`,
    `  submitted until ${when(Number(expiry))}`,
  ],
  call: ({ expiry }) => ({
    method: "cancelRootReplacement",
    values: [expiry],
    action: "cancel the root's replacement",
  }),
  async expectCurrent(ledger, { request }) {
    if ((await waitingRoot(ledger))?.request !== request) throw outdated("that replacement is not waiting any more");
  },
});
