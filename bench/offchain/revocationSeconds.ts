/**
 * Time from a registrar's request to the first revocation head with which a verifier refuses the device offline: signed
 * by the swarm, on the ledger, final, and in a new head. Most of it is the wait for the next tick.
 */
import { HeadMemory } from "../../src/ca/core/head-memory.js";
import { checkNotRevoked, decodeDrlProof, verifyDrlHead } from "../../src/ca/core/drl.js";
import { Refusal } from "../../src/base/encoding/refusal.js";
import type { Fleet } from "../../src/demo/fleet-story.js";
import { type LocalMesh, until } from "../../src/local/local-mesh.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { LOCAL_PARAMETERS } from "../../src/committee/client/parameters.js";
import { revokeDevices } from "../../src/fleet/revocation.js";
import type { Validators } from "../../src/ca/client/swarm-signature.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../src/base/runtime/device-signatures.js";
import { REVOCATION_REASON } from "../../src/base/statements/cose.js";
import type { OffchainFigure } from "../figure.js";
import { median, seconds } from "../ratio.js";
import { withLocalMesh } from "./local-mesh.js";

const TURNS = 5;
const { tickSeconds, finalityBlocks } = LOCAL_PARAMETERS;

export const revocationSeconds: OffchainFigure = {
  operation: "revocationSeconds",
  unit: `s (a tick of ${tickSeconds} s, blocks of 1 s, final after ${finalityBlocks})`,
  goal: undefined,
  best: undefined,
  source: "Matter: a site without access to the CRL cannot check revocation",

  measure: () =>
    withLocalMesh(async (local, { registrar }) => {
      const times: number[] = [];
      // Revoke devices that the demo has not enrolled; it uses the first three.
      for (let index = 10; index < 10 + TURNS; index++) {
        times.push(await seconds(() => revokeUntilRefused(local, registrar, index)));
      }
      return median(times);
    }),
};

async function revokeUntilRefused(local: LocalMesh, registrar: Fleet["registrar"], index: number): Promise<void> {
  const { ledger, running } = local;
  const validators = await local.validators();
  const request = { indexes: [index], reason: REVOCATION_REASON.keyCompromise };
  await withSender(ledger.endpoint, registrar.wallet, (sender) =>
    revokeDevices(ledger, validators, sender, registrar.wallet, request),
  );
  await until(running, "the verifier's refusal of the device", 60, () => isRefused(validators, index));
}

/** Returns whether a verifier that has only its bundle refuses the newest proof. */
async function isRefused(validators: Validators, index: number): Promise<boolean> {
  const [member] = validators.members;
  if (member === undefined) throw new Error("the committee is empty");
  const path = `${CA_PATH.drlProof}/${index}?alg=bls`;
  const proof = decodeDrlProof((await validators.client(member).request({ method: "GET", path })).body);
  const memory = new HeadMemory(undefined, () => undefined);
  const checks = { bls: blstBls, device: nativeSignatures };
  verifyDrlHead(proof, validators.trust, Date.now() / 1000, memory, checks);
  try {
    checkNotRevoked(proof, index);
    return false;
  } catch (error) {
    if (error instanceof Refusal && error.code === "revoked") return true;
    throw error;
  }
}
