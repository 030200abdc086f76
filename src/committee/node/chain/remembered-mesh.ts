/**
 * A disk cache of the mesh's contract addresses and state. It lets a validator open its ports and serve its trust
 * bundle while no chain node is reachable. The cache is never used for signing: the ledger follower first replaces it
 * with verified state.
 */
import { toHex0x } from "../../../base/encoding/hex.js";
import * as v from "../../../base/encoding/schema.js";
import { MESH_ADDRESSES } from "../../../ledger/address-schema.js";
import type { MeshAddresses } from "../../../ledger/contracts.js";
import type { Projection, SavedProjection } from "../../../ledger/projection.js";
import { SNAPSHOT_FILE, readSnapshotFile } from "../../../ledger/snapshot.js";
import { MAXIMUM_SNAPSHOT_BYTES, decodeLedgerState, ledgerStatePieces } from "../../../ledger/state-codec.js";
import { type CborValue, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../../base/runtime/data-folder.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { MeshFile } from "../../../base/runtime/mesh-file.js";
import { Pace } from "../../../base/runtime/pace.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";

/** The file contains a SHA-256 checksum, followed by the CBOR array [`Facts` as JSON, encoded state]. */
const FILE = "remembered-mesh.bin";
const HASH_BYTES = 32;

const FACTS = v.object({
  /** Identifies the mesh by its chain id, first anchor address and mesh id. */
  mesh: v.string(),
  first: MESH_ADDRESSES,
  block: v.number(),
  /** The number of cross-certificates and successions on the ledger. It grows whenever they change the trust bundle. */
  changes: v.number(),
});
type Facts = v.InferOutput<typeof FACTS>;

export class RememberedMesh {
  readonly #folder: Pick<DataFolder, "file">;
  readonly #mesh: string;
  readonly #log: Logger;
  #facts: Facts | undefined;

  private constructor(folder: Pick<DataFolder, "file">, { chainId, anchor, meshId }: MeshFile, log: Logger) {
    [this.#folder, this.#mesh, this.#log] = [folder, `${chainId}/${anchor}/${toHex0x(meshId)}`, log];
  }

  /** Ignores a file that is damaged or belongs to another mesh. The next block replaces it. */
  static async open(folder: Pick<DataFolder, "file">, mesh: MeshFile, log: Logger): Promise<RememberedMesh> {
    const remembered = new RememberedMesh(folder, mesh, log);
    remembered.#facts = (await remembered.#read())?.facts;
    return remembered;
  }

  /** The first contracts of the mesh; undefined if this folder has never read them. */
  get first(): MeshAddresses | undefined {
    return this.#facts?.first;
  }

  /** Fills a projection from this file, or from the snapshot if that is newer. */
  async restore(projection: Projection): Promise<void> {
    const own = await this.#read();
    if (own === undefined) return;
    const snapshot = (await readSnapshotFile(this.#folder.file(SNAPSHOT_FILE)).catch(() => undefined))?.snapshot;
    const isNewer = snapshot !== undefined && snapshot.block.number > own.facts.block;
    try {
      projection.restore(decodeLedgerState(isNewer ? snapshot.state : own.state) as SavedProjection);
    } catch (error) {
      projection.restore();
      this.#log.warn({ error }, "the stored state cannot be used, so there is no bundle until the ledger answers");
    }
  }

  /** Stores the projection if the bundle has changed. The projection has to stay at `block` until this resolves. */
  async keep(first: MeshAddresses, projection: Projection, block: number): Promise<void> {
    const changes = [...projection.certifications.values()].flat().length + projection.successions.size;
    if (changes === this.#facts?.changes) return;
    const facts: Facts = { mesh: this.#mesh, first, block, changes };
    const state = Buffer.concat(await new Pace("urgent").collect(ledgerStatePieces(projection.save())));
    const content = encodeCbor([JSON.stringify(facts), state]);
    await writeAtomically(this.#folder.file(FILE), Buffer.concat([nativeSha256(content), content]));
    this.#facts = facts;
  }

  async #read(): Promise<{ readonly facts: Facts; readonly state: Uint8Array } | undefined> {
    const bytes = await readIfPresent(this.#folder.file(FILE), MAXIMUM_SNAPSHOT_BYTES).catch(() => undefined);
    const stored = bytes && decode(bytes);
    return stored?.facts.mesh === this.#mesh ? stored : undefined;
  }
}

/** Returns the id of the mesh in the content of the file; undefined if that is damaged. */
export function rememberedMeshId(bytes: Uint8Array): string | undefined {
  return decode(bytes)?.facts.mesh.split("/").at(-1);
}

function decode(bytes: Uint8Array): { readonly facts: Facts; readonly state: Uint8Array } | undefined {
  const content = bytes.subarray(HASH_BYTES);
  if (!equalBytes(bytes.subarray(0, HASH_BYTES), nativeSha256(content))) return undefined;
  const [text, state] = decodeCbor(content, FILE, {
    maximumLength: MAXIMUM_SNAPSHOT_BYTES,
    maximumDepth: 2,
  }) as readonly CborValue[];
  const facts = v.tryJson(FACTS, String(text));
  return facts && { facts, state: state as Uint8Array };
}
