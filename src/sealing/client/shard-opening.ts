/**
 * Decrypts devices' sealed data with a registrar's master secret, and exports keys with which others can do so
 * (docs/options/registrar-shards.md). Works offline, except to replace a key in a restored folder.
 */
import { type Clock, seconds, systemClock } from "../../base/runtime/clock.js";
import { restoredAt } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { wipe } from "../../base/runtime/kdf.js";
import { deviceRoot } from "../../shards/keys/derivation.js";
import { type VersionKeys, sealDeviceKeys, wipeDeviceKeys } from "../keys/device-keys.js";
import { type FleetKey, encodeFleetKey, newChain, openingKey, wipeFleetKey } from "../../shards/keys/fleet-key.js";
import { type OpenOptions, listed, openWithKeys } from "../keys/fleet-opening.js";
import { joinKeys } from "../../shards/keys/envelope.js";
import type { Pieces } from "../../shards/keys/pieces.js";
import { type OpenedData, type SealedData, openSealed } from "../keys/sealed-data.js";
import { openSharedRegistrar } from "../../fleet/registrar-folder.js";
import { withFleetLock } from "../../shards/client/registrar/fleet-lock.js";
import { allowNewKey } from "../../shards/client/registrar/requested-keys.js";
import { noteReplacement } from "../../shards/client/registrar/restored-key.js";
import { openMaster } from "../../shards/client/registrar/shard-master.js";
import {
  type Retention,
  type RetentionAccess,
  fleetsIn,
  noVersion,
  readRetention,
  saveRetention,
  withRows,
} from "../../shards/client/registrar/shard-retention.js";
import { withRealEnds } from "../../shards/client/registrar/unchosen-ends.js";

/** The content of a file with keys, and the versions in it. */
export interface Delegation {
  readonly content: Uint8Array;
  /** `until` is in seconds since 1970, or 0 for a version that is retained only while it is in force. */
  readonly versions: readonly { readonly version: number; readonly until: number }[];
}

export interface SealingMaster {
  /** Opens data of any device of the registrar. @throws ShardError `not-sealed`, `not-retained`, `other-origin` */
  open(sealed: Pieces, options?: OpenOptions): Promise<OpenedData>;
  /**
   * Returns a key for `decodeFleetKey`, which opens the fleet's retained and later versions.
   * @param options `replace`: keys that were delegated before do not open versions generated from now on
   * @throws SwarmkeepError `no-shard-version`, `version-unfinished`, `folder-locked`; errors from the ledger, which
   *   `replace` reads if the folder is a restored backup
   */
  delegate(fleetId: number, options?: { readonly replace?: boolean }): Promise<Delegation>;
  /**
   * Returns the retained keys of one device, encrypted for it, for `DeviceSealing.restoreKeys`.
   * @param options `anotherKey`: a first-boot device that has lost its folder may request its root for another key, once
   * @throws SwarmkeepError `no-shard-version`, `unknown-device`
   */
  keysOfDevice(fleetId: number, device: number, options?: { readonly anotherKey?: boolean }): Promise<Delegation>;
  /** Erases the master in memory, or ends the session with its token. */
  close(): Promise<void>;
}

export interface SealingMasterOptions {
  /** Called if the master or the account is in a token; by default the PIN is taken from the environment. */
  readonly pin?: () => Promise<string>;
  readonly clock?: Clock;
}

/**
 * Opens the master in a registrar's folder, also while `shards run` runs there.
 * @throws SwarmkeepError `no-registrar`, `wrong-passphrase`, `no-shard-master`, and errors from the token
 * @example
 * ```ts
 * const master = await openSealingMaster(registrar, passphrase);
 * const { pieces } = await master.open([sealedByDevice]);
 * Buffer.concat(await Array.fromAsync(pieces)).toString(); // => "23.5 degrees"
 * await master.close();
 * ```
 */
export async function openSealingMaster(
  path: string,
  passphrase: string,
  { pin, clock = systemClock }: SealingMasterOptions = {},
): Promise<SealingMaster> {
  const registrar = await openSharedRegistrar(path, passphrase, pin);
  const source = await openMaster(registrar, pin).catch(async (error: unknown) => {
    await registrar.close();
    throw error;
  });
  const folder = registrar.folder.file("shards");
  const access: RetentionAccess = { sealer: registrar.sealer, folder, source, meshId: registrar.mesh.meshId };

  /**
   * Returns the ledger's newest version if the folder may lack it, and otherwise 0. The secrets of versions since a
   * backup follow only from the chain that a replacement overwrites.
   */
  const newestIfRestored = async (fleetId: number): Promise<number> => {
    if ((await restoredAt(registrar.folder.path)) === undefined) return 0;
    const { withLedger } = await import("../../committee/client/ledger.js");
    const { newestVersion } = await import("../../shards/client/registrar/newest-version.js");
    return withLedger(registrar.mesh, (ledger) => newestVersion(ledger, fleetId));
  };

  const withRetention = async <T>(
    fleetId: number,
    use: (retention: Retention) => Promise<T>,
    newest?: number,
  ): Promise<T> => {
    await source.refresh();
    const retention = await readRetention(access, fleetId, seconds(clock), newest);
    try {
      if (retention.runs.length === 0) throw noVersion(fleetId);
      return await use(retention);
    } finally {
      wipeFleetKey(retention.key);
    }
  };

  const openData = async (data: SealedData, options: OpenOptions): Promise<OpenedData> => {
    const { label } = data;
    await source.refresh();
    const fleets = await fleetsIn(folder);
    const keys: FleetKey[] = [];
    try {
      for (const fleetId of fleets.filter((one) => one === (label?.fleetId ?? one))) {
        const { key, runs } = await readRetention(access, fleetId, seconds(clock));
        const isNamed = ({ version }: { readonly version: number }): boolean => version === (label?.version ?? version);
        const named = { ...key, versions: key.versions.filter(isNamed) };
        const device = label?.device ?? options.device;
        keys.push(label?.envelope === undefined ? await withRows(access, named, runs, device) : named);
        for (const { secret } of key.versions.filter((one) => !isNamed(one))) wipe(secret);
      }
      return openWithKeys(keys, data, options);
    } finally {
      for (const key of keys) wipeFleetKey(key);
    }
  };

  return {
    open: (sealed, options = {}) => openSealed(sealed, (data) => openData(data, options)),
    delegate: (fleetId, { replace = false } = {}) =>
      withFleetLock(folder, fleetId, async () => {
        const newest = replace ? await newestIfRestored(fleetId) : undefined;
        const write = async (retention: Retention): Promise<Delegation> => {
          if (newest !== undefined) expectFinished(retention, newest);
          const key = replace ? { ...retention.key, chain: newChain() } : retention.key;
          await saveRetention(access, { ...retention, key });
          if (replace) await noteReplacement(folder, fleetId);
          const shown = await withRealEnds(folder, { ...retention, key }, seconds(clock));
          return { content: encodeFleetKey(await withRows(access, shown, [])), versions: datesOf(shown.versions) };
        };
        return withRetention(fleetId, write, newest);
      }),
    keysOfDevice: (fleetId, device, { anotherKey = false } = {}) =>
      withRetention(fleetId, async ({ key, runs }) => {
        const isMember = runs.some((run) =>
          run.devices.some(([first, count]) => device >= first && device < first + count),
        );
        if (!isMember) throw unknownDevice(fleetId, device);
        if (anotherKey) await withFleetLock(folder, fleetId, () => allowNewKey(access, fleetId, device));
        const shown = await withRealEnds(folder, { key, runs }, seconds(clock));
        const versions = versionKeys(await withRows(access, shown, runs, device), device);
        const root = await deviceRoot(source, access.meshId, device);
        try {
          return { content: await sealDeviceKeys(root, versions), versions: datesOf(versions) };
        } finally {
          wipe(root);
          wipeDeviceKeys(versions);
        }
      }),
    async close() {
      await source.close();
      await registrar.close();
    },
  };
}

/**
 * Refuses to replace the hash chain from which versions get their secrets while a version is only partly generated.
 * That version's secret comes from the old chain, so earlier delegated keys would open it. It cannot get a new secret,
 * because it may already be on the ledger.
 */
function expectFinished({ key: { fleetId, next }, runs }: Retention, newest: number): void {
  const version = next - 1;
  if (version <= newest || runs.some((run) => run.version >= version)) return;
  throw new SwarmkeepError(`version ${version} of fleet ${fleetId} is unfinished, and earlier keys would open it`, {
    kind: "usage",
    code: "version-unfinished",
    advice: `Finish it with \`swarmkeep shards generate --fleet ${fleetId}\`, and then replace the key.`,
    details: { fleetId, version },
  });
}

function versionKeys(key: FleetKey, device: number): VersionKeys[] {
  return key.versions.map((retained) => {
    const [row] = listed([{ ...key, versions: [retained] }], device);
    const message = row === undefined ? null : joinKeys(row.keys);
    row?.keys.wipe();
    return {
      version: retained.version,
      until: retained.until,
      message,
      opening: openingKey(key.key, retained, device),
    };
  });
}

function datesOf(versions: Delegation["versions"]): Delegation["versions"] {
  return versions.map(({ version, until }) => ({ version, until }));
}

function unknownDevice(fleetId: number, device: number): SwarmkeepError {
  return new SwarmkeepError(`device ${device} has no shards in fleet ${fleetId}`, {
    kind: "usage",
    code: "unknown-device",
    advice: "Give the index and the fleet that `swarmkeep fleet show DEVICE` prints for the registrar.",
    details: { fleetId, device },
  });
}
