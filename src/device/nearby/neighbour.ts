/** A device as a neighbour of others: announced on its local networks while it holds a valid certificate. */
import { setMaxListeners } from "node:events";

import { type Certificate, decodeCertificate } from "../../ca/core/certificate.js";
import { decodeDrlProof, drlPosition, isListed } from "../../ca/core/drl.js";
import { formatEndpoint } from "../../base/net/endpoint.js";
import { type Offer, keepAnnounced } from "../../base/net/mdns/announcing.js";
import { type Link, checkInterfaces } from "../../base/net/mdns/links.js";
import { pause, seconds } from "../../base/runtime/clock.js";
import { CA_PATH } from "../../ca/core/paths.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import type { RevocationReaders } from "../revocation/revocation-data.js";
import { Handover } from "./handover.js";
import type { NeighbourOptions } from "./nearby.js";
import { startNeighbourServer } from "./neighbour-server.js";
import { Relay } from "./relay.js";

/**
 * Interval for refreshing the bundle, the head and this device's proof, so that they are cached if the uplink fails.
 */
const UPDATE_MILLISECONDS = 60_000;

/**
 * Serves until `signal` is aborted.
 * @param own gets the endpoints of its servers
 * @throws SwarmkeepError `bad-interface`
 */
export async function serveNeighbours(
  context: IssuanceContext & { readonly readers: RevocationReaders; readonly own: Set<string> | undefined },
  { interfaces, port = 0, onEvent = () => undefined }: NeighbourOptions,
  signal: AbortSignal,
): Promise<void> {
  checkInterfaces(interfaces);
  const { store, mesh, clock, readers, own } = context;
  const { meshId, index } = store.provisioning;
  // Remove the listener limit: every tunnel and every request to validators listens to this signal.
  setMaxListeners(0, signal);
  const handover = new Handover(context, readers, signal);
  const relay = new Relay(() => mesh.committee.members, signal);
  let isRevoked = false;

  async function validCertificate(): Promise<Certificate | undefined> {
    const stored = await store.certificate();
    const certificate = stored && decodeCertificate(stored);
    return certificate !== undefined && seconds(clock) < certificate.expires ? certificate : undefined;
  }

  async function update(): Promise<void> {
    const certificate = await validCertificate();
    if (certificate === undefined) return;
    await mesh.refresh([], signal);
    const { word } = decodeDrlProof(await handover.proof(index, certificate.algorithm));
    isRevoked = isListed(word, drlPosition(index).bit);
    await handover.answer(CA_PATH.drlHead);
  }

  async function keepUpdated(): Promise<void> {
    while (!signal.aborted) {
      // Ignore a failed update: without an uplink, the device keeps serving its stored data.
      await update().catch(() => undefined);
      await pause(UPDATE_MILLISECONDS, signal);
    }
  }

  async function offer(link: Link): Promise<Offer> {
    const server = await startNeighbourServer({ link, port, handover, relay });
    own?.add(formatEndpoint(server));
    const close = (): Promise<void> => {
      own?.delete(formatEndpoint(server));
      return server.close();
    };
    return { service: { meshId, role: "neighbour", port: server.port }, close };
  }

  const stored = await store.proof();
  if (stored !== undefined) handover.remember(stored, index, decodeDrlProof(stored).algorithm);
  const isReady = async (): Promise<boolean> => !isRevoked && (await validCertificate()) !== undefined;
  await Promise.all([keepUpdated(), keepAnnounced({ interfaces, offer, isReady, onEvent }, signal)]);
  await handover.idle();
}
