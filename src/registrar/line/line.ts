/** Gathers the simultaneous requests of `add` into rounds. README.md in the folder above has the design. */
import { Batcher } from "../../base/runtime/batcher.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { MAXIMUM_COLUMNS } from "../../fleet/inventory/list-source.js";
import type { Attempt } from "../idempotency/request-log.js";
import type { AddRequest, AddResult } from "../operations/add-types.js";
import type { RegistrarSession } from "../session.js";
import { answersOf, untilFinal } from "./completion.js";
import { ADD_LIMITS } from "./limits.js";
import { Order, type Placement } from "./order.js";
import { type Mined, Round } from "./round.js";

/** As many as fit into one inventory even if all their headings differ. */
const REQUESTS_IN_ROUND = Math.floor(MAXIMUM_COLUMNS / ADD_LIMITS.headings);
/** Requests wait for the current round however long it takes: another round could only wait for the folder turn. */
const GATHERING_MILLISECONDS = 3_600_000;
/** Validators limit the rate of uploads, so many at once would only use up each other's retries. */
const UPLOADS_AT_ONCE = 2;

class Line {
  readonly #session: RegistrarSession;
  readonly #rounds: Batcher<Order, void>;
  readonly #uploads = new WorkQueue(UPLOADS_AT_ONCE);
  readonly #open = new Map<Order, { resolve(answer: AddResult): void; reject(error: unknown): void }>();
  #nextBlock = new AbortController();

  constructor(session: RegistrarSession) {
    this.#session = session;
    this.#rounds = new Batcher({
      maximumItems: REQUESTS_IN_ROUND,
      waitMilliseconds: GATHERING_MILLISECONDS,
      send: (orders) => this.#round(orders).then(() => []),
    });
  }

  async add(order: Order): Promise<AddResult> {
    if (this.#open.size >= ADD_LIMITS.openRequests) throw busy();
    const answer = new Promise<AddResult>((resolve, reject) => this.#open.set(order, { resolve, reject }));
    void this.#rounds.add(order);
    return answer.finally(() => this.#open.delete(order));
  }

  /** Resolves when the orders are mined or have failed. Never rejects. */
  async #round(all: readonly Order[]): Promise<void> {
    for (const [fleetId, orders] of Map.groupBy(all, ({ request }) => request.fleet)) {
      const undecided = new Set(orders);
      const failed = (order: Order, error: unknown): void => {
        if (undecided.delete(order)) this.#open.get(order)?.reject(error);
      };
      const mined = (batch: Mined): void => {
        for (const order of batch.placements.keys()) undecided.delete(order);
        this.#nextBlock.abort();
        this.#nextBlock = new AbortController();
        void this.#complete(batch);
      };
      await this.#session
        .inTurn((turn) =>
          turn.connected((connection) => new Round(turn, connection, { mined, failed }).run(fleetId, orders)),
        )
        .catch((error: unknown) => orders.forEach((order) => failed(order, error)));
    }
  }

  async #complete(mined: Mined): Promise<void> {
    const session = this.#session;
    try {
      const answers = await session.connected(async (connection) => {
        await untilFinal(session, connection, mined, () => this.#nextBlock.signal);
        return this.#uploads.run(() => answersOf(session, connection, mined));
      });
      for (const [order, answer] of answers) this.#open.get(order)?.resolve(answer);
    } catch (error) {
      for (const order of mined.placements.keys()) this.#open.get(order)?.reject(error);
    }
  }
}

const lines = new WeakMap<RegistrarSession, Line>();

/** Does the work of `add`, and continues an earlier attempt. */
export function addOnLine(
  outer: RegistrarSession,
  request: AddRequest,
  attempt: Attempt<Placement>,
): Promise<AddResult> {
  return outer.inSteps(async (session) => {
    const order = new Order(request, attempt);
    if (order.entries.length === 0) throw order.refusal as SwarmkeepError;
    const line = lines.get(session) ?? new Line(session);
    lines.set(session, line);
    return line.add(order);
  });
}

function busy(): SwarmkeepError {
  return new SwarmkeepError(`${ADD_LIMITS.openRequests} requests to add devices are open, which is the limit`, {
    kind: "network",
    code: "line-busy",
    advice: "Repeat the request when others have their answers, and put several devices into each.",
  });
}
