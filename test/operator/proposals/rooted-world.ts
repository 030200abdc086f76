/** A mesh with all real contracts of this source and its root CA, for commands that the root signs. */
import { p256 } from "@noble/curves/nist.js";

import { createRootCertificate } from "../../../src/base/encoding/x509/x509-root.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { withSender } from "../../../src/committee/client/ledger.js";
import { readMeshState } from "../../../src/committee/client/mesh-state.js";
import type { Projection } from "../../../src/ledger/projection.js";
import type { TransactionSender } from "../../../src/ledger/sender.js";
import type { RootAuthority } from "../../../src/operator/mesh/root-ca.js";
import { walletOf } from "../../committee/client/mesh-ledger.js";
import { type Mesh, ROOT_SECRET } from "../../contracts/mesh.js";
import { move, register } from "../../contracts/move-fixture.js";
import { release4 } from "../../contracts/releases.js";
import { World } from "./world.js";

export async function rootOf(secret: Uint8Array): Promise<RootAuthority> {
  const key = { type: KEY_TYPE.p256, bytes: p256.getPublicKey(secret, true) };
  const sign = async (message: Uint8Array): Promise<Uint8Array> => p256.sign(message, secret);
  const terms = { commonName: "Test root", serial: Uint8Array.of(1), notBefore: 1, notAfter: 4_000_000_000 };
  const certificate = await createRootCertificate({ key, ...terms, sign });
  return {
    certificate,
    key,
    keptIn: "file",
    openOther: () => Promise.reject(new Error("the folder has one root")),
    folder: "",
    sign: (_, message) => sign(message),
  };
}

/** The fixtures put a committee into office at a real key ceremony only by a move, so this mesh has moved once. */
export class RootedWorld extends World {
  current!: Mesh;
  root!: RootAuthority;
  #snapshot!: { restore(): Promise<void> };

  async found(): Promise<void> {
    await this.open(release4);
    this.current = await move(this.mesh);
    for (const i of [3, 4, 5]) await register(this.current, i);
    await this.reopen();
    this.root = await rootOf(ROOT_SECRET);
    this.ledger = { ...this.ledger, mesh: { ...this.ledger.mesh, rootCertificate: this.root.certificate } };
    this.#snapshot = await this.mesh.on.networkHelpers.takeSnapshot();
  }

  reset(): Promise<void> {
    return this.#snapshot.restore();
  }

  /** Runs `work` with account number `i` of the chain. */
  as<T>(i: number, work: (sender: TransactionSender) => Promise<T>): Promise<T> {
    return withSender(this.ledger.endpoint, walletOf(i), work);
  }

  async projection(): Promise<Projection> {
    return (await readMeshState(this.ledger, { contracts: ["registry", "groupKeys", "rewards"] })).projection;
  }
}
