/** A validator with all its parts and ports in this process. It follows no chain: tests apply the events. */
import { ZeroAddress } from "ethers";

import { Projection } from "../../src/ledger/projection.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { FakeClock } from "../../src/base/runtime/clock.js";
import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { silentLogger as log } from "../../src/base/runtime/log.js";
import { createMetrics } from "../../src/base/runtime/metrics.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { validatorAt } from "../../src/ca/node/callers.js";
import type { CalledRoute, Caller } from "../../src/committee/node/network/caller.js";
import { SigningStatus } from "../../src/committee/node/signing-status.js";
import { assemble } from "../../src/daemon/assembly.js";
import { Listening } from "../../src/daemon/listening.js";
import { type ValidatorSettings, initialiseValidator, openKeys } from "../../src/daemon/settings.js";
import { UNHURRIED } from "../base/net/unhurried.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { TEST_MESH } from "../base/runtime/test-mesh-file.js";
import { NOW, meshId } from "../ca/core/fixtures.js";
import { context as ofEst } from "../est/node/est-world.js";
import { meshContext } from "../../src/committee/node/mesh-context.js";

const PASSPHRASE = "the passphrase of a test";
const ANY_PORT = "127.0.0.1:0";
const COMPANION = `${ZeroAddress.slice(0, -1)}9`;

export const LIMITS = {
  ...UNHURRIED,
  requestsPerAddress: 100_000,
  requestsPerMember: 200_000,
  connectionsPerAddress: 256,
};

export type AssembledValidator = Awaited<ReturnType<typeof assembledValidator>>;

export async function assembledValidator(changes: Partial<ValidatorSettings> = {}) {
  const folder = await openDataFolder(await scratchFolder(), "validator");
  const steps: (() => unknown)[] = [() => folder.close()];
  const basic = { listen: "127.0.0.1:1", endpoint: "127.0.0.1:1", scope: "geo:eu", customers: ["ab".repeat(32)] };
  await initialiseValidator(folder, PASSPHRASE, { settings: basic, cost: LIGHT_KDF });
  const ports = { listen: ANY_PORT, estListen: ANY_PORT, p256Listen: ANY_PORT, crlListen: ANY_PORT, sidePort: 0 };
  const settings = { ...basic, ...ports, ...changes };
  const keys = await openKeys(folder, PASSPHRASE);
  const [projection, metrics, stop] = [new Projection(), createMetrics(false), new AbortController()];
  const status = new SigningStatus(projection);
  const clock = new FakeClock(1000 * NOW);
  const mesh = { ...TEST_MESH, meshId, attestationLog: COMPANION, anonymousCredentials: COMPANION };
  const context = meshContext(meshId, mesh.chainId, ofEst.addresses, ofEst.places, COMPANION);
  const identity = keys.tls;
  const parts = await assemble({
    host: {
      witnessed: (time) => time,
      folder,
      identity,
      listen: ANY_PORT,
      mesh,
      projection,
      clock,
      log,
      atEnd: (step) => steps.push(step),
    },
    keys,
    settings,
    signingStatus: status,
    bls: blstBls,
    metrics,
    signal: stop.signal,
    onShown: () => undefined,
    reachLedger: async () => ({
      context,
      source: { endpoint: {} } as never,
      sender: { address: keys.wallet.address } as never,
    }),
  });
  const routes = parts.modules.flatMap((module) => module.routes);
  /** The last caller of each route whose own code was reached. */
  const reached = new Map<string, Caller>();
  const watched = ({ admit, ...route }: CalledRoute): CalledRoute => {
    const note = (caller: Caller): unknown => reached.set(`${route.method} ${route.path}`, caller);
    return {
      ...route,
      ...(admit && { admit: (...given) => (note(given[1]), admit(...given)) }),
      handle: (...given) => (note(given[1]), route.handle(...given)),
    };
  };
  const listening = new Listening(parts.ca.est);
  steps.push(() => listening.close());
  await listening.open({
    ...parts.stores,
    files: parts.ca.files,
    settings,
    identity,
    routes: routes.map(watched),
    guard: parts.guard,
    acme: parts.ca.acme,
    root: parts.root,
    issuer: parts.issuer,
    memberOf: (peer) => validatorAt(parts.calling, peer),
    credentials: parts.own.credentials,
    health: () => ({ ok: true }),
    expectOffice: () => status.inOffice(),
    attestations: async () => new Uint8Array(),
    metrics,
    log,
    limits: LIMITS,
  });
  async function close(): Promise<void> {
    stop.abort(new Error("the test ends"));
    for (const step of steps.toReversed()) await step();
  }
  return { parts, status, projection, context, identity, clock, listening, routes, reached, close };
}
