/** Verifies a trust bundle in the browser, under the root and the group keys on the ledger. */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { Refusal } from "../../base/encoding/refusal.js";
import type { X509Certificate } from "../../base/encoding/x509/x509.js";
import { nobleSignatures } from "../../base/encoding/signatures.js";
import { verifyRootCertificate } from "../../base/encoding/x509/x509-root.js";
import { TRANSITION_SECONDS } from "../../base/statements/cose.js";
import { decodeBundle, rootsIn } from "../../ca/core/bundle.js";
import { type TrustedBundle, nextBundle } from "../../ca/core/next-bundle.js";
import { checkGeneration } from "../../committee/core/succession.js";
import type { Evidence } from "./judge-evidence.js";
import { CHECKS, expectRoot } from "./judge-trust.js";
import { type Facts, Trial } from "./trial.js";
import type { Verdict } from "./verdict.js";

export function judgeBundle(encoded: Uint8Array, { standing, trust, mesh, time }: Evidence): Verdict {
  const bundle = decodeBundle(encoded);
  const trial = new Trial(standing);
  const roots = rootsIn(encoded);
  const [first, current] = [roots[0] as X509Certificate, roots.at(-1) as X509Certificate];
  trial.try("Root", "its key matches this mesh's anchor", () =>
    expectRoot(verifyRootCertificate(current.encoded, nobleSignatures).key.bytes, trust),
  );
  let next: TrustedBundle | undefined;
  trial.try("Chain of trust", "root, group keys and committee list are signed correctly", () => {
    const isOnLedger = bundle.rootHistory !== undefined && bytesToHex(sha256(current.encoded)) === trust.laterRoot;
    const laterRoot = isOnLedger ? sha256(current.encoded) : undefined;
    const pins = { ...mesh, rootFingerprint: sha256(bundle.root), laterRoot, groupKeys: mesh, now: time };
    next = nextBundle(undefined, encoded, pins, CHECKS);
    // Any key can name the true root as its successor, and the verdict invites the reader to pin the first root.
    if (bytesToHex(first.key.bytes) === (trust.firstRootKey ?? trust.rootKey)) return;
    throw new Refusal("root-forged", "the bundle does not begin at the mesh's first root", { field: "bundle.root" });
  });
  trial.try("Generation", "its newest group keys match the ledger", () => {
    checkGeneration(next?.trust.generation ?? 0, mesh.generation);
    // `nextBundle` removes a transition period that it cannot confirm. One that is over makes no difference.
    const since = bundle.successions?.at(-1)?.since ?? 0;
    if (next?.bundle === encoded || time >= since + TRANSITION_SECONDS) return;
    throw new Refusal("wrong-mesh", "the ledger does not have the bundle's last succession");
  });
  const facts: Facts = [
    ["Root certificate (SHA-256)", bytesToHex(sha256(bundle.root))],
    ["Generations", String(bundle.crossCertificates.length)],
    ["Committee list", bundle.committeeList === undefined ? "none" : "included"],
  ];
  return trial.verdict("trust bundle", "Valid: devices of this mesh can pin its root.", facts);
}
