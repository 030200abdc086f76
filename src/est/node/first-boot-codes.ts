/** Ensures that a first-boot code certifies only one key. These codes and their uses share the stores of EST codes. */
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { refused } from "../../base/statements/errors.js";
import type { CertificateFields } from "../../ca/core/certificate.js";
import { MAXIMUM_CODE_LIFETIME, hashOfKey } from "../../ca/core/enrolment-codes.js";
import type { IssueOptions } from "../../ca/node/issuing/agent-requests.js";
import { recordPending } from "../../ca/node/issuing/inheritance.js";
import { fingerprintOf } from "../../ca/node/record/certificate-log.js";
import { certificateOf, hearsayOf, isMark, timeOf } from "../../ca/record/entries.js";
import { overlapOf } from "../../ca/record/gaps.js";
import type { AgentKeyOptions } from "./agent-keys.js";
import type { CodeStore, OpenCode } from "./code-store.js";
import type { FirstBootBatches } from "./first-boot-batches.js";
import type { UseRecords } from "./single-use.js";

interface FirstBootOptions
  extends UseRecords, Pick<IssueOptions, "replication" | "nowSeconds">, Pick<AgentKeyOptions, "issued" | "coverage"> {
  readonly codes: CodeStore;
  readonly firstBootBatches: FirstBootBatches;
}

export function firstBootCodes(options: FirstBootOptions): NonNullable<IssueOptions["codes"]> {
  const { codes, firstBootBatches, uses, codeUses, replication, nowSeconds } = options;

  /** Returns the code, unless it is known to be used for another key. @throws SwarmkeepError `code-used`, `counters-pending` */
  function openCode(ticket: string, fields: CertificateFields, now: number): OpenCode {
    const [code, identity] = [codes.find(fields.index, ticket, now), hashOfKey(fields.key)];
    if (code === undefined || uses.isUsed(code.codeHash, identity, now)) throw codeUsed(fields.index);
    // A member that has already signed for this key signs again, because the device may have lost the response.
    if (uses.find(code.codeHash, now) !== undefined || !codeUses.isSpent({ code, identity, fields })) return code;
    if (isOnlyKey(options, code, fields)) return code;
    throw codeUsed(fields.index);
  }

  return {
    find: (index, ticket) => codes.find(index, ticket, nowSeconds()),
    async expectOpen(ticket, { index, key }, batch) {
      await replication.expectReady();
      firstBootBatches.expectCodeAllowed(index, batch);
      const now = nowSeconds();
      openCode(ticket, { index, key, notBefore: now } as CertificateFields, now);
    },
    async spend(ticket, fields, batch) {
      await replication.expectReady();
      firstBootBatches.expectCodeAllowed(fields.index, batch);
      const now = nowSeconds();
      const [code, identity] = [openCode(ticket, fields, now), hashOfKey(fields.key)];
      if (!(await uses.use(code.codeHash, identity, code.expiry, now))) throw codeUsed(fields.index);
      await codeUses.record({ code, identity, fields });
    },
  };
}

/**
 * Returns whether the record of certificates shows that a code would certify no second key. Any member that has seen
 * the ticket can forge the record of its use, whereas an entry is copied only if more than f members report it.
 * @throws SwarmkeepError `counters-pending`
 */
function isOnlyKey(
  { issued, coverage, codeUses }: FirstBootOptions,
  code: OpenCode,
  { index, key }: CertificateFields,
): boolean {
  // The clocks of the registrar and of the device may both deviate.
  const since = code.expiry - MAXIMUM_CODE_LIFETIME - 2 * CLOCK_SKEW_SECONDS;
  const entries = issued.certificates.ofDevice(index);
  const certificates = entries.filter((entry) => !isMark(entry) && timeOf(entry) >= since);
  const own = certificates.filter((entry) => certificateOf(entry).key === fingerprintOf(key));
  // A thief of a used code can get fewer than t signatures, which make an entry that is only hearsay.
  if (own.some((entry) => !entries.includes(hearsayOf(entry)))) return true;
  if (own.length < certificates.length) return false;
  if (index >= coverage.recordReaches) throw recordPending(index);
  return codeUses.isIntactFor(code) && overlapOf(coverage.recordGaps, [[since, Infinity]]).length === 0;
}

function codeUsed(index: number): Error {
  return refused(
    "code-used",
    `the code for the first boot of device ${index} was used`,
    "Request a new one from the fleet's registrar, which should replace the device if a stranger has used the code.",
  );
}
