/** An operator's folder and four validators' stores in one process. Plain keys stand in for the swarm's. */
import { mkdir } from "node:fs/promises";
import { join } from "node:path";

import { p256 } from "@noble/curves/nist.js";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { decodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { createCrossCertificate } from "../../../src/base/encoding/x509/x509-root.js";
import { RemoteError } from "../../../src/base/net/error-body.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { LIGHT_KDF, type Sealer, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import type { DocumentHolder } from "../../../src/operator/issuer/document-holders.js";
import { IssuerOperator } from "../../../src/operator/issuer/issuer-operator.js";
import type { OperatedMesh } from "../../../src/operator/issuer/operated-mesh.js";
import { COMPANY_PATH, companyChainKind } from "../../../src/ca/core/company/company-chain.js";
import type { IssuerChain } from "../../../src/issuer/core/chain.js";
import { type ChainTrust, firstRootCrlKind } from "../../../src/ca/core/roots/document-kinds.js";
import { CHAIN_PATH } from "../../../src/ca/core/roots/document-paths.js";
import { chainKind } from "../../../src/issuer/core/chain-kind.js";
import { ISSUER_KEY_PATH } from "../../../src/issuer/core/key-messages.js";
import { encodeIssuerRecords, recordToSign } from "../../../src/issuer/core/record.js";
import { RootDocument } from "../../../src/ca/node/roots/root-document.js";
import { type RootAuthority, createRoot } from "../../../src/operator/mesh/root-ca.js";
import { plainKey } from "../../issuer/core/made-chain.js";

export const DAY = 86_400;
export const MESH_ID = new Uint8Array(32).fill(7);
export const CRL_LIFETIME = 1_800;
const EXTERNAL_AAD = new Uint8Array(32).fill(9);

const blsSecret = (generation: number): Uint8Array => new Uint8Array(32).fill(generation, 1);
/** The key that the committee generates for an issuer number. */
export const issuerKey = (number: number) => plainKey(100 + number);

/** Returns the body of the records' route. @param signer generation whose key signs */
export function recordsOf(number: number, generation: number, { signer = generation, key = issuerKey(number) } = {}) {
  const point = p256.getPublicKey(key.secret, false);
  const record = { number, generation, epoch: 1, commitments: [point, point] };
  const signature = blstBls.sign(blsSecret(signer), recordToSign(EXTERNAL_AAD, record));
  return encodeIssuerRecords([{ ...record, signature }]);
}

let sealer: Sealer | undefined;

/** @param makeRoot creates the first root in the operator's folder; by default with a sealed key */
export async function operatorWorld(folder: string, makeRoot?: (path: string) => Promise<RootAuthority>) {
  const path = join(folder, "operator");
  await mkdir(path, { recursive: true });
  sealer ??= await openSealer(join(folder, "seal.json"), "passphrase", LIGHT_KDF);
  const state = {
    now: Math.floor(Date.now() / 1000),
    generation: 1,
    hasOpenAdmission: false,
    /** Positions of the validators that do not answer. */
    down: new Set<number>(),
    records: (number: number, _position: number): Uint8Array => recordsOf(number, state.generation),
    /** Receives each record that the operator sends to a validator, and refuses it by throwing. */
    onRecord: (_position: number, _record: Uint8Array): void => undefined,
    /** Called before each request, and before and after each signature of the first root. */
    names: [] as readonly string[],
    onEffect: (): void => undefined,
  };
  const made = await (makeRoot?.(path) ?? createRoot(path, sealer, "First root", state.now - DAY));
  const root: RootAuthority = {
    ...made,
    async sign(name, message) {
      state.onEffect();
      const signature = await made.sign(name, message);
      state.onEffect();
      return signature;
    },
  };
  const trust: ChainTrust = { meshId: MESH_ID, rootCertificate: root.certificate };
  const validators = await Promise.all(
    [0, 1, 2, 3].map(async (position) => ({
      chain: await RootDocument.open(chainKind(trust, nativeSignatures), join(folder, `chain-${position}`)),
      list: await RootDocument.open(firstRootCrlKind(trust, nativeSignatures), join(folder, `list-${position}`)),
      company: await RootDocument.open(companyChainKind(trust, nativeSignatures), join(folder, `company-${position}`)),
    })),
  );
  const holders = validators.map(({ chain, list, company }, position): DocumentHolder => ({
    account: `${position}`,
    endpoint: `validator-${position}`,
    isInOffice: true,
    async request(route, body) {
      state.onEffect();
      if (state.down.has(position)) throw new Error("no connection");
      if (route === ISSUER_KEY_PATH.records) {
        state.onRecord(position, body as Uint8Array);
        return encodeCbor(null);
      }
      const store = { [CHAIN_PATH.chain]: chain, [CHAIN_PATH.firstRootCrl]: list, [COMPANY_PATH.chain]: company }[
        route.replace(/\?.*/, "")
      ];
      if (store === undefined) {
        const number = Number(route.split("/").at(-1));
        const { wanted, issuers = [] } = chain.current() ?? {};
        const isKnown = wanted === number || issuers.some((one) => one.number === number);
        return isKnown ? state.records(number, position) : encodeIssuerRecords([]);
      }
      const stored = body === undefined ? store.current() : await store.take(body);
      if (stored !== undefined) return stored.encoded;
      throw new RemoteError("there is none", { status: 404, kind: "usage", code: "no-root-document", advice: "" });
    },
  }));
  async function crossCertificate(generation: number) {
    const address = new Uint8Array(20);
    const keys = { bls: blstBls.publicKey(blsSecret(generation)), ed25519: new Uint8Array(32).fill(generation) };
    const places = { anchor: address, registry: address, revocationList: address };
    const encoded = await createCrossCertificate({
      ...decodeX509Certificate(root.certificate, "root"),
      root: root.certificate,
      facts: { generation, keys, meshId: MESH_ID, chainId: 1n, ...places },
      serial: new Uint8Array(16).fill(generation),
      sign: (tbs) => made.sign("cross", tbs),
    });
    return decodeX509Certificate(encoded, "cross");
  }
  const mesh = (): OperatedMesh => {
    const { generation, hasOpenAdmission } = state;
    const keys = { bls: blstBls.publicKey(blsSecret(generation)) };
    const hosts = { dns: ["localhost"], ip: [Uint8Array.of(127, 0, 0, 1)] };
    const crlUrl = "http://localhost/crl/mesh.crl";
    return {
      ...trust,
      quorum: quorumOf(4),
      generation,
      hasOpenAdmission,
      freshnessSeconds: CRL_LIFETIME,
      outageBudgetSeconds: 0,
      holders,
      currentHolders: async () => holders,
      keys: async () => ({ generation, keys, externalAad: EXTERNAL_AAD, hosts, names: state.names, crlUrl }),
      crossCertificates: async (wanted) => (wanted > generation ? [] : [await crossCertificate(wanted)]),
    };
  };
  const keeper = { folder: { path }, root, sealer };
  return {
    state,
    path,
    keeper,
    trust,
    mesh,
    validators,
    crossCertificate,
    /** A new run of a command. */
    operator: (own = keeper) => new IssuerOperator({ keeper: own, mesh: mesh(), now: () => state.now, patience: 0 }),
    /** The chain of the first validator. */
    served: () => validators[0]?.chain.current() as IssuerChain,
  };
}

export type OperatorWorld = Awaited<ReturnType<typeof operatorWorld>>;
