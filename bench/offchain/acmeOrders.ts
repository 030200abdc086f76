/**
 * 500 ACME clients that order at the same moment, spread over four validators, with all processes on this machine. An
 * order is lost if it ends without a valid certificate; no client orders twice.
 */
import { meshLabel, scopeDomain } from "../../src/base/encoding/x509/x509-names.js";
import { pem } from "../../src/base/encoding/pem.js";
import { DEVICE_SCOPE } from "../../src/demo/fleet-story.js";
import { type LocalMesh, patiently } from "../../src/local/local-mesh.js";
import { makeAcmeCredential } from "../../src/fleet/acme-credential.js";
import { type NameServer, startNameServer } from "../../test/e2e/name-server.js";
import { eventually } from "../../test/e2e/waiting.js";
import type { OffchainFigure } from "../figure.js";
import { AcmeSession } from "./acme-session.js";
import { withMesh } from "./local-mesh.js";
import { timeOf } from "./processor-time.js";
import { provisionFleet } from "./provisioned-devices.js";

const ORDERS = 500;
const VALIDATORS = 4;

async function orderAll(local: LocalMesh, names: NameServer): Promise<Record<string, number>> {
  const { mesh, ledger, running } = local;
  const { batch, registrar } = await provisionFleet(local, ORDERS);
  const ca = pem("CERTIFICATE", mesh.rootCertificate);
  const domain = scopeDomain(meshLabel(mesh.meshId), DEVICE_SCOPE);
  const sessions: AcmeSession[] = [];
  try {
    for (let i = 0; i < ORDERS; i++) {
      const base = `https://${String(running.validators[i % VALIDATORS]?.ready["est"])}/acme`;
      const session = new AcmeSession(base, ca, `127.50.${i >> 7}.${1 + (i & 127)}`);
      sessions.push(session);
      const terms = { index: batch.facts.base + i, lifetimeSeconds: 3_600 };
      const credential = await patiently(() => makeAcmeCredential(ledger, registrar.wallet, batch, terms));
      // Validators may still be reading the registration, or getting their certificates.
      await eventually("the account exists", async () => (await session.register(credential), true));
      // Each order begins with a handshake.
      session.close();
    }
    const reasons = new Map<string, number>();
    const order = (session: AcmeSession, i: number): Promise<unknown> =>
      session
        .order(`server-${i}.${domain}`, (record, value) => names.texts.set(record, value))
        .catch((error: unknown) => reasons.set(String(error), (reasons.get(String(error)) ?? 0) + 1));
    const begun = performance.now();
    const measured = timeOf(running.validators.map(({ pid }) => pid));
    const milliseconds = await measured(() => Promise.all(sessions.map(order)));
    const repeated = sessions.reduce((sum, session) => sum + session.repeated, 0);
    console.error({ seconds: (performance.now() - begun) / 1000, repeated, reasons });
    return {
      acmeOrdersLostOf500: [...reasons.values()].reduce((sum, count) => sum + count, 0),
      acmeOrderMilliseconds: milliseconds / ORDERS,
    };
  } finally {
    for (const session of sessions) session.close();
  }
}

async function measure(): Promise<Record<string, number>> {
  const names = await startNameServer();
  try {
    return await withMesh({}, (local) => orderAll(local, names), VALIDATORS, {
      acme: { acmeResolvers: [names.endpoint] },
    });
  } finally {
    names.close();
  }
}

const common = { best: undefined, source: undefined, measure };

export const acmeOrders: readonly OffchainFigure[] = [
  {
    ...common,
    operation: "acmeOrdersLostOf500",
    unit: "of 500 orders at a time, by dns-01 at four validators",
    goal: 0,
  },
  {
    ...common,
    operation: "acmeOrderMilliseconds",
    unit: "ms of processor time for one of them, of the client and all validators",
    goal: undefined,
  },
];
