/**
 * Opens the committee for the operators' decisions, which include those against a thief of the root key. It therefore
 * uses nothing that the root has signed: the ledger's group key verifies the committee list, and the registry's pins
 * identify the members. Their certificates are not checked, since the root decides whether members can get any.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { blstBls } from "../../base/runtime/blst.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import type { CertificateTrust } from "../core/certificate.js";
import {
  COMMITTEE_LIST_LIMITS,
  type CommitteeList,
  type CommitteeMember,
  listedEndpoint,
  verifyCommitteeList,
} from "../core/committee-list.js";
import { CA_PATH } from "../core/paths.js";
import { keysInOffice } from "./ledger-trust.js";
import {
  type Contact,
  type Signers,
  clientsOf,
  contactsOf,
  expectAnyAnswer,
  fetchFrom,
  isBehind,
  retryWhileBehind,
} from "./swarm-signature.js";

/**
 * Runs `work` with the committee in office.
 * @throws SwarmkeepError `no-committee`
 */
export async function withSigners<T>(ledger: MeshLedger, work: (signers: Signers) => Promise<T>): Promise<T> {
  const signers = await openSigners(ledger);
  try {
    return await work(signers);
  } finally {
    signers.close();
  }
}

function openSigners(ledger: MeshLedger): Promise<Signers> {
  return retryWhileBehind(async () => {
    const [contacts, office] = await Promise.all([contactsOf(ledger), keysInOffice(ledger)]);
    if (office === undefined) throw noList([]);
    const trust = { ...office, meshId: ledger.mesh.meshId, externalAad: ledger.separator("anchor") };
    const members = (await newestList(contacts, trust)).members.map((member) => asRegistered(member, contacts));
    return { trust, ...clientsOf(members), reopen: () => openSigners(ledger) };
  });
}

/** Asks all members, so that one member cannot hide the current share keys behind an earlier list. */
async function newestList(contacts: readonly Contact[], trust: CertificateTrust): Promise<CommitteeList> {
  const answers = await Promise.allSettled(
    contacts.map(async (contact) => {
      const list = await fetchFrom(contact, CA_PATH.committeeList, COMMITTEE_LIST_LIMITS.maximumLength);
      return verifyCommitteeList(list, trust, blstBls);
    }),
  );
  const lists = answers.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  const [newest] = lists.toSorted((a, b) => b.tick - a.tick);
  if (newest !== undefined) return newest;
  const errors = answers.flatMap((one) => (one.status === "rejected" ? [one.reason as unknown] : []));
  expectAnyAnswer(contacts, errors);
  throw noList(errors);
}

/** Returns a member with the endpoint and pin on the ledger, which may be newer than the list. */
function asRegistered(member: CommitteeMember, contacts: readonly Contact[]): CommitteeMember {
  const contact = contacts.find(({ account }) => equalBytes(fromHex0x(account), member.account));
  return contact ? { ...member, endpoint: listedEndpoint(contact.endpoint), tlsPin: contact.tlsPin } : member;
}

function noList(errors: readonly unknown[]): SwarmkeepError {
  const problems = new Set(errors.map((error) => (error instanceof Error ? error.message : String(error))));
  const why = problems.size === 0 ? "no committee has signed one yet" : [...problems].join("; ");
  return new SwarmkeepError(`no validator has a valid committee list: ${why}`, {
    kind: "network",
    code: "no-committee",
    advice: "Start the validators, and wait until `swarmkeep mesh status` shows a committee in office.",
    cause: errors.find(isBehind),
  });
}
