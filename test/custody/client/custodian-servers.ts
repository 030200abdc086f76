/** Custodians on loopback, each with a separate data folder, key and server. */
import { join } from "node:path";

import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import { type KeyFolder, initialiseKeys, openKeys } from "../../../src/custody/client/key-folder.js";
import { ReputationStore } from "../../../src/custody/client/reputation-store.js";
import type { KeyAccess, NewKey } from "../../../src/custody/client/custody-keys.js";
import { type RunningServer, startServer } from "../../../src/base/net/server.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { type FakeClock, systemClock } from "../../../src/base/runtime/clock.js";
import { type DataFolder, openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { Caretaker } from "../../../src/custody/node/caretaker.js";
import { Custodian, messageSigner } from "../../../src/custody/node/custodian.js";
import { ShareOperations } from "../../../src/custody/node/share-operations.js";
import { custodyRoutes } from "../../../src/custody/node/custody-routes.js";
import { Mandates } from "../../../src/custody/node/mandates.js";
import type { Exclusion } from "../../../src/custody/core/exclusion.js";
import type { HeldKey } from "../../../src/custody/core/run.js";
import { RepairFiles } from "../../../src/custody/node/repair-files.js";
import { ShareVault } from "../../../src/custody/node/share-vault.js";
import type { CallerOptions } from "../../../src/committee/node/network/caller.js";
import { flip } from "../../base/crypto/ceremony-fixture.js";
import { lastingPort } from "../../ports.js";
import { changeClientSettings } from "../../../src/custody/client/client-settings.js";
import { KEEPER } from "./keeper.js";

export const PASSPHRASE = "correct horse";

/** The code of the error with which `work` fails. */
export async function codeOf(work: Promise<unknown>): Promise<unknown> {
  return work.then(
    () => "it worked",
    (error: { code: unknown }) => error.code,
  );
}

/** Pins in hexadecimal that the ledger shows as revoked, for all custodians. */
export const revokedPins = new Set<string>();

/** A gateway that the ledger shows as revoked. */
export const REVOKED_DEVICE = 666;

/** Further devices that the ledger excludes, for all custodians. */
export const excludedDevices = new Map<number, Exclusion>();

export class CustodianServer {
  readonly identity: TlsIdentity;
  readonly #path: string;
  readonly #customers: readonly string[];
  readonly #clock: Pick<FakeClock, "now">;
  #port = 0;
  #running: { readonly server: RunningServer; readonly folder: DataFolder; readonly vault: ShareVault } | undefined;
  custodian: Custodian | undefined;
  /** Looks after its keys when a test calls it. */
  caretaker: Caretaker | undefined;
  mandates: Mandates | undefined;
  /** Verifies certificates of devices from its next start on. */
  calling: CallerOptions | undefined;
  /** Called when it has the proof of a lie; a process looks after its keys then. */
  onAccused: (() => void) | undefined;

  private constructor(
    identity: TlsIdentity,
    path: string,
    customers: readonly string[],
    clock: Pick<FakeClock, "now">,
  ) {
    this.identity = identity;
    this.#path = path;
    this.#customers = customers;
    this.#clock = clock;
  }

  static async start(
    path: string,
    customers: readonly string[],
    clock: Pick<FakeClock, "now"> = systemClock,
    key?: Uint8Array,
    port = 0,
  ): Promise<CustodianServer> {
    const identity = await tlsIdentity(key === undefined ? await generateTlsKey() : Uint8Array.from(key));
    const one = new CustodianServer(identity, path, customers, clock);
    one.#port = port;
    await one.start();
    return one;
  }

  get endpoint(): string {
    return `127.0.0.1:${this.#port}`;
  }

  get vault(): ShareVault | undefined {
    return this.#running?.vault;
  }

  get folder(): string {
    return this.#path;
  }

  /** The file whose content it shows in its beacons. */
  get voucherFile(): string {
    return `${this.#path}.voucher`;
  }

  /** Starts again on the same port, with the stored data. */
  async start(): Promise<void> {
    const folder = await openDataFolder(this.#path, "holder");
    const vault = await ShareVault.open(folder, await openSealer(folder.file("kdf.json"), PASSPHRASE, LIGHT_KDF));
    const mandates = new Mandates({
      files: await RepairFiles.open(folder),
      signatures: nativeSignatures,
      nowSeconds: () => Math.floor(this.#clock.now() / 1_000),
      exclusionOf: ({ pin, device }) =>
        revokedPins.has(Buffer.from(pin).toString("hex")) || device === REVOKED_DEVICE
          ? "revoked"
          : excludedDevices.get(device ?? -1),
    });
    this.mandates = mandates;
    const trust = new ReputationStore(folder.file("trust.cbor"), this.identity.pin);
    this.custodian = await Custodian.open({
      about: { observations: () => trust.observations(), attestation: this.voucherFile },
      trust,
      vault,
      mandates,
      onAccused: () => this.onAccused?.(),
      identity: this.identity,
      customers: this.#customers,
      endpoint: () => this.endpoint,
      signatures: nativeSignatures,
      nowMilliseconds: () => this.#clock.now(),
    });
    const { custodian, identity } = this;
    const clock = { ...systemClock, now: () => this.#clock.now() };
    this.caretaker = new Caretaker({ custodian, vault, mandates, identity, clock, log: silentLogger, trust });
    const routes = custodyRoutes(this.custodian, this.calling);
    this.#port ||= await lastingPort();
    const server = await startServer({
      port: this.#port,
      identity: this.identity,
      routes,
      log: silentLogger,
      // All custodians of a test share one thread, and all its clients one address.
      limits: { eventLoopDelayMilliseconds: 60_000, requestsPerAddress: 1_000_000 },
    });
    this.#running = { server, folder, vault };
  }

  /** Starts again on another port, by default a free one. */
  async move(port = 0): Promise<void> {
    await this.stop();
    this.#port = port;
    await this.start();
  }

  /** Gives it shares as if it had received them in a run. */
  async keep(held: HeldKey): Promise<void> {
    const { vault } = this.#running as { vault: ShareVault };
    await vault.keep(Buffer.from(held.record.plan.keyId).toString("hex"), { versions: [held], deletion: 0 });
  }

  /** Has it take part with wrong shares from now on, and sign the result, until it starts again. */
  lie(): void {
    const { vault } = this.#running as { vault: ShareVault };
    const lying = new ShareOperations({
      nowMilliseconds: () => this.#clock.now(),
      signer: messageSigner(this.identity),
      vault: {
        key: async (id) => {
          const kept = await vault.key(id);
          for (const { shares } of kept?.versions ?? []) {
            for (const share of [...shares.values()].flatMap((one) => Object.values(one))) flip(share, 31);
          }
          return kept;
        },
        inTurn: vault.inTurn.bind(vault),
        used: vault.used.bind(vault),
        countUse: vault.countUse.bind(vault),
        audit: vault.audit,
        approvals: vault.approvals,
      },
    });
    const operations = this.custodian?.operations as ShareOperations;
    for (const name of [
      "commit",
      "sign",
      "begin",
      "multiply",
      "beginEvaluation",
      "evaluate",
      "beginBls",
      "signBls",
      "ecdsa",
    ] as const) {
      Object.assign(operations, { [name]: lying[name].bind(lying) });
    }
  }

  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    this.custodian?.orders.close();
    this.custodian?.moves.close();
    await running?.server.close(0);
    running?.vault.wipe();
    await running?.folder.close();
  }
}

/** Creates a client of custodians in a new folder. */
export async function keysClient(path: string): ReturnType<typeof openKeysClient> {
  const data = await openDataFolder(path, "keys");
  await initialiseKeys(data, PASSPHRASE, LIGHT_KDF);
  await changeClientSettings(path, { recoveryRecipient: KEEPER });
  await data.close();
  return openKeysClient(path, PASSPHRASE);
}

/** Opens the client of an existing folder. */
export async function openKeysClient(
  path: string,
  passphrase: string,
): Promise<KeyAccess & { readonly pin: string; close(): void }> {
  const folder: KeyFolder = await openKeys(path, passphrase);
  const custodians = new CustodianClient(
    folder.identity,
    new ReputationStore(folder.trust, folder.identity.pin),
    undefined,
    folder.settings,
    folder.addresses,
  );
  const pin = Buffer.from(folder.identity.pin).toString("hex");
  return { folder, custodians, pin, close: () => custodians.close() };
}

export async function startCustodians(
  parent: string,
  count: number,
  customers: readonly string[],
  clock?: Pick<FakeClock, "now">,
): Promise<CustodianServer[]> {
  return Promise.all(
    Array.from({ length: count }, (_, i) => CustodianServer.start(join(parent, `custodian-${i}`), customers, clock)),
  );
}

export function newKey(
  servers: readonly CustodianServer[],
  threshold: number,
  user: Uint8Array,
  policy: Partial<NewKey["policy"]> = {},
): NewKey {
  return {
    kind: "ed25519",
    threshold,
    custodians: servers.map(({ identity, endpoint }) => ({ pin: identity.pin, endpoint, shares: 1 })),
    policy: { users: [user], operations: [1], dailyLimit: 0, expires: 0, deletionDelay: 3_600, ...policy },
  };
}

/** Returns `ask` with answers in the order of its calls, so that the first custodians are always among the chosen ones. */
export function inOrder<Values extends unknown[], Answer>(
  ask: (...values: Values) => Promise<Answer>,
): (...values: Values) => Promise<Answer> {
  let previous: Promise<unknown> = Promise.resolve();
  return (...values) => {
    const answer = previous.then(() => ask(...values));
    previous = answer.catch(() => undefined);
    return answer;
  };
}
