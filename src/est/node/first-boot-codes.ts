/** Ensures that an agent's first-boot code certifies only one key (docs/protocol/agent.md, section 2). */
import { refused } from "../../base/statements/errors.js";
import type { CertificateFields } from "../../ca/core/certificate.js";
import { hashOfKey } from "../../ca/core/enrolment-codes.js";
import { hasSignedUses } from "../../ca/core/first-boot.js";
import type { IssueOptions } from "../../ca/node/issuing/agent-requests.js";
import type { CodeStore, OpenCode } from "./code-store.js";
import type { FirstBootBatches } from "./first-boot-batches.js";
import type { SignedUses } from "./signed-uses.js";
import type { UseRecords } from "./single-use.js";

export interface FirstBootOptions extends UseRecords, Pick<IssueOptions, "replication" | "nowSeconds"> {
  readonly codes: CodeStore;
  readonly signedUses: SignedUses;
  readonly firstBootBatches: FirstBootBatches;
}

export function firstBootCodes(options: FirstBootOptions): NonNullable<IssueOptions["codes"]> {
  const { codes, firstBootBatches, uses, codeUses, signedUses, replication, nowSeconds } = options;

  /** Returns the code, unless it is known to be used by another party. @throws SwarmkeepError `code-used` */
  function openCode(ticket: string, fields: CertificateFields, isUnbound: boolean, now: number): OpenCode {
    const [code, identity] = [codes.find(fields.index, ticket, now), hashOfKey(fields.key)];
    if (code === undefined || uses.isUsed(code.codeHash, identity, now)) throw codeUsed(fields.index);
    // A signed use for another key overrules this member's own: in a smaller committee, the members that a thief has
    // reached could be a quorum. An unsigned use does not, since any member can forge one.
    const isSpent = hasSignedUses(code)
      ? signedUses.hasOtherKey(code, identity)
      : uses.find(code.codeHash, now) === undefined && codeUses.isSpent({ code, identity, fields });
    // A device that binds its proofs sends no others. A thief may have one, from a CSR or from an earlier request.
    if (isSpent || (isUnbound && signedUses.isBound(code))) throw codeUsed(fields.index);
    return code;
  }

  return {
    find: (index, ticket) => codes.find(index, ticket, nowSeconds()),
    async expectOpen(ticket, { index, key }, batch, isUnbound = false) {
      await replication.expectReady();
      firstBootBatches.expectCodeAllowed(index, batch);
      const now = nowSeconds();
      openCode(ticket, { index, key, notBefore: now } as CertificateFields, isUnbound, now);
    },
    async spend({ ticket, batch, request, isUnbound = false }, fields) {
      await replication.expectReady();
      firstBootBatches.expectCodeAllowed(fields.index, batch);
      const now = nowSeconds();
      const [code, identity] = [openCode(ticket, fields, isUnbound, now), hashOfKey(fields.key)];
      if (!(await uses.use(code.codeHash, identity, code.expiry, now))) throw codeUsed(fields.index);
      await (hasSignedUses(code) ? signedUses.record(request) : codeUses.record({ code, identity, fields }));
    },
  };
}

function codeUsed(index: number): Error {
  return refused(
    "code-used",
    `the code for the first boot of device ${index} was used`,
    "Request a new one from the fleet's registrar, which should replace the device if a stranger has used the code.",
  );
}
