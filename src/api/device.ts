/**
 * The device's side of Swarmkeep: the package export `swarmkeep/device`. Runs on Node 20; needs no chain library.
 *
 * ```ts
 * const { agent } = await openDevice("/var/lib/swarmkeep", passphrase);
 * await agent.enrol({ validators: ["validator.example:7443"] });
 * const presentation = await agent.prove(challenge, { audience: "gate 7" });
 * await agent.keepCertified(signal);
 *
 * const tls = await DeviceTls.open({ agent, keystore });
 * const server = tls.protect(createServer(handler)); // node:tls or node:https
 * void tls.keepFresh(signal, server);
 * ```
 *
 * `createAgent` takes a keystore (a TPM, a PKCS#11 token) and a transport of the caller's own.
 *
 * In the examples, `agent`, `keystore` and `store` belong to an open device, and `provisioning` and `secret` to a delivery.
 */
export * from "../device/agent.js";
export type {
  AnonymousCredentials,
  CredentialEvent,
  ObtainOptions,
} from "../attestation/client/anonymous/anonymous.js";
export * from "../ca/client/device/backoff.js";
export * from "../ca/client/device/head-file.js";
export * from "../ca/client/device/identity.js";
export * from "../ca/client/device/keystore.js";
export type { Nearby, NeighbourOptions } from "../ca/nearby/nearby.js";
export type { DeviceSealing, SealOptions, SealedVersion } from "../sealing/client/sealing.js";
export { type Transport } from "../ca/client/device/transport.js";
export * from "../device/tls.js";
export * from "../device/tls-folder.js";
export * from "../device/open.js";
export * from "../ca/client/device/provisioning.js";
export * from "../ca/client/device/store.js";
export { type SigningChecks } from "../ca/client/device/swarm-signing.js";
export { isSameKey } from "../base/encoding/same-key.js";
export { RemoteError } from "../base/net/error-body.js";
export { SwarmkeepError } from "../base/statements/errors.js";
export { type RevocationReasonName, revocationReason } from "../base/statements/revocation-reason.js";
export * from "./named/device.js";
