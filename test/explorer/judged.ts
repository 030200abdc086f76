/** Runs the explorer's verification in this process, with a stand-in for its server. */
import { mock } from "node:test";

import type { Standing } from "../../src/explorer/views/certificates/view.js";
import { judge } from "../../src/explorer/web/judge.js";
import type { Verdict } from "../../src/explorer/web/verdict.js";

export type Answer = (signal: AbortSignal) => Promise<Response>;
export type Answers = Readonly<Record<"trust" | "standing" | "proofs", Answer>>;

export const STANDING: Standing = { block: 9, keys: "in-force", epoch: 1, committee: [], isRefused: false };

export function json(body: unknown, status = 200): Answer {
  return async () => Response.json(body, { status });
}

/** The ways in which a request can fail. */
export const FAULTS = {
  cut: () => Promise.reject(new TypeError("fetch failed")),
  "503": json({ error: { message: "the index is incomplete" } }, 503),
  "404": async () => new Response(null, { status: 404 }),
  "not JSON": async () => new Response("<html>"),
  "an empty object": json({}),
  null: json(null),
  "wrong fields": json({ proof: "00", block: "9", generations: [{}] }),
  "no answer": (signal) => new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason))),
} as const satisfies Record<string, Answer>;

export async function judgeWith(answers: Answers, object: Uint8Array, time: number, index?: number): Promise<Verdict> {
  const mocks = [
    mock.method(globalThis, "fetch", (url: unknown, { signal }: RequestInit = {}) =>
      answers[/trust|standing|proofs/.exec(String(url))?.[0] as keyof Answers](signal as AbortSignal),
    ),
    // Time limits end at once. Only an answer that never comes listens to them.
    mock.method(AbortSignal, "timeout", () => {
      const limit = new AbortController();
      setImmediate(() => limit.abort());
      return limit.signal;
    }),
  ];
  try {
    return await judge({ bytes: Buffer.from(object).toString("hex"), time, ...(index === undefined ? {} : { index }) });
  } finally {
    for (const one of mocks) one.mock.restore();
  }
}
