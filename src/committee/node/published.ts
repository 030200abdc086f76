/**
 * The daemon-side committee API for other modules. They may import no other file in this folder (enforced by
 * test/architecture.test.ts), so anything not exported here is private.
 */
export { Stagger } from "./chain/stagger.js";
export { canonicalSignature } from "./network/stored-signature.js";
export type { MeshContext } from "./mesh-context.js";
export type { DaemonHost, DaemonModule, MemberHost, ValidatorHost, ValidatorModule } from "./module.js";
export {
  type CalledRoute,
  type Caller,
  type CallerOptions,
  type CertifiedDevice,
  type ObservedLedger,
  expectCertifiedDevice,
  expectClientKey,
  expectMember,
  expectRecentRevocations,
  expectValidator,
} from "./network/caller.js";
export { type MemberChannel, type Peers, registeredPeers } from "./network/peers.js";
export { guardedRoutes } from "./network/access.js";
export { listedOn } from "./network/route-table.js";
export { standingOf } from "./network/standing.js";
export { pollMembers } from "./network/polling.js";
export { type SignerCheck, expectOfRegistrar, recover, signerCheck } from "./network/registrar-message.js";
export { type Committee, officeName, seatOf } from "./office/committee.js";
export {
  type CommitteeTrust,
  committeeTrust,
  formerKeys,
  keysOfGeneration,
  successionsOf,
} from "./office/generations.js";
export { notInOffice } from "./office/not-in-office.js";
export type { InOfficeParts, TermHooks } from "./office/office.js";
export { rotationPhase } from "./office/rotation.js";
export type { CommitteeTerm } from "./office/term.js";
export type { FinalisedBlock, SigningStatus } from "./signing-status.js";
export {
  type FrostTopicRequest,
  type FrostSigning,
  type FrostTopic,
  type FrostTopicAnswer,
  type FrostTopics,
  collectSignature,
  judgeOwnRequest,
  signByCommittee,
  topicOf,
} from "./signing/frost-signing.js";
export type { Signer } from "./signing/signer.js";
export type { Voting } from "./signing/voting.js";
