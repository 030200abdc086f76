/**
 * Completes a key version that custodians have agreed on: they store it, the client lists it on the ledger, and they
 * then erase the older shares. A repair is a resharing in which custodians replace a failed peer with one on standby.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { storeKey } from "../core/ceremony.js";
import { hasCustomerNonce, positionOf } from "../core/plan.js";
import { type CompleteRecord, supersedes } from "../core/succession.js";
import { type Access, versionsAt } from "./catching-up.js";
import type { EarlierVersions } from "./directory-client.js";
import { erasuresAfter } from "./following.js";
import type { StoredKey } from "./key-folder.js";
import { storeLabel } from "./restoring/labels.js";
import { forgetAttempt } from "./recovery-files.js";

/**
 * Runs a key's outstanding steps, including those of an interrupted command. The next call retries the erasure at
 * custodians that were unreachable.
 * @throws SwarmkeepError from `storeKey`, in which case the previous version remains usable; `custody-overtaken`
 *   or `custody-undone` after the version is taken into use
 */
export async function completePending(access: Access, name: string): Promise<StoredKey> {
  const { folder, custodians, directory } = access;
  let stored = await withoutSuperseded(access, name);
  const isNew = stored.pending !== undefined;
  if (stored.pending !== undefined) {
    const { record } = stored.pending;
    const receipts = stored.pending.receipts ?? (await storeKey(stored.pending, custodians.coordination(record.plan)));
    if (directory !== undefined) {
      await folder.write(name, { ...stored, pending: { ...stored.pending, receipts } });
      await list(access, { record, receipts }, { previous: stored.record });
    }
    const previous = directory === undefined || stored.record === undefined ? {} : { previous: stored.record };
    stored = { record, pending: undefined, unfinished: { receipts, ...erasuresAfter(stored, record), ...previous } };
    await folder.write(name, stored);
    await forgetAttempt(folder, name, record);
    // Ignore failures: `learnKeys` uploads missing labels later.
    await Promise.allSettled(record.plan.custodians.map((target) => storeLabel(access, target, name, record)));
  }
  const { record, unfinished } = stored;
  if (record === undefined || unfinished === undefined) return stored;
  const { receipts, steps = [] } = unfinished;
  if (directory !== undefined) {
    // List the version again if necessary, since a chain reorganisation may have restored the previous entry.
    const isOwn = record.plan.previous === null || hasCustomerNonce(record.plan);
    const isListed =
      (isOwn || (await directory.reader.accepts(record))) && (await list(access, { record, receipts }, unfinished));
    // Sending the receipts makes custodians erase the shares of other versions. Do not send them for a repair that is
    // not listed: the ledger may list a competing repair, whose shares would be lost. The customer's own version is
    // safe, since it supersedes all competitors.
    if (!isListed && !isOwn) {
      stored = { ...stored, unfinished: undefined };
      await folder.write(name, stored);
      return stored;
    }
    if (isListed && !(await directory.isFinal(record))) {
      // A new key has no older shares to erase, so send its receipts before its ledger entry is final. They activate
      // automatic repair.
      const early = record.plan.previous === null && record.plan.mandate !== undefined ? unfinished.custodians : [];
      await Promise.allSettled(early.map((target) => custodians.finish(target, record, receipts)));
      return stored;
    }
  }
  const told = await Promise.allSettled(
    unfinished.custodians.map(async (target) => {
      // A removed custodian may need the intermediate versions first. Ignore its errors for versions that it already
      // has.
      const needed = positionOf(record.plan, target.pin) === undefined ? steps : [];
      for (const step of needed) await custodians.finish(target, step.record, step.receipts).catch(() => undefined);
      await custodians.finish(target, record, receipts);
    }),
  );
  const missing = unfinished.custodians.filter((_, i) => told[i]?.status === "rejected");
  const settled = {
    ...stored,
    unfinished: missing.length === 0 ? undefined : { receipts, custodians: missing, steps },
  };
  if (missing.length < unfinished.custodians.length) await folder.write(name, settled);
  if (record.plan.previous === null || !hasCustomerNonce(record.plan)) return settled;
  const { mandate } = record.plan;
  // Under the mandate of an unlisted key, custodians erase a version once they have refreshed it.
  const isExpected = isNew || mandate?.isListed !== false;
  for (const [i, { pin, endpoint }] of unfinished.custodians.entries()) {
    // A custodian on standby must not be able to make rotations fail.
    if (mandate?.standby.some((one) => equalBytes(one.pin, pin))) continue;
    expectInForce(name, endpoint, told[i], isExpected && positionOf(record.plan, pin) !== undefined);
  }
  return settled;
}

/**
 * Checks a custodian's answer to the receipts of a new version, for signs that former settings still apply.
 * @param isExpected whether the custodian should hold the version
 * @throws SwarmkeepError `custody-overtaken` if it holds a version with other settings that takes precedence;
 *   `custody-undone` if it has already erased the new version
 */
function expectInForce(
  name: string,
  endpoint: string,
  answer: PromiseSettledResult<void> | undefined,
  isExpected: boolean,
): void {
  const cause: unknown = answer?.status === "rejected" ? answer.reason : undefined;
  if (!(cause instanceof SwarmkeepError)) return;
  const shared = { details: { name, custodian: endpoint }, cause };
  if (cause.code === "custody-overtaken") {
    throw new SwarmkeepError(
      `custodian ${endpoint} holds a version of ${name} with other settings that takes precedence`,
      {
        kind: "refused",
        code: "custody-overtaken",
        advice:
          "Run `swarmkeep keys rotate NAME` again. If the client may be stolen, have the approvers replace it with `--customer PIN`; otherwise remove that custodian.",
        ...shared,
      },
    );
  }
  if (cause.code !== "custody-version" || !isExpected) return;
  throw new SwarmkeepError(`custodian ${endpoint} has already erased the new version of ${name}`, {
    kind: "refused",
    code: "custody-undone",
    advice:
      "Check the settings with `swarmkeep keys show NAME`, and repeat the command. If the client may be stolen, have the approvers replace it with `--customer PIN`.",
    ...shared,
  });
}

/**
 * Reads a key, and drops its pending version if custodians superseded and erased it while it was waiting to be listed.
 */
async function withoutSuperseded({ folder, custodians }: Access, name: string): Promise<StoredKey> {
  const stored = await folder.read(name);
  const { record, pending } = stored;
  if (record === undefined || pending?.receipts === undefined) return stored;
  const next = await custodians.successor(record);
  if (next === undefined || !supersedes(next.record.plan, pending.record.plan)) return stored;
  const remaining = { ...stored, pending: undefined };
  await folder.write(name, remaining);
  return remaining;
}

/** Tries to list a record on the ledger, and returns whether it is listed afterwards. */
async function list(access: Access, complete: CompleteRecord, earlier: EarlierVersions): Promise<boolean> {
  const after = (version: number): Promise<CompleteRecord[]> => versionsAt(access, complete.record, version);
  return (await access.directory?.list(complete, { ...earlier, after })) ?? false;
}
