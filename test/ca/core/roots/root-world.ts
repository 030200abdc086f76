/** A ledger on which the root changes, and a validator's real books that follow it. The test holds all keys. */
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";

import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { decodeX509Certificate } from "../../../../src/base/encoding/x509/x509.js";
import { createCrossCertificate } from "../../../../src/base/encoding/x509/x509-root.js";
import { publicKeyStruct } from "../../../../src/ledger/points.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { statementDigest } from "../../../../src/base/statements/eip712.js";
import { decodeBundle, encodeBundle } from "../../../../src/ca/core/bundle.js";
import {
  type RootHistoryFields,
  encodeHistoryBody,
  encodeRootHistory,
  historyToSign,
} from "../../../../src/ca/core/roots/root-history.js";
import { renewedCertificate, successionValues } from "../../../../src/ca/core/roots/root-steps.js";
import { currentBundle } from "../../../../src/ca/node/issuing/bundle.js";
import { RootStore } from "../../../../src/ca/node/issuing/root-store.js";
import { halvesOf } from "../../../../src/operator/mesh/root-state.js";
import { type Succession, successionDigest } from "../../../../src/committee/core/succession.js";
import { applierTo } from "../../../ledger/support/events.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";
import {
  type Holder,
  NOW,
  ed25519Holder,
  externalAad,
  facts,
  identify,
  makeRoot,
  meshId,
  p256Holder,
  seed,
} from "../fixtures.js";

export const YEAR = 365 * 86_400;

export interface TestRoot extends Holder {
  readonly certificate: Uint8Array;
}

export async function testRoot(name: string, years: number): Promise<TestRoot> {
  const holder = p256Holder(name);
  return { ...holder, certificate: await makeRoot(holder, { notBefore: NOW - 100, notAfter: NOW + years * YEAR }) };
}

export function group(generation: number, owner = "committee") {
  const [secret, { key, sign }] = [
    seed(`${owner} ${generation}`).fill(0, 0, 1),
    ed25519Holder(`${owner} ${generation}`),
  ];
  return { generation, secret, sign, keys: { bls: blstBls.publicKey(secret), ed25519: key.bytes } };
}
type Group = ReturnType<typeof group>;

export function cross({ certificate: root, sign }: TestRoot, { generation, keys }: Group): Promise<Uint8Array> {
  return createCrossCertificate({
    ...decodeX509Certificate(root, "root"),
    root,
    facts: { ...facts, generation, keys },
    sign,
  });
}

export function link(from: Group, { generation, keys }: Group, since = NOW): Succession {
  const terms = { generation, ceremony: generation, ...keys, since };
  return { ...terms, signature: blstBls.sign(from.secret, successionDigest(terms, externalAad)) };
}

export function step(old: Holder, { certificate }: TestRoot, number = 1, domain = externalAad, isSpare = false) {
  const values = successionValues(number, decodeX509Certificate(certificate, "root"), isSpare);
  return { certificate, isSpare, signature: old.sign(statementDigest(domain, "RootSuccession", values)) };
}

export async function rootWorld() {
  const [first, folder, projection] = [await testRoot("first", 10), await scratchFolder(), new Projection()];
  const mesh = identify(projection, first.certificate);
  const roots = await RootStore.open(join(folder, "history"), projection, mesh);
  const [apply, successions] = [applierTo(projection), [] as Succession[]];
  let generation = 0;
  const world = {
    first,
    root: first,
    folder,
    mesh,
    roots,
    apply,
    projection,
    rootFingerprint: sha256(first.certificate),
    async bundle(isWhole = true): Promise<Uint8Array> {
      const served = await currentBundle(
        projection,
        { roots, listPath: join(folder, "list") },
        isWhole ? roots.signed : undefined,
      );
      return encodeBundle({ ...decodeBundle(served), ...(successions.length > 0 && { successions }) });
    },
    async certify(): Promise<Uint8Array> {
      const certificate = toHex0x(await cross(world.root, group(generation)));
      apply("anchor", "KeysCertified", { generation: BigInt(generation), certificate });
      const message = roots.toSign(generation);
      if (message !== undefined) await roots.take(generation, group(generation).sign(message));
      return world.bundle();
    },
    /** Puts the keys of a generation into office, without a succession or a certificate. */
    takeOffice(next: number): void {
      const { keys } = group((generation = next));
      apply("groupKeys", "OfficeTaken", {
        generation: BigInt(generation),
        blsKey: publicKeyStruct(keys.bls),
        edKey: toHex0x(keys.ed25519),
      });
    },
    rekey(): Promise<Uint8Array> {
      world.takeOffice(generation + 1);
      if (generation > 1) successions.push(link(group(generation - 1), group(generation)));
      return world.certify();
    },
    async renew(years: number): Promise<Uint8Array> {
      const certificate = await renewedCertificate(roots.onLedger.current, NOW + years * YEAR, world.root.sign);
      apply("anchor", "RootRenewed", { certificate: toHex0x(certificate) });
      world.root = { ...world.root, certificate };
      return world.certify();
    },
    replace(next: TestRoot, overlapUntil = NOW + YEAR, isSpare = false): Promise<Uint8Array> {
      const [r, s] = halvesOf(
        step(world.root, next, roots.onLedger.replaced.length + 1, externalAad, isSpare).signature,
      );
      apply("anchor", "RootReplaced", { certificate: toHex0x(next.certificate), isSpare, r, s, overlapUntil });
      world.root = next;
      return world.certify();
    },
    /** Returns a bundle that the ledger does not have, in which `last` certifies `groups`. */
    async forge(
      steps: RootHistoryFields["steps"],
      last: TestRoot,
      signer = group(1),
      groups = [group(1)],
      earlier: Group[] = [],
      { certificate: root }: TestRoot = first,
    ) {
      const body = encodeHistoryBody({
        generation: signer.generation,
        sequence: 1_000,
        steps,
        earlier: earlier.map((one) => ({ generation: one.generation, ...one.keys })),
        overlapUntil: 0,
        formerCross: null,
      });
      const rootHistory = encodeRootHistory(body, signer.sign(historyToSign(body, root, externalAad)));
      const crossCertificates = await Promise.all(groups.map((one) => cross(last, one)));
      return encodeBundle({ root, rootHistory, crossCertificates, committeeList: undefined });
    },
  };
  apply("anchor", "GenesisAccepted", { meshId: toHex0x(meshId) });
  await world.rekey();
  return world;
}
