/** Runs the verification in a worker, again and again while its verdict is shown. */
import { useEffect, useRef, useState } from "preact/hooks";

import { isLive, useNews } from "./data.js";
import { type Case, type Verdict, undecided } from "./verdict.js";

/**
 * Time limit for one verification with its requests. A BLS pairing in JavaScript takes some hundredths of a second; the
 * margin is for slow phones.
 */
const PATIENCE_MILLISECONDS = 15_000;
/** Pause between two verifications without new events, in which an object may expire or the node may fail. */
const REPEAT_MILLISECONDS = 5_000;
/** The largest object, a trust bundle, has 100,000 bytes; as hexadecimal or PEM up to twice as many. */
export const MAXIMUM_INPUT = 250_000;

const OFFLINE = undecided("Not confirmed. This page gets no news of the ledger.");

export type Subject = Omit<Case, "time">;

/** Verifies in a new worker, which `stop` ends. */
function startJudging(subject: Subject, onVerdict: (verdict: Verdict) => void): { stop(): void } {
  const worker = new Worker(new URL("./judge-worker.ts", import.meta.url), { type: "module" });
  const stop = (): void => {
    clearTimeout(timer);
    worker.terminate();
  };
  const end = (verdict: Verdict): void => {
    stop();
    onVerdict(verdict);
  };
  const timer = setTimeout(() => end(undecided("The check took too long and was stopped.")), PATIENCE_MILLISECONDS);
  worker.addEventListener("error", () => end(undecided("The browser could not load or run the check.")));
  worker.addEventListener("message", ({ data }: MessageEvent<Verdict>) => end(data));
  worker.postMessage({ ...subject, time: Date.now() / 1000 } satisfies Case);
  return { stop };
}

/**
 * Returns the verdict on `subject`, and on no earlier one; undefined until there is one. It follows the ledger and the
 * clock.
 */
export function useVerdict(subject: Subject | undefined): Verdict | undefined {
  const [judged, setJudged] = useState<{ readonly subject: Subject; readonly verdict: Verdict }>();
  const onNews = useRef(() => {});
  useEffect(() => {
    if (subject === undefined) return;
    let running: ReturnType<typeof startJudging> | undefined;
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isOld = false;
    const check = (): void => {
      isOld = running !== undefined;
      clearTimeout(timer);
      running ??= startJudging(subject, (verdict) => {
        running = undefined;
        setJudged({ subject, verdict });
        timer = setTimeout(check, isOld ? 0 : REPEAT_MILLISECONDS);
      });
    };
    onNews.current = check;
    check();
    return () => {
      running?.stop();
      clearTimeout(timer);
      onNews.current = () => {};
    };
  }, [subject]);
  useNews("events", () => onNews.current());
  const verdict = judged?.subject === subject ? judged?.verdict : undefined;
  return verdict?.outcome === "accepted" && !isLive.value ? OFFLINE : verdict;
}
