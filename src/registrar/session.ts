/** An open registrar's folder, with which a program runs any number of operations. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";

import { SwarmkeepError } from "../base/runtime/errors.js";
import { readPin } from "../base/runtime/passphrase.js";
import { RESEALED } from "../base/runtime/resealed.js";
import { withSender } from "../committee/client/ledger.js";
import { linkedKeys } from "../custody/client/linked-keys.js";
import { type RegistrarFolder, openSharedRegistrar } from "../fleet/registrar-folder.js";
import type { TransactionSender } from "../ledger/sender.js";
import { type Connection, Connections } from "./connections.js";
import { expectWhole } from "./requests.js";
import { FolderTurns, WAIT_SECONDS } from "./folder-turns.js";

export interface RegistrarOptions {
  /**
   * How long a writing operation waits for the folder turn before it fails with `folder-locked`: up to a day, 600 by
   * default.
   */
  readonly waitSeconds?: number | undefined;
  /** The PIN of the token that has the account's key, if one does; by default it is read as commands read it. */
  readonly pin?: string | undefined;
  /** Returns the passphrase of the folder of custody that has the account's key, if it differs from the registrar's. */
  readonly custodyPassphrase?: ((folder: string) => Promise<string>) | undefined;
}

/** @internal */
export interface SessionParts {
  readonly registrar: RegistrarFolder;
  readonly passphrase: string;
  readonly connections: Connections;
  readonly turns: FolderTurns;
  /** The operations in progress. */
  readonly running: Set<Promise<unknown>>;
  isClosed: boolean;
  /** The session that `inSteps` gives to its work. */
  forSteps?: RegistrarSession;
  release(): Promise<void>;
}

/** An open registrar's folder. It holds the decrypted key and the connections, but no lock between operations. */
export class RegistrarSession {
  /** The absolute path of the data folder. */
  readonly folder: string;
  /** The address of the registrar's account. */
  readonly account: string;
  /** @internal */
  readonly registrar: RegistrarFolder;
  readonly #parts: SessionParts;
  /** Set in the session that `inTurn` passes to its work. A folder turn is one period of holding the write lock. */
  readonly #turn: { isOver: boolean } | undefined;
  #closed: Promise<void> | undefined;

  /** @internal */
  constructor(parts: SessionParts, turn?: { isOver: boolean }) {
    this.registrar = parts.registrar;
    this.folder = parts.registrar.folder.path;
    this.account = parts.registrar.address;
    this.#parts = parts;
    this.#turn = turn;
  }

  /**
   * Runs several operations in one folder turn, so that no other process or call writes between them. Pass `turn` to
   * them in place of the session, and await each before the next.
   * @throws SwarmkeepError `folder-locked`, `passphrase-changed`, `session-closed`
   */
  async inTurn<T>(work: (turn: RegistrarSession) => Promise<T>): Promise<T> {
    if (this.#turn?.isOver === false) return work(this);
    return this.#tracked(() =>
      this.#parts.turns.run(async () => {
        // After a change of the passphrase, files that this session seals would be unreadable.
        this.registrar.sealer.expectCurrent();
        const turn = { isOver: false };
        return work(new RegistrarSession(this.#parts, turn)).finally(() => (turn.isOver = true));
      }),
    );
  }

  /** Waits for the operations in progress, then erases the keys and closes the connections. */
  close(): Promise<void> {
    const parts = this.#parts;
    if (parts.isClosed) return this.#closed ?? Promise.resolve();
    if (this.#turn?.isOver === false) return Promise.reject(new TypeError("a session cannot be closed within a turn"));
    parts.isClosed = true;
    return (this.#closed = Promise.allSettled(parts.running).then(() => parts.release()));
  }

  /** @internal The passphrase of the folder, which by default also seals deliveries. */
  get passphrase(): string {
    return this.#parts.passphrase;
  }

  /**
   * @internal Runs an operation of several steps, each of which may lock the folder or use a connection. If `close` is
   *   called meanwhile, it waits for the whole operation, and the session passed to `work` stays usable until then.
   */
  inSteps<T>(work: (session: RegistrarSession) => Promise<T>): Promise<T> {
    if (this.#turn?.isOver === false) return work(this);
    return this.#tracked(() => work((this.#parts.forSteps ??= new RegistrarSession(this.#parts))));
  }

  /** @internal Runs `work` with the session's connections. It does not lock the folder. */
  connected<T>(work: (connection: Connection) => Promise<T>): Promise<T> {
    return this.#tracked(() => this.#parts.connections.use(work));
  }

  /** @internal Runs `work` with a sender that shares the account's nonces with all other processes. */
  sending<T>({ ledger }: Pick<Connection, "ledger">, work: (sender: TransactionSender) => Promise<T>): Promise<T> {
    return withSender(ledger.endpoint, this.registrar, work);
  }

  async #tracked<T>(work: () => Promise<T>): Promise<T> {
    const { running, isClosed, forSteps } = this.#parts;
    if (isClosed && this !== forSteps && this.#turn?.isOver !== false) {
      throw new SwarmkeepError(`the session of ${this.folder} is closed`, {
        kind: "usage",
        code: "session-closed",
        advice: "Call `openRegistrar` again.",
      });
    }
    const result = work();
    running.add(result);
    return result.finally(() => running.delete(result));
  }
}

/**
 * Opens the folder that `swarmkeep fleet init` has created. Programs, commands and `fleet run` can use it at the same time.
 * @throws SwarmkeepError `no-registrar`, `wrong-passphrase`, `no-mesh-file`, and file errors
 * @example
 * ```ts
 * const session = await openRegistrar(data, passphrase);
 * // In one folder turn, no other batch of this folder can take the indexes between the two steps.
 * const added = await session.inTurn(async (turn) => {
 *   await provision(turn, { batch: "valves", scope: "grp:city", identityKeys: 2 });
 *   return register(turn, { batch: "valves", fleet });
 * });
 * added.count; // => 2
 * await session.close();
 * await openRegistrar(data, "not the passphrase"); // throws "wrong-passphrase"
 * ```
 */
export async function openRegistrar(
  folder: string,
  passphrase: string,
  options: RegistrarOptions = {},
): Promise<RegistrarSession> {
  const { waitSeconds = WAIT_SECONDS, pin, custodyPassphrase = async () => passphrase } = options;
  const turns = new FolderTurns(resolve(folder), expectWhole(waitSeconds, "waitSeconds", 86_400));
  // Taking the lock completes an interrupted change of the passphrase.
  if (existsSync(join(folder, RESEALED.decided))) await turns.run(async () => undefined);
  const keys = linkedKeys(custodyPassphrase);
  try {
    const registrar = await openSharedRegistrar(folder, passphrase, async () => pin ?? readPin(), keys.custody);
    const connections = new Connections(registrar.mesh);
    async function release(): Promise<void> {
      connections.close();
      await registrar.close();
      await keys.close();
    }
    return new RegistrarSession({
      registrar,
      passphrase,
      connections,
      turns,
      running: new Set(),
      isClosed: false,
      release,
    });
  } catch (error) {
    await keys.close();
    throw error;
  }
}
