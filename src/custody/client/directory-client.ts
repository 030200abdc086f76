/**
 * Publishes ("lists") new versions of a customer's keys in the key directory on the ledger. The customer and the
 * committee both sign each update (docs/protocol/custody.md, section 6). A key version is complete once every one of
 * its custodians has signed a receipt for its shares.
 */
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { INTERFACES } from "../../ledger/contracts.js";
import { Allowance } from "../../ledger/spending/allowance.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { retry } from "../../base/runtime/retry.js";
import { type AuditAnchor, anchorDigest, anchorId, changeOfAnchors, encodeAnchorUpdate } from "../core/audit-anchor.js";
import {
  type DirectoryChange,
  type DirectoryUpdate,
  type RecordChange,
  changeOf,
  directoryDigest,
  encodeDirectoryUpdate,
  followsListed,
  keepsListedTerms,
  recordChange,
  shortRecord,
} from "../core/directory.js";
import { KeyTree } from "../core/key-tree.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { type CompleteRecord, isWithinMandate } from "../core/succession.js";
import { LedgerError } from "../../ledger/errors.js";
import { signatureStruct } from "../../ledger/points.js";
import { type TlsIdentity, compressedKey, signWithTlsKey } from "../../base/net/tls-identity.js";
import { decodePartialAnswer } from "../../committee/core/api.js";
import { CUSTODY_PATH } from "../core/paths.js";
import { type Clock, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { domainSeparator } from "../../base/statements/eip712.js";
import { withLedger, withSender } from "../../committee/client/ledger.js";
import { askPatiently, gatherSwarmSignature, openValidators } from "../../ca/client/swarm-signature.js";
import { DirectoryReader, type DirectoryState } from "./directory-reader.js";
import type { DirectoryMesh } from "./key-folder.js";
import { withDigest } from "./listed-records.js";
import type { DirectoryCopies } from "./directory-copies.js";
import { openCommandEndpoints } from "../../ledger/endpoints/group.js";

export interface DirectoryOptions {
  readonly mesh: DirectoryMesh;
  /** The customer's TLS identity, which signs updates. */
  readonly identity: TlsIdentity;
  /** Private key of the account that pays for updates: `0x` and 64 hexadecimal digits. */
  readonly privateKey: string;
  /** Folder that caches data read from the ledger. */
  readonly folder: string;
  /**
   * How long a command waits until an update is final, in milliseconds. Default: enough for chains that finalise blocks
   * at once.
   */
  readonly patience?: number;
  /** Versions that one call of `list` may put on the ledger. Default: 64. */
  readonly maximumUpdates?: number;
  /** Custodians that keep a copy of the directory. */
  readonly copies?: DirectoryCopies;
  /** A daemon's daily fee limit in wei, and the folder that tracks its spending. */
  readonly spending?: { readonly folder: string; readonly dailyFees: bigint | undefined } | undefined;
  /** Obtains the committee's signature on an encoded update. */
  readonly signBySwarm?: (update: Uint8Array, digest: Uint8Array, path: string) => Promise<Uint8Array>;
}

/** Earlier versions of a key, which link the ledger's entry to the version being listed. */
export interface EarlierVersions {
  /** The version that the ledger's key directory is expected to list at present. */
  readonly previous?: KeyRecord | undefined;
  /** The versions after `previous`, oldest first. */
  readonly steps?: readonly CompleteRecord[] | undefined;
  /** Fetches from custodians the complete versions that follow the given version number. */
  readonly after?: (version: number) => Promise<readonly CompleteRecord[]>;
}

/** Updates are retried because another program may change the same customer's directory concurrently. */
const ATTEMPTS = 3;
/** Caps the gas that one call can spend, since custodians control how many intermediate versions need an update. */
const MAXIMUM_UPDATES = 64;
const PATIENCE = 15_000;
const LOOK = 1_000;

export class DirectoryClient {
  readonly reader: DirectoryReader;
  readonly #options: DirectoryOptions;
  readonly #signBySwarm: NonNullable<DirectoryOptions["signBySwarm"]>;
  #waitsUntil: number | undefined;
  /** The directory version that was last copied to the custodians. */
  #copied: number | undefined;

  constructor(options: DirectoryOptions) {
    const { mesh } = options;
    this.#options = options;
    this.reader = new DirectoryReader(mesh, options.folder, options.copies);
    this.#signBySwarm = options.signBySwarm ?? ((...request) => signBySwarm(mesh, ...request));
  }

  /**
   * Lists a record that all its custodians have stored, unless it is already listed. Its custodians must hold a
   * threshold of the listed version's shares; if they do not, intermediate versions are listed first.
   * @returns false if the record is not a valid successor of the directory's entry
   * @throws SwarmkeepError with the members' refusals, or `directory-behind`; LedgerError
   */
  async list(complete: CompleteRecord, earlier: EarlierVersions = {}): Promise<boolean> {
    // Save the record before sending it: the next version is compared with it, even if this process crashes.
    await this.reader.records.keep(complete.record);
    this.#options.copies?.note(complete.record.plan);
    const { maximumUpdates = MAXIMUM_UPDATES } = this.#options;
    for (let updates = 0; updates < maximumUpdates; updates++) {
      const listed = await this.#change((state) => this.#listNext(state, complete, earlier));
      if (listed === undefined) return false;
      if (listed !== complete) continue;
      await this.#storeCopies();
      return true;
    }
    throw new SwarmkeepError(
      `version ${complete.record.plan.version} of the key is still not listed after ${maximumUpdates} updates`,
      {
        kind: "network",
        code: "directory-behind",
        advice: "Run the command again: it continues with the version that is listed now.",
        details: { updates: maximumUpdates },
      },
    );
  }

  /** Lists the latest version up to `last` that can follow the listed one, and returns it. */
  async #listNext(
    state: DirectoryState,
    last: CompleteRecord,
    { previous, steps = [], after }: EarlierVersions,
  ): Promise<CompleteRecord | undefined> {
    const { plan } = last.record;
    const entry = state.entries.get(toHex0x(plan.keyId));
    if (entry === undefined) return this.#postRecord(state, last, undefined);
    if (equalBytes(entry.digest, recordDigest(last.record))) return last;
    const kept = [...(await this.reader.records.of(plan.keyId)), ...steps.map(({ record }) => record)];
    const record = withDigest(previous === undefined ? kept : [previous, ...kept], entry.digest);
    const listed = record === undefined ? await this.reader.shortRecordOf(plan.customer, entry) : shortRecord(record);
    if (listed === undefined || listed.version >= plan.version) return undefined;
    const follows = (one: CompleteRecord): boolean => followsListed(one.record, listed);
    // Accept only intermediate versions that keep the customer's settings, because the customer will sign them.
    const isStep = ({ record: one }: CompleteRecord): boolean =>
      one.plan.version < plan.version &&
      (record === undefined ? keepsListedTerms(one, listed) : isWithinMandate(one.plan, record.plan));
    const next = [...steps, last].findLast(follows) ?? (await after?.(listed.version))?.filter(isStep).find(follows);
    const shown = next && (record ?? (await this.reader.signedListing(plan.customer, entry)));
    if (next === undefined || shown === undefined) return undefined;
    await this.reader.records.keep(next.record);
    try {
      return await this.#postRecord(state, next, shown);
    } catch (error) {
      const isGap = record === undefined || !equalBytes(next.record.plan.previous ?? new Uint8Array(), entry.digest);
      // Members refuse an update that skips versions if the group key was replaced since the listed one.
      if (isGap && error instanceof SwarmkeepError && error.code === "directory-record") return undefined;
      throw error;
    }
  }

  async #postRecord(
    state: DirectoryState,
    complete: CompleteRecord,
    previous: RecordChange["previous"],
  ): Promise<CompleteRecord> {
    const changes = [recordChange(KeyTree.of(state.entries.values()), complete.record, complete.receipts, previous)];
    const version = state.version + 1;
    await this.#post(changeOf(this.#options.identity.pin, version, changes), CUSTODY_PATH.directory, (signed) =>
      encodeDirectoryUpdate({ ...signed, version, changes }),
    );
    return complete;
  }

  /**
   * Writes the audit log positions (length and latest hash) of up to `MAXIMUM_CHANGES` keys to the ledger.
   * @throws the same errors as `list`
   */
  async anchor(logs: readonly Omit<AuditAnchor, "proof">[], epoch: number): Promise<void> {
    await this.#change(async (state) => {
      const version = state.version + 1;
      let tree = KeyTree.of(state.entries.values());
      const anchors = logs.map((log): AuditAnchor => {
        const keyId = anchorId(log.record.plan.keyId);
        const anchor = { ...log, proof: tree.prove(keyId) };
        tree = tree.with({ keyId, digest: anchorDigest(log, epoch) });
        return anchor;
      });
      const change = changeOfAnchors(this.#options.identity.pin, { version, epoch, anchors });
      await this.#post(change, CUSTODY_PATH.anchor, (signed) =>
        encodeAnchorUpdate({ ...signed, version, epoch, anchors }),
      );
    });
    await this.#storeCopies();
  }

  /**
   * Copies the directory to the custodians. On failure their older copies stay usable, as long as ledger nodes still
   * serve the later events.
   */
  async #storeCopies(): Promise<void> {
    const { copies, identity } = this.#options;
    if (copies === undefined) return;
    const state = await this.reader.newest(identity.pin).catch(() => undefined);
    if (state === undefined || state.version === this.#copied) return;
    await copies.store(identity.pin, [...state.entries.values()]);
    this.#copied = state.version;
  }

  /** The committee's epoch. */
  async epoch(): Promise<number> {
    return Number(await withLedger(this.#options.mesh, ({ contracts }) => contracts.groupKeys.epoch()));
  }

  /** Runs a directory change, and retries with fresh state if another program updated the directory first. */
  #change<T>(work: (state: DirectoryState) => Promise<T>): Promise<T> {
    const delayAfter = (error: unknown): number | undefined =>
      error instanceof LedgerError && error.details["error"] === "WrongUpdate" ? 0 : undefined;
    const attempt = async (): Promise<T> => work(await this.reader.newest(this.#options.identity.pin));
    return retry(attempt, { attempts: ATTEMPTS, delayAfter });
  }

  /**
   * Waits briefly for the record to be listed in a final block, after which older shares may be erased. All calls share
   * one deadline, because the caller holds the folder's lock while it waits.
   */
  async isFinal(record: KeyRecord): Promise<boolean> {
    const { mesh, patience = PATIENCE } = this.#options;
    const { finalityBlocks } = await withLedger(mesh, ({ contracts }) => contracts.anchor.parameters());
    this.#waitsUntil ??= performance.now() + patience;
    for (;;) {
      if (await this.reader.isFinal(record, Number(finalityBlocks))) return true;
      if (performance.now() >= this.#waitsUntil) return false;
      await systemClock.sleep(LOOK);
    }
  }

  close(): void {
    this.reader.close();
  }

  /**
   * Signs a change, obtains the committee's signature, and sends the transaction.
   * @param encode builds the request to members from the customer's signature
   */
  async #post(
    change: DirectoryChange,
    path: string,
    encode: (signed: Pick<DirectoryUpdate, "directory" | "customerKey" | "signature">) => Uint8Array,
  ): Promise<void> {
    const { mesh, identity, privateKey, spending } = this.#options;
    const allowance = spending && new Allowance({ ...spending, daemon: "keys run" });
    const { meshId, chainId, keyDirectory } = mesh;
    const directory = fromHex0x(keyDirectory);
    const digest = directoryDigest(domainSeparator({ chainId, meshId, verifyingContract: directory }), change);
    const signature = signWithTlsKey(identity, digest);
    const update = encode({ directory, customerKey: compressedKey(identity), signature });
    const call = { to: keyDirectory, data: updateCall(change, await this.#signBySwarm(update, digest, path)) };
    const endpoint = openCommandEndpoints(mesh);
    try {
      await withSender(
        endpoint,
        privateKey,
        (sender) => sender.send({ ...call, action: "update the key directory" }),
        allowance,
      );
    } finally {
      endpoint.close();
    }
  }
}

function updateCall(change: DirectoryChange, signature: Uint8Array): string {
  const { customer, version, previousRoot, root, records } = change;
  const values = [customer, version, previousRoot, root, records, signatureStruct(signature)];
  return INTERFACES.directory.encodeFunctionData("changeRecords", values);
}

async function signBySwarm(
  mesh: DirectoryMesh,
  body: Uint8Array,
  digest: Uint8Array,
  path: string,
): Promise<Uint8Array> {
  return withLedger(mesh, (ledger) =>
    throughHandover(async () => {
      const validators = await openValidators(ledger);
      try {
        return await gatherSwarmSignature(validators, digest, async (client, signal) => {
          const request = { method: "POST", path, body, signal } as const;
          return decodePartialAnswer((await askPatiently(() => client.request(request), signal)).body);
        });
      } finally {
        validators.close();
      }
    }),
  );
}

/** Transient error codes that members return during a committee handover. */
const HANDOVER = new Set(["not-in-office", "too-few-parts", "cannot-sign", "no-committee", "overloaded"]);

/** Retries `work` if a committee handover interrupts it. `work` must look up the current committee on each attempt. */
export function throughHandover<T>(work: () => Promise<T>, clock: Clock = systemClock): Promise<T> {
  const delayAfter = (error: unknown): number | undefined =>
    error instanceof SwarmkeepError && HANDOVER.has(error.code) ? LOOK : undefined;
  return retry(work, { milliseconds: PATIENCE, clock, delayAfter });
}
