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
 * const server = createServer(tls.serverOptions(), handler); // node:tls or node:https
 * void tls.keepFresh(signal, server);
 * ```
 *
 * `createAgent` takes a keystore (a TPM, a PKCS#11 token) and a transport of the caller's own.
 *
 * In the examples, `agent`, `keystore` and `store` belong to an open device, and `provisioning` and `secret` to a delivery.
 */
export * from "./agent.js";
export type { AnonymousCredentials, CredentialEvent, ObtainOptions } from "./anonymous.js";
export * from "./backoff.js";
export * from "./head-file.js";
export * from "./identity.js";
export * from "./keystore.js";
export type { Nearby, NeighbourOptions } from "./nearby/nearby.js";
export type { DeviceSealing, SealOptions, SealedVersion } from "./sealing.js";
export { type Transport } from "./transport.js";
export * from "./tls.js";
export * from "./tls-folder.js";
export * from "./open.js";
export * from "./provisioning.js";
export * from "./store.js";
export { type SigningChecks } from "./swarm-signing.js";
export { isSameKey } from "../certificate/same-key.js";
export { RemoteError } from "../net/error-body.js";
