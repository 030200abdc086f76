import { existsSync, readFileSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { SwarmkeepError } from "../src/base/statements/errors.js";
import { apiTargets } from "./registrar/http/fuzz-targets.js";
import { attestationTargets } from "./attestation/evidence/fuzz-targets.js";
import { bridgeTargets } from "./chain/bridge/fuzz-targets.js";
import { certificateTargets } from "./ca/core/fuzz-targets.js";
import { credentialTargets } from "./attestation/anonymous/fuzz-targets.js";
import { custodyTargets } from "./custody/core/fuzz-targets.js";
import { ecdsaTargets } from "./base/crypto/ecdsa/fuzz-targets.js";
import { profileTargets } from "./ca/core/profiles/fuzz-targets.js";
import { replicationTargets } from "./ca/core/replication-targets.js";
import { fleetIssuerTargets } from "./issuer/core/fleet-issuer-targets.js";
import { formerCaTargets } from "./fleet/former-ca/fuzz-targets.js";
import { invitationTargets } from "./invitation/fuzz-targets.js";
import { issuerKeyTargets } from "./issuer/core/key-fuzz-targets.js";
import { drawBytes, mutate, numbers } from "./fuzz-inputs.js";
import { type FuzzTarget, errorsWithoutStacks } from "./fuzz-target.js";
import { protocolTargets } from "./committee/core/fuzz-targets.js";
import { recordTargets } from "./ca/record/fuzz-targets.js";
import { shardTargets } from "./shards/keys/fuzz-targets.js";
import { snapshotTargets } from "./ledger/support/fuzz-targets.js";
import { textTargets } from "./text-targets.js";
import { IS_LONG_RUN } from "./long-run.js";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
/** Number of random and of mutated inputs for each decoder. */
const RUNS = IS_LONG_RUN ? 10_000 : 500;

/** Decoders with a separate test, because their input is not bytes, or they are too slow for this many runs. */
const ATTACKED_ELSEWHERE: Readonly<Record<string, string>> = {
  decodeCommitments: "test/base/crypto/dealing.test.ts",
  decodeElement: "test/custody/core/threshold-oprf.test.ts",
  decodeCredential: "test/attestation/anonymous/scheme.slow.test.ts",
  decodeCredentialKey: "test/attestation/anonymous/scheme.slow.test.ts",
  decodeG2: "test/base/crypto/decoders.slow.test.ts",
  decodeMemberKey: "test/attestation/anonymous/scheme.slow.test.ts",
  decodeNonzeroShare: "test/base/crypto/decoders.slow.test.ts",
  // Covered by `verify` with invalid keys.
  decodePublicKey: "test/base/crypto/bls.slow.test.ts",
  decodeScalar: "test/base/crypto/decoders.slow.test.ts",
  decodeState: "test/committee/core/ceremony/engine.slow.test.ts",
  parseBeaconChain: "test/committee/core/beacon-chain.test.ts",
  parseIdentities: "test/base/runtime/age.medium.test.ts",
  parseDealing: "test/base/crypto/decoders.slow.test.ts",
  parseMeshFile: "test/base/runtime/mesh-file.test.ts",
};

/**
 * Returns the names of all exported decoders of src, except for those of the command line, whose input is from the
 * operator.
 */
function exportedDecoders(): string[] {
  const source = join(root, "src");
  return readdirSync(source, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts") && !/(^|\/)(cli|commands|terminal|demo|local)[/.]/.test(name))
    .flatMap((name) => [
      ...readFileSync(join(source, name), "utf8").matchAll(
        /^export (?:async )?(?:function|const) ((?:decode|parse)\w*|readCertificateFile)/gm,
      ),
    ])
    .map((match) => match[1] as string);
}

function attack({ decode, encode }: FuzzTarget, bytes: Uint8Array): void {
  let value: unknown;
  try {
    value = decode(bytes);
  } catch (error) {
    if (error instanceof SwarmkeepError) return;
    throw new Error(`not a typed error for ${Buffer.from(bytes).toString("hex")}`, { cause: error });
  }
  if (encode === undefined) return;
  const again = encode(value as never);
  if (Buffer.compare(again, bytes) === 0) return;
  expect(Buffer.from(again).toString("hex"), "accepted, and not the one encoding").to.equal(
    Buffer.from(bytes).toString("hex"),
  );
}

describe("decoders with hostile inputs", () => {
  errorsWithoutStacks();

  let targets: readonly FuzzTarget[] = [];
  before(async () => {
    targets = [
      ...formerCaTargets(),
      ...(await certificateTargets()),
      ...protocolTargets,
      ...apiTargets,
      ...bridgeTargets,
      ...(await invitationTargets()),
      ...fleetIssuerTargets,
      ...profileTargets,
      ...replicationTargets,
      ...issuerKeyTargets,
      ...custodyTargets,
      ...ecdsaTargets(),
      ...recordTargets(),
      ...shardTargets,
      ...snapshotTargets(),
      ...credentialTargets,
      ...attestationTargets(),
      ...(await textTargets()),
    ];
  });

  it("include all exported decoders of src", () => {
    const attacked = new Set([...targets.map(({ name }) => name), ...Object.keys(ATTACKED_ELSEWHERE)]);
    expect(exportedDecoders().filter((name) => !attacked.has(name))).to.deep.equal([]);
    const exported = new Set(exportedDecoders());
    expect([...attacked].filter((name) => !exported.has(name))).to.deep.equal([]);
  });

  it("are covered by the tests in the list above", () => {
    for (const [name, file] of Object.entries(ATTACKED_ELSEWHERE)) {
      expect(existsSync(join(root, file)), `${name} in ${file}`).to.equal(true);
    }
  });

  it("accept their samples", () => {
    for (const target of targets) for (const sample of target.samples) attackAccepting(target, sample);
  });

  it(`return for ${RUNS} random and ${RUNS} mutated inputs a value with one encoding, or a typed error`, () => {
    for (const target of targets) {
      const below = numbers([...target.name].reduce((sum, letter) => sum * 31 + letter.charCodeAt(0), 7));
      for (let run = 0; run < RUNS; run++) {
        const sample = target.samples[run % target.samples.length] as Uint8Array;
        attack(target, mutate(sample, below));
        attack(target, drawBytes(below(2 * Math.min(sample.length, 80)), below));
      }
    }
  }).timeout(1_800_000);
});

function attackAccepting(target: FuzzTarget, sample: Uint8Array): void {
  expect(() => target.decode(sample), target.name).not.to.throw();
  attack(target, sample);
}
