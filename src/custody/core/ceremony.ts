/**
 * The coordinator's side of a run, which generates or reshares a key: it relays and checks the custodians' messages,
 * and derives the key's record itself. It sees no share, and can only stop the run: custodians act only on what
 * custodians have signed.
 */
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { CUSTOMER, type Dealt, checkDealings, culpritOf, decodeVerdict, outcomeOf } from "./dealings.js";
import { STEP, STEPS, type Step, decodeMessage, firstTranscript, nextTranscript, openMessages } from "./message.js";
import type { KeyPlan } from "./plan.js";
import { type KeyRecord, recordDigest } from "./record.js";
import { checkReceivingKeys, expectAgreement } from "./run.js";

export interface Coordination {
  readonly signatures: DeviceSignatures;
  /**
   * Requests a step from the custodian at this position in the plan, and returns its message.
   * @param imported the customer's dealing, in the step `judge` of an imported key
   */
  ask(custodian: number, step: Step, messages: readonly Uint8Array[], imported?: Uint8Array): Promise<Uint8Array>;
}

/**
 * For an import: splits the customer's key, and encrypts the shares to the custodians' receiving keys (`dealImported`).
 */
export type DealImported = (receivingKeys: readonly Uint8Array[]) => Uint8Array;

/** A key on which all custodians agree, but which they have not stored yet. */
export interface AgreedKey {
  readonly record: KeyRecord;
  /**
   * The custodians' signed messages from the step `judge`, in which each confirmed the record. `storeKey` sends them
   * back, and can be repeated with them.
   */
  readonly verdicts: readonly Uint8Array[];
}

/**
 * Runs the rounds in which a plan's custodians generate, reshare or import a key, up to but excluding storage.
 * @throws SwarmkeepError `custody-silent` naming the custodians that did not answer; `custody-bad-share` and errors
 *   from `openMessages`, `checkReceivingKeys` and `checkDealings`, naming the custodian at fault
 */
export async function dealKey(
  { plan, previous }: Pick<Dealt, "plan" | "previous">,
  coordination: Coordination,
  deal?: DealImported,
): Promise<AgreedKey> {
  const { signatures } = coordination;
  let transcript = firstTranscript(plan);
  let messages: readonly Uint8Array[] = [];
  const round = async (step: Step, imported?: Uint8Array): Promise<Uint8Array[]> => {
    messages = await askAll(plan, step, messages, coordination, imported);
    const bodies = openMessages(plan, step, transcript, messages, signatures);
    transcript = nextTranscript(transcript, bodies);
    return bodies;
  };

  const receivingKeys = await round(STEP.join);
  checkReceivingKeys(plan, receivingKeys);
  const imported = deal?.(receivingKeys);
  const dealt: Dealt = { plan, previous, ...(imported && { imported }) };
  const hashes = await round(STEP.commit);
  const dealings = checkDealings(dealt, await round(STEP.deal), hashes);
  const record = outcomeOf(dealt, dealings);
  const verdicts = await round(STEP.judge, imported);
  for (const [custodian, encoded] of verdicts.entries()) {
    const verdict = decodeVerdict(encoded);
    if (verdict.kind === "good") continue;
    const culprit = culpritOf(dealt, custodian, verdict, dealings, receivingKeys[custodian] as Uint8Array);
    throw badShare(plan, culprit, custodian);
  }
  expectAgreement(plan, verdicts, recordDigest(record));
  return { record, verdicts: messages };
}

/**
 * Requests all custodians to store their shares, and returns their receipts. Can be repeated.
 * @throws SwarmkeepError `custody-silent`, `custody-message`
 */
export async function storeKey({ record, verdicts }: AgreedKey, coordination: Coordination): Promise<Uint8Array[]> {
  const receipts = await askAll(record.plan, STEP.store, verdicts, coordination);
  checkReceipts(record, receipts, coordination.signatures);
  return receipts;
}

/**
 * Checks that every custodian of a record has signed that its shares are stored: only then older shares may be erased.
 * @throws SwarmkeepError `custody-message`, `custody-transcript`, `custody-receipt`
 */
export function checkReceipts(record: KeyRecord, receipts: readonly Uint8Array[], signatures: DeviceSignatures): void {
  const [first] = receipts;
  if (first === undefined) throw missingReceipt(record.plan.custodians[0]?.endpoint ?? "");
  const bodies = openMessages(record.plan, STEP.store, decodeMessage(first).transcript, receipts, signatures);
  const digest = recordDigest(record);
  const missing = bodies.findIndex((body) => !equalBytes(body, digest));
  if (missing !== -1) throw missingReceipt(record.plan.custodians[missing]?.endpoint ?? "");
}

function missingReceipt(custodian: string): SwarmkeepError {
  return new SwarmkeepError(`custodian ${custodian} has not confirmed that it stored this version of the key`, {
    kind: "refused",
    code: "custody-receipt",
    advice: "Run the command again until all custodians have stored their shares; the previous shares remain valid.",
    details: { custodian },
  });
}

function badShare({ custodians }: KeyPlan, culprit: number, complainer: number): SwarmkeepError {
  if (culprit === CUSTOMER) {
    return new SwarmkeepError("this client dealt a bad share of the imported key", {
      kind: "internal",
      code: "custody-bad-share",
      advice: "Run the command again; if it fails in the same way, test this machine's memory.",
    });
  }
  const custodian = custodians[culprit]?.endpoint;
  const what = culprit === complainer ? "complained about a good share" : "dealt a bad share";
  return new SwarmkeepError(`custodian ${custodian} ${what}`, {
    kind: "refused",
    code: "custody-bad-share",
    advice: "Start again without this custodian: its signed messages prove that it is dishonest.",
    details: { custodian },
  });
}

async function askAll(
  plan: KeyPlan,
  step: Step,
  messages: readonly Uint8Array[],
  { ask }: Coordination,
  imported?: Uint8Array,
): Promise<Uint8Array[]> {
  const answers = await Promise.allSettled(
    plan.custodians.map((_, custodian) => ask(custodian, step, messages, imported)),
  );
  const silent = answers.flatMap((answer, i) =>
    answer.status === "rejected" ? [{ endpoint: plan.custodians[i]?.endpoint, reason: answer.reason as Error }] : [],
  );
  const [first] = silent;
  if (first === undefined) return answers.map((answer) => (answer as PromiseFulfilledResult<Uint8Array>).value);
  const remedy = remedyOf(first.reason);
  const names = silent.map(({ endpoint }) => endpoint);
  throw new SwarmkeepError(
    `${names.length} of ${plan.custodians.length} custodians did not complete the step ${STEPS[step]}: ${names.join(", ")} (${first.reason.message})`,
    {
      kind: "network",
      code: "custody-silent",
      advice: remedy ?? "Start again when they can be reached, or without them.",
      details: { custodians: names, step: STEPS[step] },
      cause: first.reason,
    },
  );
}

/** Returns the remedy for a custodian's refusal; undefined for other failures, after which a repetition may succeed. */
export function remedyOf(reason: unknown): string | undefined {
  return reason instanceof SwarmkeepError && reason.kind === "refused" ? reason.advice : undefined;
}
