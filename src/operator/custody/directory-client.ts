/** Has new versions of a customer's keys listed in the directory on the ledger (docs/protocol.md, section 21.6). */
import { getBytes, hexlify } from "ethers";

import { INTERFACES } from "../../ledger/contracts.js";
import { equalBytes } from "../../crypto/bytes.js";
import {
  type AuditAnchor,
  anchorDigest,
  anchorId,
  changeOfAnchors,
  encodeAnchorUpdate,
} from "../../custody/audit-anchor.js";
import {
  type DirectoryChange,
  type DirectoryUpdate,
  changeOf,
  directoryDigest,
  encodeDirectoryUpdate,
  recordChange,
} from "../../custody/directory.js";
import { KeyTree } from "../../custody/key-tree.js";
import { type KeyRecord, recordDigest } from "../../custody/record.js";
import type { CompleteRecord } from "../../custody/succession.js";
import { LedgerError } from "../../ledger/errors.js";
import { signatureStruct } from "../../ledger/points.js";
import { type TlsIdentity, compressedKey, signWithTlsKey } from "../../net/tls-identity.js";
import { PATH, decodePartialAnswer } from "../../protocol/api.js";
import { type Clock, systemClock } from "../../runtime/clock.js";
import { SwarmkeepError } from "../../runtime/errors.js";
import { domainSeparator } from "../../statements/eip712.js";
import { firstEndpoint, withLedger, withSender } from "../ledger.js";
import { askPatiently, gatherSwarmSignature, openValidators } from "../swarm-signature.js";
import { DirectoryReader, type DirectoryState } from "./directory-reader.js";
import type { DirectoryMesh } from "./key-folder.js";

export interface DirectoryOptions {
  readonly mesh: DirectoryMesh;
  /** The customer's. */
  readonly identity: TlsIdentity;
  /** Of the account that pays for updates: `0x` and 64 digits. */
  readonly privateKey: string;
  /** For what was read from the ledger. */
  readonly folder: string;
  /** How long a command waits until an update is final, in milliseconds. Default: enough for chains that finalise blocks at once. */
  readonly patience?: number;
  /** Has the swarm sign an encoded update. */
  readonly signBySwarm?: (update: Uint8Array, digest: Uint8Array, path: string) => Promise<Uint8Array>;
}

/** Another program may update the directory of the same customer meanwhile. */
const ATTEMPTS = 3;
const PATIENCE = 15_000;
const LOOK = 1_000;

export class DirectoryClient {
  readonly reader: DirectoryReader;
  readonly #options: DirectoryOptions;
  readonly #signBySwarm: NonNullable<DirectoryOptions["signBySwarm"]>;
  #waitsUntil: number | undefined;

  constructor(options: DirectoryOptions) {
    const { mesh } = options;
    this.#options = options;
    this.reader = new DirectoryReader(mesh, options.folder);
    this.#signBySwarm = options.signBySwarm ?? ((...request) => signBySwarm(mesh, ...request));
  }

  /**
   * Lists a record that all its custodians have stored; does nothing if it is listed.
   * @param previous the version whose shares were replaced
   * @param steps versions between the two, which are listed first unless the directory has a later one
   * @throws SwarmkeepError `directory-record` if the directory has another version than `previous`, and the refusals of members;
   * LedgerError
   */
  async list(
    record: KeyRecord,
    receipts: readonly Uint8Array[],
    previous: KeyRecord | undefined,
    steps: readonly CompleteRecord[] = [],
  ): Promise<void> {
    const path = [...steps, { record, receipts }];
    for (const [i, step] of path.entries()) await this.#listStep(step, path[i - 1]?.record ?? previous, path.slice(i));
  }

  /** @param done does nothing if one of these is listed */
  async #listStep(
    { record, receipts }: CompleteRecord,
    previous: KeyRecord | undefined,
    done: readonly CompleteRecord[],
  ): Promise<void> {
    await this.#change(async (state) => {
      const listed = state.entries.get(hexlify(record.plan.keyId))?.digest;
      if (listed !== undefined && done.some((one) => equalBytes(listed, recordDigest(one.record)))) return;
      const isFirst = listed === undefined;
      if (!isFirst && (previous === undefined || !equalBytes(listed, recordDigest(previous))))
        throw otherVersion(record);
      const tree = KeyTree.of(state.entries.values());
      const changes = [recordChange(tree, record, receipts, isFirst ? undefined : previous)];
      const version = state.version + 1;
      await this.#post(changeOf(this.#options.identity.pin, version, changes), PATH.custodyDirectory, (signed) =>
        encodeDirectoryUpdate({ ...signed, version, changes }),
      );
    });
  }

  /** Puts positions of the logs of up to `MAXIMUM_CHANGES` keys on the ledger. @throws SwarmkeepError, LedgerError as `list` */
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
      await this.#post(change, PATH.custodyAnchor, (signed) =>
        encodeAnchorUpdate({ ...signed, version, epoch, anchors }),
      );
    });
  }

  /** The swarm's epoch. */
  async epoch(): Promise<number> {
    return Number(await withLedger(this.#options.mesh, ({ contracts }) => contracts.groupKeys.epoch()));
  }

  /** Repeats a change with the newest state if another program was faster. */
  async #change(work: (state: DirectoryState) => Promise<void>): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const state = await this.reader.newest(this.#options.identity.pin);
      try {
        await work(state);
        return;
      } catch (error) {
        const isOvertaken = error instanceof LedgerError && error.details["error"] === "WrongUpdate";
        if (!isOvertaken || attempt === ATTEMPTS) throw error;
      }
    }
  }

  /**
   * Whether a record is listed in a final block, possibly after some seconds: older shares can be erased then. A program waits once, since
   * it keeps others from writing to the folder meanwhile.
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

  /** @param encode the request for members, with the customer's signature */
  async #post(
    change: DirectoryChange,
    path: string,
    encode: (signed: Pick<DirectoryUpdate, "directory" | "customerKey" | "signature">) => Uint8Array,
  ): Promise<void> {
    const { mesh, identity, privateKey } = this.#options;
    const { meshId, chainId, keyDirectory } = mesh;
    const directory = getBytes(keyDirectory);
    const digest = directoryDigest(domainSeparator({ chainId, meshId, verifyingContract: directory }), change);
    const signature = signWithTlsKey(identity, digest);
    const update = encode({ directory, customerKey: compressedKey(identity), signature });
    const call = { to: keyDirectory, data: updateCall(change, await this.#signBySwarm(update, digest, path)) };
    const endpoint = await firstEndpoint(mesh.rpc, chainId);
    try {
      await withSender(endpoint, privateKey, (sender) => sender.send({ ...call, action: "update the key directory" }));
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

/** Errors of members while another committee takes office. */
const HANDOVER = new Set(["not-in-office", "too-few-parts", "no-committee"]);

/** Repeats work for which the committee in office has to be found again: it may end in the middle. */
export async function throughHandover<T>(work: () => Promise<T>, clock: Clock = systemClock): Promise<T> {
  const until = clock.now() + PATIENCE;
  for (;;) {
    try {
      return await work();
    } catch (error) {
      const isHandover = error instanceof SwarmkeepError && HANDOVER.has(error.code);
      if (!isHandover || clock.now() >= until) throw error;
      await clock.sleep(LOOK);
    }
  }
}

function otherVersion({ plan: { version } }: KeyRecord): SwarmkeepError {
  return new SwarmkeepError(`the directory does not have the version before ${version} of the key`, {
    kind: "refused",
    code: "directory-record",
    advice: "Restore the newest copy of the client's folder: the key was changed since this one.",
    details: { version },
  });
}
