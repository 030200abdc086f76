/**
 * Creates and verifies the objects that devices exchange, without network, chain library or Node modules: the package
 * export `swarmkeep/verify`.
 *
 * In the examples, `trust` is a result of `verifyBundle`, `checks` is `{ bls: nobleBls, device: nobleSignatures }`, `device`
 * has a device's `key` and its `sign`, `signByGroup` and `signByBls` are the swarm's signatures, and `now` is in seconds.
 */
export * from "./refusal.js";
export * from "./cbor.js";
export * as read from "./reader.js";
export * from "./signatures.js";
export { nobleBls } from "../crypto/bls.js";
export * from "./cose.js";
export * from "./cose-key.js";
export * from "./certificate.js";
export * from "./drl-tree.js";
export * from "./drl.js";
export * from "./head-memory.js";
export * from "./presentation.js";
export * from "./verify.js";
export * from "./committee-list.js";
export * from "./manifest.js";
export * from "./manifest-nodes.js";
export * from "./pkcs10.js";
export * from "./csr-names.js";
export * from "./request-identity.js";
export * from "./csr-attributes.js";
export * from "./csr-proofs.js";
export * from "./cms.js";
export * from "./request.js";
export * from "./request-check.js";
export * from "./candidacy.js";
export * from "./revocation-request.js";
export * from "./x509.js";
export * from "./pem.js";
export * from "./x509-root.js";
export * from "./x509-root-use.js";
export * from "./x509-names.js";
export * from "./x509-authority.js";
export * from "./x509-leaf.js";
export * from "./x509-crl.js";
export * from "./bundle.js";
export * from "./shard-map.js";
export * from "./attestation-record.js";
export * from "./attestation-request.js";
export { type DisclosedClaims, verifyClaimDisclosure } from "./claim-disclosure.js";
export { type AnonymousClaim, type AnonymousSession, verifyAnonymousPresentation } from "./anonymous-presentation.js";
