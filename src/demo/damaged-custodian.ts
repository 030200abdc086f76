/** A custodian in this process whose shares can be damaged, so that it signs wrong parts. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../base/crypto/bytes.js";
import { ReputationStore } from "../custody/client/reputation-store.js";
import type { Standing } from "../custody/core/selection.js";
import { custodyRoutes } from "../custody/node/custody-routes.js";
import { openCustodian } from "../custody/node/open-custodian.js";
import { ShareVault } from "../custody/node/share-vault.js";
import type { Custodian } from "../custody/core/plan.js";
import { startServer } from "../base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../base/net/tls-identity.js";
import { systemClock } from "../base/runtime/clock.js";
import { openDataFolder } from "../base/runtime/data-folder.js";
import { silentLogger } from "../base/runtime/log.js";
import { LIGHT_KDF, openSealer } from "../base/runtime/sealed-file.js";

export interface DamagedCustodian {
  readonly target: Custodian;
  /** Corrupts this custodian's shares of a key. */
  damage(keyId: Uint8Array): Promise<void>;
  stop(): Promise<void>;
}

/**
 * Makes a client ask one custodian first, as long as it trusts that custodian. An ordinary client asks only the fastest
 * ones, so it would never notice a damaged custodian whose first answer happened to be slow.
 */
export class PreferringReputationStore extends ReputationStore {
  readonly #preferred: Uint8Array;

  constructor(path: string, self: Uint8Array, preferred: Uint8Array) {
    super(path, self);
    this.#preferred = preferred;
  }

  override async standings(custodians: readonly Uint8Array[]): Promise<readonly Standing[]> {
    const position = custodians.findIndex((pin) => equalBytes(pin, this.#preferred));
    // Report long latencies, since the client derives its timeouts from them.
    return (await super.standings(custodians)).map(({ trust }, i) => ({
      trust,
      latency: i === position ? 1_000 : 2_000,
    }));
  }
}

/**
 * Starts a custodian in this process. It behaves correctly until `damage` is called.
 * @param customer pin of the client that may create keys there, in hexadecimal
 */
export async function startDamagedCustodian(
  path: string,
  passphrase: string,
  customer: string,
): Promise<DamagedCustodian> {
  const folder = await openDataFolder(path, "holder");
  const sealer = await openSealer(folder.file("kdf.json"), passphrase, LIGHT_KDF);
  const ends: (() => Promise<void> | void)[] = [() => folder.close(), () => sealer.wipe()];
  const identity = await tlsIdentity(await generateTlsKey());
  const custodian = await openCustodian({
    folder,
    sealer,
    identity,
    settings: { customers: [customer] },
    clock: systemClock,
    log: silentLogger,
    atEnd: (step) => void ends.push(step),
  });
  const server = await startServer({ port: 0, identity, routes: custodyRoutes(custodian), log: silentLogger });
  ends.push(() => server.close());
  return {
    target: { pin: identity.pin, endpoint: `127.0.0.1:${server.port}`, shares: 1 },
    async damage(keyId) {
      const vault = await ShareVault.open(folder, sealer);
      const kept = await vault.key(bytesToHex(keyId));
      if (kept === undefined) throw new Error("the custodian has no share of the key");
      for (const { shares } of kept.versions) {
        // Change only the last byte, so that the shares remain valid scalars.
        for (const { ed25519 } of shares.values()) ed25519.set([(ed25519.at(-1) as number) ^ 1], ed25519.length - 1);
      }
      await vault.keep(bytesToHex(keyId), kept);
    },
    async stop() {
      for (const end of ends.splice(0).reverse()) await end();
    },
  };
}
