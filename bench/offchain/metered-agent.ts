/**
 * An agent in a network namespace of its own, whose kernel counts its IP packets. Unix sockets lead from there to the
 * validators. The process performs each step that its parent names, and answers with the bytes so far.
 */
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";

import type { IssuerName } from "../../src/ca/core/issuer-name.js";
import { openDevice } from "../../src/device/open.js";
import { CHECK_SECONDS } from "../../src/device/schedule.js";
import { keepTlsFolder, newestMaterial } from "../../src/device/tls/tls-folder.js";
import { type Relay, sentBytes } from "./counted-network.js";

export interface MeteredSettings {
  readonly path: string;
  readonly passphrase: string;
  readonly issuer: IssuerName;
  readonly relays: readonly Relay[];
}
export type MeteredStep = keyof typeof steps;

const { path, passphrase, issuer, relays } = JSON.parse(process.env["METERED_AGENT"] ?? "") as MeteredSettings;
for (const relay of relays) {
  const server = createServer({ noDelay: true }, (near) => pipeline(near, connect(relay.path), near, () => undefined));
  server.listen(relay.port, "127.0.0.1");
}
const device = await openDevice(path, passphrase);
const folder = join(path, "tls");
const options = { ...device, issuer, folder, intervalSeconds: CHECK_SECONDS.list, onWarning: console.error };
const check = (isRenewed: boolean) => newestMaterial({ ...options, crl: false }, undefined, console.error, isRenewed);

const steps = {
  count: () => undefined,
  check: () => check(false),
  renew: () => device.agent.renew().then(() => check(true)),
  refresh: () => device.agent.refreshBundle(),
  follow: () => void keepTlsFolder({ ...options, waits: true }, new AbortController().signal),
};

process.on(
  "message",
  (step: MeteredStep) => void Promise.resolve(steps[step]()).then(() => process.send?.(sentBytes())),
);
process.on("disconnect", () => process.exit());
process.send?.(0);
