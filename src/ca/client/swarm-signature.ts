/**
 * Collects a committee signature from outside the committee: requests parts from the validators and combines them. The
 * members and the keys for verification come from the trust bundle, signed by the root and the committee; the first
 * contact uses endpoints from the ledger. The operators' decisions use signers.ts instead, which needs no bundle.
 */
import { ZeroAddress } from "ethers";

import { equalBytes } from "../../base/crypto/bytes.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { MAXIMUM_BUNDLE_LENGTH, type MeshTrust } from "../core/bundle.js";
import { type CommitteeMember, listedEndpoint } from "../core/committee-list.js";
import { CryptoError } from "../../base/crypto/errors.js";
import { type SharedBlsKey, assembleSignature, verifyPartial } from "../../base/crypto/threshold-bls.js";
import { type Client, createClient } from "../../base/net/client.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { MemberServers } from "./member-servers.js";
import { RemoteError } from "../../base/net/error-body.js";
import type { PartialAnswer } from "../../committee/core/api.js";
import { WHOLE_BUNDLE } from "../core/paths.js";
import type { GenerationTrust } from "../../committee/core/succession.js";
import { GatherError, gather } from "../../committee/core/gather.js";
import { blstBls } from "../../base/runtime/blst.js";
import { pause } from "../../base/runtime/clock.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";
import { type Quorum, quorumOf } from "../../base/statements/quorum.js";
import { visibleText } from "../../base/statements/text.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { keysInOffice, trustUnderLedger } from "./ledger-trust.js";
import { QUORUM_ADVICE, isQuorumLost } from "../../committee/core/lost-quorum.js";

/**
 * Retries after a rotation. A new committee signs its committee list together with its first revocation head. Until
 * then the bundle lists the previous members' share keys, under which the new partial signatures do not verify.
 */
const HANDOVER = { attempts: 20, pauseMilliseconds: 1_000 } as const;
/** Cause of `no-committee` in the seconds after a founding. */
const FIRST_LIST_DUE = new Error("the members have yet to read their certificate, or to sign their first list");
const HANDOVER_CODES: ReadonlySet<string> = new Set(["bad-part", "not-in-office", "place-in-doubt"]);
/** A wrong TLS key, for example, is another fault than an outage. */
const OF_ABSENCE: ReadonlySet<string> = new Set([
  "connection-refused",
  "connection-lost",
  "host-unknown",
  "host-unreachable",
  "timeout",
]);

/** Access to the committee in office for clients outside it. */
export interface Signers<Trust extends GenerationTrust = GenerationTrust> {
  readonly trust: Trust;
  readonly quorum: Quorum;
  readonly members: readonly CommitteeMember[];
  client(member: CommitteeMember): Client;
  /** Opens the committee that is in office now. The caller closes it. */
  reopen?(): Promise<Signers<Trust>>;
  close(): void;
}

/** The committee in office, with a verified trust bundle. */
export type Validators = Signers<MeshTrust>;

type AskForPart = (client: Client, signal: AbortSignal) => Promise<PartialAnswer>;

/** A member of the committee with its endpoint from the ledger. */
export interface Contact {
  readonly account: string;
  readonly endpoint: string;
  /** 32 bytes. */
  readonly tlsPin: Uint8Array;
}

/** An empty seat of the committee has no account. */
const isTaken = (account: string): boolean => account !== ZeroAddress;

/** Returns the committee on the ledger; empty before the first. */
export async function contactsOf({ contracts }: MeshLedger): Promise<Contact[]> {
  const accounts = (await contracts.groupKeys.generation()) === 0n ? [] : await contracts.groupKeys.committee();
  return Promise.all(
    accounts.filter(isTaken).map(async (account) => {
      const { tlsPin, endpoint } = await contracts.registry.validator(account);
      return { account, endpoint, tlsPin: fromHex0x(tlsPin) };
    }),
  );
}

/** Returns the entry of a signed list that has the account and the TLS key of a member on the ledger. */
export function listedMember(members: readonly CommitteeMember[], contact: Contact): CommitteeMember | undefined {
  const account = fromHex0x(contact.account);
  return members.find((one) => equalBytes(one.account, account) && equalBytes(one.tlsPin, contact.tlsPin));
}

/**
 * Fetches the first valid trust bundle that lists the committee on the ledger, or else one of the latest epoch that lists
 * most of it. One member must not hide the others behind an earlier list, nor their share keys, which change with each
 * epoch even if the members stay.
 * @throws SwarmkeepError `no-committee`
 */
export function openValidators(ledger: MeshLedger): Promise<Validators> {
  return retryWhileBehind(() => openOnce(ledger));
}

/** Repeats `open` while the cause of its error is that validators have yet to serve the list of the keys in office. */
export function retryWhileBehind<T>(open: () => Promise<T>): Promise<T> {
  const delayAfter = (error: unknown): number | undefined =>
    error instanceof SwarmkeepError && (isBehind(error.cause) || error.cause === FIRST_LIST_DUE)
      ? HANDOVER.pauseMilliseconds
      : undefined;
  return retry(open, { attempts: HANDOVER.attempts, delayAfter });
}

/** Whether a bundle has the keys before those in office, as all have until a new generation signs its first list. */
export function isBehind(problem: unknown): boolean {
  return problem instanceof SwarmkeepError && problem.code === "generation-old";
}

/** Whether the ledger has the root's certificate for the keys in office. */
async function isCertified({ contracts }: MeshLedger): Promise<boolean> {
  return BigInt(await contracts.anchor.certificateHash(await contracts.groupKeys.generation())) !== 0n;
}

async function openOnce(ledger: MeshLedger): Promise<Validators> {
  const problems = new Set<string>();
  const errors: unknown[] = [];
  const [contacts, office, epochInOffice] = await Promise.all([
    contactsOf(ledger),
    keysInOffice(ledger),
    ledger.contracts.groupKeys.epoch(),
  ]);
  let best: { readonly validators: Validators; readonly epoch: number; readonly listed: number } | undefined;
  for (const contact of contacts) {
    if (office === undefined) break;
    try {
      const bundle = await fetchFrom(contact, WHOLE_BUNDLE, MAXIMUM_BUNDLE_LENGTH);
      const trust = trustUnderLedger(bundle, ledger.mesh, office, { bls: blstBls, device: nativeSignatures });
      if (trust.committee === undefined) {
        problems.add("the committee has not signed its list yet");
        continue;
      }
      const { epoch, members } = trust.committee;
      const listed = contacts.filter(
        (one) => listedMember(members, one)?.endpoint === listedEndpoint(one.endpoint),
      ).length;
      if (best === undefined || (epoch - best.epoch || listed - best.listed) > 0)
        best = { validators: validatorsOf(trust, members), epoch, listed };
      if (epoch >= epochInOffice && listed === contacts.length) break;
    } catch (error) {
      errors.push(error);
      problems.add(error instanceof Error ? error.message : String(error));
    }
  }
  if (best !== undefined) return { ...best.validators, reopen: () => openValidators(ledger) };
  expectAnyAnswer(contacts, errors);
  // A silent member would make each further attempt wait for its timeout.
  const areStarting =
    problems.size > 0 && errors.every((one) => one instanceof RemoteError && one.code === "no-bundle");
  const why = problems.size === 0 ? "the ledger has no committee in office" : [...problems].join("; ");
  throw new SwarmkeepError(`no validator has a trust bundle with a committee: ${why}`, {
    kind: "network",
    code: "no-committee",
    advice: "Start the validators, wait for their key ceremony, and run `swarmkeep mesh certify`.",
    cause: errors.findLast(isBehind) ?? (areStarting && (await isCertified(ledger)) ? FIRST_LIST_DUE : undefined),
  });
}

function isNoAnswer(error: unknown): error is SwarmkeepError {
  return error instanceof SwarmkeepError && !(error instanceof RemoteError) && error.kind === "network";
}

/**
 * Distinguishes an outage from a committee that has no list yet.
 * @throws SwarmkeepError `no-committee`, the code that scripts know for both
 */
export function expectAnyAnswer(contacts: readonly Contact[], errors: readonly unknown[]): void {
  const silent = errors.filter(isNoAnswer).filter(({ code }) => OF_ABSENCE.has(code));
  if (contacts.length === 0 || silent.length < contacts.length) return;
  const why = [...new Set(silent.map(({ message }) => message))].join("; ");
  throw new SwarmkeepError(`the mesh has lost its quorum, or this machine is cut off: no member answers: ${why}`, {
    kind: "network",
    code: "no-committee",
    advice: QUORUM_ADVICE,
    details: { cause: "quorum" },
  });
}

/** Returns the body of a GET from the server that has the registered TLS key. */
export async function fetchFrom(
  { endpoint, tlsPin }: Contact,
  path: string,
  maximumAnswerBytes: number,
): Promise<Uint8Array> {
  const client = createClient({ endpoint: parseEndpoint(endpoint), trust: { kind: "pin", pin: tlsPin } });
  try {
    const { body } = await client.request({ method: "GET", path, maximumAnswerBytes, timeoutMilliseconds: 5_000 });
    return body;
  } finally {
    client.close();
  }
}

function validatorsOf(trust: MeshTrust, members: readonly CommitteeMember[]): Validators {
  const servers = new MemberServers({
    trust: () => trust,
    nowSeconds: () => Math.floor(Date.now() / 1000),
    signatures: nativeSignatures,
    bareAfterEnd: false,
  });
  return { trust, ...clientsOf(members, servers) };
}

/** @param servers checks the members' certificates in addition to their pins */
export function clientsOf(
  members: readonly CommitteeMember[],
  servers?: MemberServers,
): Omit<Signers, "trust" | "reopen"> {
  const clients = new Map<number, Client>();
  return {
    quorum: quorumOf(members.length),
    members,
    client(member) {
      const known = clients.get(member.seat);
      if (known !== undefined) return known;
      const endpoint = parseEndpoint(member.endpoint);
      const client = createClient({
        endpoint,
        trust: { kind: "pin", pin: member.tlsPin, ...(servers && { judge: servers.judgeOf(member.account) }) },
        timeoutMilliseconds: 20_000,
        connectMilliseconds: 10_000,
      });
      clients.set(member.seat, client);
      return client;
    },
    close() {
      for (const client of clients.values()) client.close();
    },
  };
}

/**
 * Requests parts until there are enough. `ask` sends the request that makes a member sign exactly `digest`.
 * During a handover, the request is repeated with the newest committee list.
 * @returns the verified committee signature, 96 bytes
 * @throws SwarmkeepError `too-few-parts`, with the error of each member; `cannot-sign`
 */
export async function gatherSwarmSignature(
  validators: Signers,
  digest: Uint8Array,
  ask: AskForPart,
): Promise<Uint8Array> {
  let reopened: Signers | undefined;
  const delayAfter = async (error: unknown): Promise<number | undefined> => {
    if (validators.reopen === undefined || !isHandover(error, reopened ?? validators)) return undefined;
    await pause(HANDOVER.pauseMilliseconds);
    reopened?.close();
    reopened = await validators.reopen();
    return 0;
  };
  const once = () => gatherOnce(reopened ?? validators, digest, ask);
  return retry(once, { attempts: HANDOVER.attempts, delayAfter }).finally(() => reopened?.close());
}

/**
 * Returns whether a retry may succeed once a handover is over: a quorum must remain after subtracting the members that
 * failed with an error outside `HANDOVER_CODES`.
 */
function isHandover(failure: unknown, { members, quorum }: Signers): boolean {
  if (!(failure instanceof Error && failure.cause instanceof GatherError)) return false;
  const lasting = failure.cause.failures.filter(
    ({ error }) => !(error instanceof SwarmkeepError && HANDOVER_CODES.has(error.code)),
  );
  return members.filter(({ endpoint }) => endpoint !== "").length - lasting.length >= quorum.t;
}

async function gatherOnce(validators: Signers, digest: Uint8Array, ask: AskForPart): Promise<Uint8Array> {
  const { trust, quorum, members } = validators;
  const key: SharedBlsKey = {
    groupKey: trust.keys.bls,
    t: quorum.t,
    verificationKeys: new Map(members.map(({ seat, blsKey }) => [seat, blsKey])),
  };
  const askChecked = async (member: CommitteeMember, signal: AbortSignal): Promise<PartialAnswer> => {
    const answer = await ask(validators.client(member), signal);
    const partial = { seat: answer.seat, signature: answer.partial };
    if (answer.seat === member.seat && verifyPartial(blstBls, key, digest, partial)) return answer;
    throw new SwarmkeepError(`the partial signature of seat ${member.seat} is invalid`, {
      kind: "refused",
      code: "bad-part",
      advice: "Inform the operator of that validator, which its evidence identifies.",
      details: { seat: member.seat },
    });
  };
  try {
    const reachable = members.filter(({ endpoint }) => endpoint !== "");
    const { parts } = await gather({ members: reachable, needed: quorum.t, ask: askChecked });
    const partials = parts.map(({ part }) => ({ seat: part.seat, signature: part.partial }));
    return assembleSignature(blstBls, key, digest, partials).signature;
  } catch (error) {
    if (error instanceof GatherError) throw withoutQuorum(error, validators) ?? tooFewParts(error);
    if (error instanceof CryptoError) throw tooFewParts(error);
    throw error;
  }
}

/** Returns a clause that names the members which lack an approval, since each one's error says only "this validator". */
function missingApprovals({ failures }: GatherError<CommitteeMember>): string {
  const endpoints = failures
    .filter(({ error }) => error instanceof SwarmkeepError && error.code === "not-approved")
    .map(({ member }) => visibleText(member.endpoint));
  return endpoints.length === 0 ? "" : `; no approval at ${endpoints.sort().join(", ")}`;
}

/** Returns the error for a lost quorum, if the members' failures show one and no member has refused the request itself. */
function withoutQuorum(cause: GatherError<CommitteeMember>, { members, quorum }: Signers): SwarmkeepError | undefined {
  const answers = cause.failures.map(({ error }) => error).filter((error) => error instanceof RemoteError);
  if (answers.some(({ kind }) => kind !== "network")) return undefined;
  const away = cause.failures
    .filter(({ error }) => isNoAnswer(error))
    .map(({ member }) => visibleText(member.endpoint));
  const reported = answers.find(isQuorumLost);
  const left = members.filter(({ endpoint }) => endpoint !== "").length - away.length;
  if (reported === undefined && (away.length === 0 || left >= quorum.t)) return undefined;
  const reason = reported?.message ?? `no quorum without ${away.sort().join(", ")}: ${cause.message}`;
  // Callers wait for a handover after these codes, and scripts know them.
  if (reported === undefined && !answers.some(({ code }) => code === "place-in-doubt"))
    return new SwarmkeepError(`the committee did not sign: ${reason}`, {
      kind: "network",
      code: answers[0]?.code ?? "too-few-parts",
      advice: QUORUM_ADVICE,
      cause,
    });
  return new SwarmkeepError(`the committee cannot sign: ${reason}`, {
    kind: "network",
    code: "cannot-sign",
    advice: QUORUM_ADVICE,
    cause,
  });
}

function tooFewParts(error: GatherError<CommitteeMember> | CryptoError): SwarmkeepError {
  const remote =
    error instanceof GatherError
      ? error.failures.map(({ error: reason }) => reason).find((reason) => reason instanceof RemoteError)
      : undefined;
  const reason = error.message + (error instanceof GatherError ? missingApprovals(error) : "");
  return new SwarmkeepError(`the committee did not sign: ${reason}`, {
    kind: remote?.kind ?? "network",
    code: remote?.code ?? "too-few-parts",
    advice: remote?.advice ?? "Check that enough validators are running and reachable, and try again.",
    cause: error,
  });
}

/** Maximum number of attempts: ten minutes at a validator's slowest rate limit of one request per 5 s. */
const PATIENT_ATTEMPTS = 120;

/**
 * Repeats a request after the time that the validator asks for: long lists need more requests than its limit permits at
 * once.
 */
export function askPatiently<T>(ask: () => Promise<T>, signal: AbortSignal): Promise<T> {
  const delayAfter = (error: unknown): number | undefined =>
    error instanceof RemoteError && error.status === 429 && error.retryAfter !== undefined
      ? 1_000 * error.retryAfter
      : undefined;
  return retry(ask, { attempts: PATIENT_ATTEMPTS, delayAfter, signal });
}
