/**
 * A verifier in a separate process, which loads only `src/ca/core` and its arithmetic: no network, no chain
 * library. It reads one question as JSON from standard input (bytes in hexadecimal) and writes its verdict as JSON.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { spawn } from "node:child_process";

import { bytesToHex } from "@noble/hashes/utils.js";

import { HeadMemory, type HeadMark, nextBundle, nobleSignatures, verifyPresentation } from "../api/verify.js";
import { type Bls, nobleBls } from "../base/crypto/bls.js";
import * as v from "../base/encoding/schema.js";

/** Input of the verifier. */
export interface Question {
  readonly rootFingerprint: Uint8Array;
  readonly bundle: Uint8Array;
  readonly presentation: Uint8Array;
  readonly challenge: Uint8Array;
  readonly audience: string;
  readonly scope: string;
  /** The newest revocation head that this verifier has seen. */
  readonly seen: HeadMark | undefined;
}

/** This file as the compiler writes it. In the bundled program, `import.meta.url` names a chunk with other modules. */
const PROGRAM = fileURLToPath(new URL("../demo/verifier.js", import.meta.url));
const MARK = v.object({ number: v.number(), issued: v.number() });
const QUESTION = v.object({
  ...v.each(["rootFingerprint", "bundle", "presentation", "challenge"], v.bytes()),
  audience: v.string(),
  scope: v.string(),
  seen: v.optional(MARK),
});
/** `milliseconds` is the duration of the complete check, including the bundle. */
const VERDICT = v.union([
  v.object({ accepted: v.literal(true), index: v.number(), scope: v.string(), head: MARK, milliseconds: v.number() }),
  v.object({ accepted: v.literal(false), code: v.string(), message: v.string(), milliseconds: v.number() }),
]);

export type Verdict = v.InferOutput<typeof VERDICT>;

/** Runs a verifier in a separate process. */
export function askVerifier(question: Question): Promise<Verdict> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [PROGRAM], { stdio: ["pipe", "pipe", "inherit"] });
    let answer = "";
    child.stdout.setEncoding("utf8").on("data", (part: string) => (answer += part));
    child.once("error", reject);
    child.once("close", (code) => {
      const verdict = v.tryJson(VERDICT, answer);
      if (code === 0 && verdict !== undefined) resolve(verdict);
      else reject(new Error(`the verifier ended with exit code ${code}`));
    });
    const fields = Object.entries(question).map(([name, value]) => [
      name,
      value instanceof Uint8Array ? bytesToHex(Uint8Array.from(value)) : value,
    ]);
    child.stdin.end(JSON.stringify(Object.fromEntries(fields)));
  });
}

/** Uses the native library if it loads on this machine, otherwise the portable one. */
async function loadBls(): Promise<Bls> {
  return import("../base/runtime/blst.js").then(
    ({ blstBls }) => blstBls,
    () => nobleBls,
  );
}

function judge(input: string, bls: Bls): Verdict {
  const { bundle, rootFingerprint, seen, ...asked } = v.readJson(QUESTION, input, v.unexpected("the question"));
  const begun = performance.now();
  const checks = { bls, device: nobleSignatures };
  const now = Math.floor(Date.now() / 1000);
  // The bundle is the one that the device has stored.
  const { trust } = nextBundle(bundle, bundle, { rootFingerprint, now }, checks);
  const result = verifyPresentation({
    trust,
    ...asked,
    now,
    memory: new HeadMemory(seen, () => undefined),
    checks,
  });
  const milliseconds = performance.now() - begun;
  if (!result.accepted) {
    return { accepted: false, code: result.refusal.code, message: result.refusal.message, milliseconds };
  }
  const { index, scope, head } = result;
  return { accepted: true, index, scope, head: { number: head.number, issued: head.issued }, milliseconds };
}

if (process.argv[1] === PROGRAM) {
  process.stdout.write(JSON.stringify(judge(readFileSync(0, "utf8"), await loadBls())));
}
