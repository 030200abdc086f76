/** The worker that runs one verification. */
import { judge } from "./judge.js";
import type { Case } from "./verdict.js";

self.addEventListener("message", ({ data }: MessageEvent<Case>) => {
  void judge(data).then((verdict) => postMessage(verdict));
});
