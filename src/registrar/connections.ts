/** Keeps a session's connections to the ledger and the validators open between its operations. */
import { ZeroAddress } from "ethers";

import { SwarmkeepError } from "../base/runtime/errors.js";
import type { MeshFile } from "../base/runtime/mesh-file.js";
import { type Validators, openValidators } from "../ca/client/swarm-signature.js";
import { type MeshLedger, openMeshLedger } from "../committee/client/ledger.js";

/** Age at which a connection is replaced, since members change their addresses and certificates within an epoch. */
const LIFETIME_MILLISECONDS = 60_000;

export interface Connection {
  readonly ledger: MeshLedger;
  /** Returns the committee in office, which only the first call contacts. The caller must not close it. */
  validators(): Promise<Validators>;
}

class KeptConnection implements Connection {
  readonly ledger: MeshLedger;
  readonly #opened = performance.now();
  #validators: Promise<Validators> | undefined;
  /** The epoch in which the validators were opened. */
  #epoch: bigint | undefined;
  #users = 0;
  #isRetired = false;

  constructor(ledger: MeshLedger) {
    this.ledger = ledger;
  }

  readonly validators = (): Promise<Validators> =>
    (this.#validators ??= this.#openValidators().catch((error: unknown) => {
      this.#validators = undefined;
      throw error;
    }));

  async #openValidators(): Promise<Validators> {
    this.#epoch = await this.ledger.contracts.groupKeys.epoch();
    return openValidators(this.ledger);
  }

  /** Whether the mesh still has the same contracts and the same committee. */
  async isCurrent(): Promise<boolean> {
    if (performance.now() - this.#opened > LIFETIME_MILLISECONDS) return false;
    const { contracts, places } = this.ledger;
    const [successor, epoch] = await Promise.all([
      contracts.anchor.successor(),
      this.#epoch === undefined ? undefined : contracts.groupKeys.epoch(),
    ]);
    const isStaying = successor.anchor === ZeroAddress && places.next === undefined;
    return isStaying && (epoch === undefined || epoch === this.#epoch);
  }

  get isRetired(): boolean {
    return this.#isRetired;
  }

  acquire(): this {
    this.#users++;
    return this;
  }

  release(): void {
    if (--this.#users === 0 && this.#isRetired) this.#close();
  }

  /** Closes the connection once no operation uses it. */
  retire(): void {
    if (this.#isRetired) return;
    this.#isRetired = true;
    if (this.#users === 0) this.#close();
  }

  #close(): void {
    this.ledger.close();
    this.#validators?.then(
      (validators) => validators.close(),
      () => undefined,
    );
  }
}

export class Connections {
  readonly #mesh: MeshFile;
  #opening: Promise<KeptConnection> | undefined;
  #kept: KeptConnection | undefined;

  constructor(mesh: MeshFile) {
    this.#mesh = mesh;
  }

  /** Runs `work` with a connection to the mesh's current contracts. @throws the errors of `openMeshLedger` */
  async use<T>(work: (connection: Connection) => Promise<T>): Promise<T> {
    const connection = await this.#acquire();
    try {
      return await work(connection);
    } catch (error) {
      if (error instanceof SwarmkeepError && error.kind === "network") connection.retire();
      throw error;
    } finally {
      connection.release();
    }
  }

  async #acquire(): Promise<KeptConnection> {
    const kept = this.#kept;
    if (kept?.isRetired === false) {
      kept.acquire();
      // If the check fails, opening a new connection reports the cause.
      if (await kept.isCurrent().catch(() => false)) return kept;
      kept.retire();
      kept.release();
    }
    // Operations that begin together share the connection that the first of them opens.
    this.#opening ??= this.#open().finally(() => (this.#opening = undefined));
    return (await this.#opening).acquire();
  }

  async #open(): Promise<KeptConnection> {
    this.#kept?.retire();
    return (this.#kept = new KeptConnection(await openMeshLedger(this.#mesh)));
  }

  close(): void {
    this.#kept?.retire();
  }
}
