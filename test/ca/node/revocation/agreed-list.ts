/** Builds the CRL on which honest members agree, from their databases, without a network or signatures. */
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import type { Reported } from "../../../../src/ca/core/crl-reports.js";
import type { DrlHead } from "../../../../src/ca/core/drl.js";
import type { IssuedStore } from "../../../../src/ca/node/issuing/issued-store.js";
import { recordedSerials } from "../../../../src/ca/node/revocation/recorded-serials.js";
import type { ListKind, RevocationFiles } from "../../../../src/ca/node/revocation/revocation-files.js";
import { selectSerials } from "../../../../src/ca/node/revocation/selection.js";
import { gapsOf } from "../../../../src/ca/record/gaps.js";
import { FROST_KIND } from "../../../../src/committee/core/member-messages.js";
import type { FinalisedBlock } from "../../../../src/committee/node/published.js";
import { meshId as usualMeshId } from "../../core/fixtures.js";

interface Members {
  readonly lists: RevocationFiles;
  readonly head: DrlHead;
  readonly finalised: FinalisedBlock;
  /** The databases of at least t members. One that is given several times is read once. */
  readonly stores: readonly IssuedStore[];
  readonly n?: number;
  readonly kind?: ListKind;
  readonly meshId?: Uint8Array;
}

/** Returns the TBSCertList. */
export async function agreedList(members: Members): Promise<Uint8Array> {
  const { lists, head, finalised, stores, n = 4, kind = FROST_KIND.crl, meshId = usualMeshId } = members;
  const listed = await lists.devicesOf(head, finalised);
  const reports: Reported[] = [];
  for (const issued of stores) {
    const record = { meshId, issued, gaps: gapsOf(issued.state) };
    reports.push(reports[stores.indexOf(issued)] ?? (await recordedSerials(listed, record)));
  }
  const { ordinals } = await selectSerials(listed, reports, quorumOf(n));
  return (await lists.toSign(kind, head, finalised, undefined, ordinals)) as Uint8Array;
}
