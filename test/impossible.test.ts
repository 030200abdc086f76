/**
 * Attacks and faults that must be impossible, and the tests that try them. Fails if such a test was renamed or removed,
 * or if its file skips any test, so that none of them is omitted unnoticed.
 */
import { readFileSync } from "node:fs";

import { expect } from "chai";

/** Titles of tests by file, relative to this folder. */
type Tries = Readonly<Record<string, readonly string[]>>;

const LINES: Readonly<Record<string, Tries>> = {
  "fewer than t members issue, revoke or sign anything": {
    "e2e/faults.test.ts": ["t-1 parts do not form a signature, t parts do"],
    "base/crypto/threshold-bls.test.ts": ["forms no valid signature from fewer than t partial signatures"],
    "base/crypto/frost.test.ts": ["fewer than t members get no signature, also if they claim a smaller t"],
    "contracts/RevocationList.test.ts": ["refuses a revocation without the committee's signature over all its fields"],
    "contracts/KeyCeremony.test.ts": [
      "requires the swarm's signature by the new shares: one by fewer than t, or for another mesh, is refused",
    ],
  },
  "a signature is replayed on another mesh, chain, contract, kind or sequence": {
    "contracts/SwarmStatements.test.ts": [
      "${test.name}: on another mesh",
      "${test.name}: on another chain, at the same addresses",
      "${test.name}: on another contract",
      "${test.name}: as another kind",
    ],
    "contracts/RevocationList.test.ts": ["replaces the revocation head only with a newer one"],
    "ca/core/verify.test.ts": ["refuses a presentation whose parts are malformed or of another type"],
  },
  "a rogue key, a copied proof of possession or a point outside its group passes as a validator key": {
    "contracts/ValidatorRegistry.test.ts": [
      "refuses a BLS proof of possession copied from another account",
      "refuses a rogue BLS key that cancels another validator's key",
      "refuses a BLS point at infinity, off the curve, outside its subgroup or not canonical",
      "refuses a copied TLS proof of possession without blocking its owner's registration",
    ],
  },
  "a tenant's gateways become candidates beyond its grant, or while they are revoked": {
    "contracts/ValidatorRegistry.test.ts": [
      "admits each registered gateway once, up to the grant's number of candidates",
      "excludes a held or revoked gateway from draws",
      "refuses an ordinary admission with an operator id that is reserved for devices",
    ],
    "ca/node/candidacy.test.ts": [
      "unless the device is revoked, the connection another one, the expiry too late, or the member may not sign",
    ],
    "ca/core/candidacy.test.ts": ["refuses a candidacy request without a valid gateway certificate of this mesh"],
  },
  "a dealer that copies another's ephemeral key goes unnamed or stops the ceremony": {
    "contracts/KeyCeremony.test.ts": [
      "refuses a copied one-time key, so that the dealer has no dealing and is slashed for that",
    ],
    "e2e/cheats.test.ts": [
      "a copied one-time key, a copied dealing and a wrong number of commitments are refused by the contract",
    ],
  },
  "a dealer that deals badly for one key or to one receiver, or a receiver that complains falsely, goes unnamed": {
    "contracts/KeyCeremony.test.ts": [
      "slashes it for an invalid ${kind} share, and continues without it",
      "slashes it for a complaint about a valid ${kind} share, and keeps the dealing",
    ],
    "e2e/cheats.test.ts": ["each dishonest member is slashed for its offence, and no other one"],
  },
  "a cheat stops the ceremony": {
    "e2e/cheats.test.ts": [
      "the honest members complete the first attempt without dealings of the others, and certify devices",
    ],
    "ledger/hostile-members.test.ts": [
      "a dealing in a call without padding after the last argument is read as by the contract",
      "an endpoint that is not valid UTF-8 is read as empty",
    ],
  },
  "f corrupt validators enrol somebody else's device": {
    "e2e/faults.test.ts": [
      "f members that have a device's channel keys cannot enrol it: it has to sign with its own key",
    ],
  },
  "f corrupt validators exceed a quota": {
    "e2e/faults.test.ts": [
      "a fleet's quota is exact: f colluding members that sign everything cannot issue one more certificate",
      "two concurrent certificates with one serial never both get t members",
    ],
  },
  "corrupt validators answer for a device that did not ask": {
    "ca/core/issuance.test.ts": [
      "refuses a request for another connection, which was replayed or relayed",
      "refuses a request that the listed device did not sign",
    ],
  },
  "a revoked device renews, or is accepted under a fresh head": {
    "e2e/revocation.test.ts": [
      "a registrar revokes: no renewal from the block on, and no verifier accepts with the next head",
    ],
    "ca/core/issuance-rules.test.ts": ["refuses enrolment and renewal for a revoked device"],
    "e2e/outages.test.ts": [
      "a validator whose only node hides a revocation stops signing, with a message, until it has read it",
    ],
  },
  "a stale head passes as fresh": {
    "e2e/revocation.test.ts": [
      "a proof from before the revocation is refused by verifiers that have seen a newer head",
    ],
    "ca/core/verify.test.ts": ["refuses a presentation without a current proof that the device is not revoked"],
    "device/lifecycle.test.ts": ["refuses a revocation head older than one seen before, also after a restart"],
  },
  "a copied certificate authenticates": {
    "e2e/enrolment.test.ts": ["a copied certificate is useless without its key"],
    "ca/core/verify.test.ts": ["refuses a presentation made with a copied certificate"],
  },
  "an account registers devices or claims a scope outside its grant": {
    "contracts/FleetRegistry.test.ts": [
      "lets only the grant's registrar register a fleet",
      "refuses a fleet whose scopes are invalid or outside its grant",
      "allows exactly as many devices as the grant permits",
    ],
  },
  "an account has devices revoked, or keys kept, that are not its own": {
    "committee/node/signing/signing-requests.test.ts": [
      "signs a registrar's revocation only for its own devices, in this mesh, with a short expiry",
      "stores channel keys encrypted, and only from the registrar of their devices",
    ],
  },
  "a certificate counts outside its scope": {
    "ca/core/verify.test.ts": ["refuses a presentation outside the certificate's scope"],
    "e2e/enrolment.test.ts": [
      "is refused if the certificate is not valid, and for a scope that the fleet does not have",
    ],
  },
  "a validator signs bytes that it did not build": {
    "ca/core/issuance.test.ts": ["derives every byte to be signed from the request and the mesh"],
    "committee/core/votes.test.ts": ["refuses votes on a statement that it has not built"],
    "committee/node/signing/signing-requests.test.ts": [
      "signs a grant only exactly as its operator approved it, and for this mesh",
    ],
  },
  "a nonce is used twice": {
    "base/crypto/frost.test.ts": ["nonces sign once, even if the message was refused"],
    "committee/core/sessions.test.ts": ["returns the nonces of a signing session only once"],
  },
  "fewer shares of a custody key than its threshold sign, or those of two versions combine": {
    "custody/core/run.test.ts": [
      "sign with any shares that reach the threshold, and not with fewer",
      "do not combine with shares of the previous version",
    ],
    "custody/core/threshold-x25519.test.ts": ["computes the X25519 shared secret with t shares, but not with fewer"],
    "custody/core/threshold-oprf.test.ts": [
      "reproduces the OPRF test vectors of RFC 9497 with t shares, but not with fewer",
    ],
  },
  "a thief of the customer's client, or of another user's, moves a custody key to its own machines": {
    "custody/client/replacement.test.ts": [
      "is replaced only after the delay of that change, which custodians cannot hide",
      "accepts a new one in no other way",
    ],
    "custody/core/policy.test.ts": ["allows resharing only of the same key, with approval for anything but a refresh"],
  },
  "a thief of one approver of a custody key prevents its own replacement": {
    "custody/client/recovery.test.ts": [
      "replace a stolen client, which can neither prevent that nor keep a version of its own",
      "replace a stolen file, which cannot use or delete the key, and cancels all but its own removal",
    ],
  },
  "a thief of the client destroys a custody key, or a custodian keeps a former policy in force": {
    "custody/client/rival-versions.test.ts": [
      "do not let a thief of the client destroy the key by leaving each custodian with another one",
      "do not let a custodian keep a former policy in force by a refresh that it has withheld",
    ],
  },
  "a coordinator of custodians learns a secret, forges a result, or replays an order": {
    "custody/client/delegated-operations.test.ts": [
      "does not learn the secret that decrypts",
      "is followed by the next one if it is away or forges a result, and leaves out custodians that lie",
      "gets nothing from the others but what was ordered, as often as the client permits",
    ],
  },
  "custodians that lie evict honest ones, or a stranger has a key dealt anew": {
    "custody/client/repair.test.ts": [
      "accept no replacement without a reason of their own, and no refresh before its time",
    ],
  },
  "a message between coordinator and custodians that is lost, repeated, reordered, altered or replayed changes a result":
    {
      "custody/core/messages.test.ts": ["${fault}, for ${what}", "${path}, the ${direction} ${fault}"],
    },
  "a point of small order or of the twist reveals something of a share": {
    "custody/core/threshold-x25519.test.ts": [
      "refuses points of small order, of the twist and outside the subgroup before it uses a share",
    ],
    "custody/core/threshold-oprf.test.ts": ["refuses an invalid OPRF input point before it uses a share"],
    "custody/client/decryption.test.ts": [
      "refuse other clients, points outside the subgroup, exceeded quotas and expired keys",
    ],
  },
  "a custodian answers a client that the policy does not name, or a repeated request, or signs beyond the quota": {
    "custody/client/custody-keys.test.ts": [
      "are refused to other clients",
      "use a session once, only for the client that started it",
      "stop at the daily quota, also after a restart, and continue on the next day",
    ],
    "custody/client/decryption.test.ts": [
      "perform each admitted operation once, and only for its client",
      "sign nothing with it",
    ],
  },
  "f members make a record of a machine that did not ask, or a false verdict": {
    "device/attestation/attestation.test.ts": [
      "succeeds with f members that sign something else or nothing, and not with more",
      "with a policy that the device did not sign",
      "with evidence that the device did not sign",
    ],
  },
  "evidence of a machine counts for another subject, key, mesh or time": {
    "attestation/core/attestation.test.ts": [
      "binds the attestation nonce to device, key, mesh, policy and revocation head",
    ],
    "attestation/evidence/policy.test.ts": ["refuses to appraise evidence with another request's nonce"],
    "device/attestation/attestation.test.ts": ["is refused with evidence for another nonce, before anything is sent"],
  },
  "expired collateral or a debug build passes a policy that does not allow it": {
    "attestation/evidence/kinds.test.ts": [
      "refuses evidence whose certificates are not valid at the time of the verdict",
    ],
    "attestation/evidence/policy.test.ts": [
      "fails a machine with another image, older firmware, debugging or another kind of evidence",
    ],
  },
  "two heads of the attestation log are valid at one number": {
    "contracts/AttestationLog.test.ts": ["accepts only one of two signed batches with the same number"],
  },
  "a silent machine stays trusted past its deadline": {
    "contracts/AttestationHolds.test.ts": [
      "lets anyone put a device on hold from the second of its attestation deadline",
    ],
    "attestation/node/holds.test.ts": ["begin when a device is silent past its deadline, without another batch"],
  },
  "a share or key is written unencrypted or logged": {
    "custody/client/custody-keys.test.ts": ["have no unencrypted share on a disk"],
    "commands/custody/import.test.ts": ["writes the key to no file, and prints it nowhere"],
    "base/runtime/sealed-file.test.ts": ["leaves no readable secret once the sealing key is wiped"],
    "ca/client/provisioning/keystore.test.ts": ["contains no unencrypted key"],
    "base/runtime/log.test.ts": ["redacts log fields that are named like secrets, at any depth"],
    "ledger/endpoint.test.ts": ["sends user and password in a header, and contains them in no error"],
  },
  "a verifier crash, hang or acceptance on malformed CBOR, DER, points, proofs or JSON": {
    "fuzz.test.ts": [
      "include all exported decoders of src",
      "return for ${RUNS} random and ${RUNS} mutated inputs a value with one encoding, or a typed error",
    ],
  },
  "two processes sign in one validator's place, or one from an old folder does": {
    "e2e/copies.test.ts": [
      "a copy beside the original exits before it signs or registers anything, and reports the address of the original",
      "a copy that cannot reach the original replaces it, and the original stops signing, also after a restart",
      "an old folder that is restored is detected, and signs nothing; the newest one continues",
    ],
    "committee/node/signing/instance-lease.test.ts": [
      "detect an old folder, however often it is started, which signs again in another committee term",
      "of two processes from one folder permit at most one to sign, and the other a period after that one stopped",
      "are not settled by too few responses, and ignore one that this validator did not sign",
    ],
  },
  "a restart or `kill -9` of any process loses a share, a vote or a device's key": {
    "e2e/crashes.test.ts": [
      "every failpoint of the sources is used by a test that kills the process there",
      "seven validators, killed at 20 points while they found their mesh, generate one key and keep their shares",
    ],
    "e2e/outages.test.ts": [
      "power failure: all validators are killed at once, and return with their shares and records",
    ],
    "committee/node/signing/signature-records.test.ts": [
      "refuses a conflicting vote for the same kind and number, also after a restart",
      "refuses a vote that it could not store, also when it is repeated",
    ],
    "ca/client/provisioning/keystore.test.ts": ["returns identity and further keys after a restart"],
  },
  "a nonce of the P-256 issuer signs twice, or an owner's split view or substitution reveals the key": {
    "base/crypto/ecdsa/impossible.test.ts": [
      "signs once, also if the first use failed",
      "does not sign after a restart, or after 30 s",
      "does not with masks, and does without",
      "fails the check of an honest signer with another R",
      "opens for the thief of a TLS key only a seed that reads nothing of a recorded handover",
    ],
  },
  "members sign under an uncertified P-256 key, or deal, change, lose or keep it against the rules": {
    "ca/node/issuer/key/impossible.test.ts": [
      "refuses an owner whose chain certifies a key that its own does not",
      "refuses a new key for a number that has one, and a record that is unsigned or of another number",
      "gives up a handover that hangs when the next committee takes office, which gets the key",
      "keeps the shares of the committee that returns, although the failed one has signed a record and is gone",
      "deals only for a member in office, and only to the committee in office",
      "erases shares and term keys seven days after the term, also without new blocks or after a stop",
    ],
  },
  "a signature of the P-256 issuer alone counts under the first root, or at a validator": {
    "ca/core/issuer/twin.test.ts": [
      "gives a twin the original's serial, DNS names, key and lifetime, but no path to the first root",
    ],
    "ca/node/callers.test.ts": ["refuses a P-256 client certificate that is not the twin of a valid original"],
    "acme/node/server-revocation.test.ts": [
      "refuses an ACME revocation of a P-256 certificate that is not the twin of a valid original",
    ],
  },
};

/** Ways in which mocha omits a test or all others. */
const LEFT_OUT = /\b(?:describe|context|it|specify)\.(?:skip|only)\b|\bx(?:describe|context|it|specify)\b|\.skip\(/;

describe("attacks and faults that must be impossible", () => {
  for (const [line, tries] of Object.entries(LINES)) {
    it(`keeps the tests against this threat: ${line}`, () => {
      for (const [file, titles] of Object.entries(tries)) {
        const source = readFileSync(new URL(file, import.meta.url), "utf8");
        for (const title of titles) {
          const isThere = ['"', "`", "'"].some((quote) => source.includes(` it(${quote}${title}${quote}`));
          expect(isThere, `${file} has no test named "${title}"`).to.equal(true);
        }
        expect(source, `${file} leaves tests out`).not.to.match(LEFT_OUT);
      }
    });
  }
});
