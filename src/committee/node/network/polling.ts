/** Sends the same request to all members of a committee, repeatedly, until enough of them have responded. */
import { type Clock, pause } from "../../../base/runtime/clock.js";

const RETRY = { first: 100, most: 1_000 } as const;

export interface PollOptions<Answer> {
  readonly seats: readonly number[];
  /** Sends the request to one member; repeated if it rejects. */
  readonly ask: (seat: number, signal: AbortSignal) => Promise<Answer>;
  /** Required number of answers. */
  readonly needed: number;
  /** Milliseconds that remaining members have to answer once enough have. */
  readonly graceMilliseconds: number;
  /** Milliseconds after which fewer answers are accepted; never by default. */
  readonly patienceMilliseconds?: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/**
 * Asks all `seats`, retrying each one, until enough have answered.
 * @returns all answers received in time
 * @throws the signal's reason
 */
export async function pollMembers<Answer>(options: PollOptions<Answer>): Promise<readonly Answer[]> {
  const { seats, ask, needed, clock, signal } = options;
  const answers: Answer[] = [];
  const enough = new AbortController();
  const stop = AbortSignal.any([signal, enough.signal]);
  let isGrace = false;
  const after = (milliseconds: number): void => {
    clock.sleep(milliseconds, stop).then(
      () => enough.abort(),
      () => undefined,
    );
  };
  if (options.patienceMilliseconds !== undefined) after(options.patienceMilliseconds);
  const look = (): void => {
    if (answers.length === seats.length) enough.abort();
    else if (answers.length >= needed && !isGrace) {
      isGrace = true;
      after(options.graceMilliseconds);
    }
  };
  look();
  await Promise.all(
    seats.map(async (seat) => {
      for (let delay: number = RETRY.first; !stop.aborted; delay = Math.min(2 * delay, RETRY.most)) {
        try {
          answers.push(await ask(seat, stop));
          return look();
        } catch {
          await pause(delay, stop, clock);
        }
      }
    }),
  );
  signal.throwIfAborted();
  return answers;
}
