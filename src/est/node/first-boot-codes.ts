/** Ensures that a first-boot code certifies only one key. These codes and their uses share the stores of EST codes. */
import { refused } from "../../base/statements/errors.js";
import type { CertificateFields } from "../../ca/core/certificate.js";
import { hashOfKey } from "../../ca/core/enrolment-codes.js";
import type { CodeStore } from "./code-store.js";
import type { FirstBootBatches } from "./first-boot-batches.js";
import type { UseRecords } from "./single-use.js";
import type { IssueOptions } from "../../ca/node/issuing/agent-requests.js";

export function firstBootCodes({
  codes,
  firstBootBatches,
  uses,
  codeUses,
  replication,
  nowSeconds,
}: UseRecords &
  Pick<IssueOptions, "replication" | "nowSeconds"> & {
    readonly codes: CodeStore;
    readonly firstBootBatches: FirstBootBatches;
  }): NonNullable<IssueOptions["codes"]> {
  return {
    find: (index, ticket) => codes.find(index, ticket, nowSeconds()),
    async expectOpen(ticket, { index, key }, batch) {
      await replication.expectReady();
      firstBootBatches.expectCodeAllowed(index, batch);
      const now = nowSeconds();
      const [code, identity] = [codes.find(index, ticket, now), hashOfKey(key)];
      if (code === undefined || uses.isUsed(code.codeHash, identity, now)) throw codeUsed(index);
      const isKnown = uses.find(code.codeHash, now) !== undefined;
      const fields = { index, key, notBefore: now } as CertificateFields;
      if (!isKnown && codeUses.isSpent({ code, identity, fields })) throw codeUsed(index);
    },
    async spend(ticket, fields, batch) {
      await replication.expectReady();
      firstBootBatches.expectCodeAllowed(fields.index, batch);
      const now = nowSeconds();
      const [code, identity] = [codes.find(fields.index, ticket, now), hashOfKey(fields.key)];
      const use = { code, identity, fields };
      // A member that has already signed for this key signs again, because the device may have lost the response.
      const isOpen = code !== undefined && (uses.find(code.codeHash, now) !== undefined || !codeUses.isSpent(use));
      if (isOpen && (await uses.use(code.codeHash, identity, code.expiry, now))) return codeUses.record(use);
      throw codeUsed(fields.index);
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
