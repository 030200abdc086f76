/** The committee module of a validator in this process, on real contracts and with its own server. */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { Wallet, getBytes, id } from "ethers";

import { formatEndpoint } from "../../../../src/base/net/endpoint.js";
import { startServer } from "../../../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { systemClock } from "../../../../src/base/runtime/clock.js";
import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import type { MeshFile } from "../../../../src/base/runtime/mesh-file.js";
import { createMetrics } from "../../../../src/base/runtime/metrics.js";
import { LIGHT_KDF, openSealer } from "../../../../src/base/runtime/sealed-file.js";
import { callerOf } from "../../../../src/ca/node/callers.js";
import { type MeshLedger, openMeshLedger } from "../../../../src/committee/client/ledger.js";
import { encodeState } from "../../../../src/committee/core/ceremony/state.js";
import { type CommitteeModule, openCommittee } from "../../../../src/committee/node/index.js";
import { meshContext } from "../../../../src/committee/node/mesh-context.js";
import type { DaemonHost, MemberHost } from "../../../../src/committee/node/module.js";
import { guardedRoutes } from "../../../../src/committee/node/network/access.js";
import { ensureRegistered } from "../../../../src/committee/node/office/membership.js";
import type { TermHooks } from "../../../../src/committee/node/office/office.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import type { ValidatorKeys } from "../../../../src/committee/node/validator-keys.js";
import { logsOfPlaces, placesDecoder } from "../../../../src/ledger/mesh-history.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { TransactionSender } from "../../../../src/ledger/sender.js";
import { beginSnapshot, restoreSnapshot } from "../../../../src/ledger/snapshot-making.js";
import { decodeSnapshot } from "../../../../src/ledger/snapshot.js";
import { LedgerSource } from "../../../../src/ledger/source.js";
import { UNHURRIED } from "../../../base/net/unhurried.js";
import { onClose } from "../../../base/net/server-fixture.js";
import { type CeremonyMesh, present } from "../../../contracts/ceremony-fixture.js";
import { serve } from "../../../ledger/support/serve.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";

export class TestValidator {
  readonly keys: ValidatorKeys;
  readonly folder: string;
  /** Folder of its ceremonies' state. */
  readonly ceremonies: string;
  status = new SigningStatus(new Projection());
  hooks: readonly TermHooks[] = [];
  /** The error of the last step, if it failed. */
  failure: unknown;
  readonly #ledger: MeshLedger;
  readonly #source: LedgerSource;
  #module: CommitteeModule | undefined;
  #atEnd: (() => Promise<void> | void)[] = [];

  private constructor(ledger: MeshLedger, folder: string, keys: ValidatorKeys) {
    [this.#ledger, this.folder, this.keys] = [ledger, folder, keys];
    this.ceremonies = join(folder, "ceremonies");
    this.#source = new LedgerSource({ endpoints: [ledger.endpoint], ownNode: true, finalityBlocks: 0 });
  }

  static async create(ledger: MeshLedger, wallet: Wallet): Promise<TestValidator> {
    const folder = await scratchFolder();
    await mkdir(join(folder, "ceremonies"));
    const sealer = await openSealer(join(folder, "sealing.json"), "correct horse", LIGHT_KDF);
    const blsSecret = getBytes(id(wallet.address)).fill(0, 0, 1);
    const tls = await tlsIdentity(await generateTlsKey());
    return new TestValidator(ledger, folder, { wallet, sealer, blsSecret, tls });
  }

  /** Returns this validator as restored from a backup, which has its keys, but no share and no later lease. */
  async restored(): Promise<TestValidator> {
    const folder = await scratchFolder();
    await mkdir(join(folder, "ceremonies"));
    return new TestValidator(this.#ledger, folder, this.keys);
  }

  get term(): CommitteeModule["term"] {
    return present(this.#module, "running module").term;
  }

  /** Starts from its folder, and registers its server. @param from the validator whose snapshot replaces old events */
  async start(from?: TestValidator): Promise<void> {
    const { mesh, addresses, places, endpoint, contracts } = this.#ledger;
    const { keys } = this;
    const projection = new Projection();
    const signingStatus = (this.status = new SigningStatus(projection));
    const atEnd = (step: () => Promise<void> | void): void => void this.#atEnd.push(step);
    const context = meshContext(mesh.meshId, mesh.chainId, addresses, places);
    const sender = new TransactionSender({ endpoint, wallet: keys.wallet, pollMs: 20 });
    atEnd(() => sender.close());
    const [identity, log, bls] = [keys.tls, silentLogger, blstBls];
    const file = (name: string): string => join(this.folder, name);
    const folder = {
      path: this.folder,
      file,
      folder: (name: string) => mkdir(file(name), { recursive: true }).then(() => file(name)),
    };
    // Fixtures advance the chain's time, and a daemon signs only if its clock agrees with that time.
    const ahead = 1000 * (await this.#source.finalised()).timestamp - Date.now();
    const clock = { ...systemClock, now: () => Date.now() + ahead };
    const host = { folder, identity, projection, clock, log, atEnd };
    // One object, since TLS contexts are cached by its identity.
    const credentials = { key: identity.key, chain: [identity.certificate] };
    const member = {
      context,
      signingStatus,
      source: this.#source,
      sender,
      keys,
      account: keys.wallet.address,
      channel: {
        credentials: () => credentials,
        servers: { judgeOf: () => () => undefined },
      },
      bls,
      checks: { bls, device: nativeSignatures },
      metrics: createMetrics(false),
      term: () => this.term,
    };
    const parts = { hooks: () => this.hooks, isEligible: () => true };
    this.#module = await openCommittee(host as unknown as DaemonHost, member as unknown as MemberHost, parts);
    await this.#module.instanceLease.expectAlone(undefined);
    const calling = { context, ledger: signingStatus, signatures: nativeSignatures, nowSeconds: () => 0 };
    const routes = guardedRoutes(this.#module.routes, {
      identify: (peer) => callerOf(calling, peer),
      status: signingStatus,
    });
    const server = await startServer({ port: 0, identity, routes, log, limits: UNHURRIED });
    atEnd(() => server.close(0));
    if (from !== undefined) await this.#restore(from);
    await this.read();
    signingStatus.silence = undefined;
    const settings = { endpoint: formatEndpoint(server), scope: "geo:u33db" };
    const { provider } = endpoint;
    await ensureRegistered({
      context,
      projection,
      registry: contracts.registry,
      provider,
      sender,
      keys,
      settings,
      bls,
      log,
    });
  }

  /** Applies the events up to the newest block, which counts as final. */
  async read(): Promise<void> {
    const { places } = this.#ledger;
    const block = await this.#source.finalised();
    const next = (this.status.finalised?.number ?? -1) + 1;
    const logs = await logsOfPlaces(places.all, (...range) => this.#source.logs(...range), next, block.number);
    for (const event of logs.map(placesDecoder(places))) this.status.projection.apply(event);
    this.status.finalised = block;
  }

  /** Processes the newest block. As in the daemon, a failure does not stop it. */
  async step(): Promise<void> {
    await this.read();
    this.failure = undefined;
    try {
      await this.#module?.onFinalised?.(present(this.status.finalised, "block"));
    } catch (error) {
      this.failure = error;
    }
  }

  async stop(): Promise<void> {
    for (const step of this.#atEnd.splice(0).reverse()) await step();
  }

  async #restore({ status }: TestValidator): Promise<void> {
    const { mesh, places } = this.#ledger;
    const { projection, finalised } = status;
    const scope = {
      meshId: projection.genesis?.meshId ?? "",
      chainId: mesh.chainId,
      anchor: mesh.anchor,
      attestationLog: undefined,
    };
    const sources = { projection, source: this.#source, places, scope };
    const complete = present(await beginSnapshot(sources, present(finalised, "block")), "snapshot");
    restoreSnapshot(this.status.projection, decodeSnapshot((await complete()).content));
    this.status.finalised = finalised;
  }
}

/** Starts a validator for each member of the first committee, with its share. `closeAll` stops them. */
export async function startCommittee(mesh: CeremonyMesh) {
  const served = await serve(mesh.chain.provider);
  onClose(() => served.close());
  const file = { rpc: [served.url], ownNode: true, chainId: 31337n, meshId: mesh.meshId, deployedBlock: 0 };
  const ledger = await openMeshLedger({ ...file, anchor: mesh.anchor.target } as unknown as MeshFile);
  onClose(() => ledger.close());
  const validators: TestValidator[] = [];
  const { outcomeHash, shares } = present(mesh.incumbents, "committee").derived;
  for (const [i, { wallet }] of mesh.seated.entries()) {
    const validator = await TestValidator.create(ledger, new Wallet(wallet.privateKey));
    onClose(() => validator.stop());
    validators.push(validator);
    const held = { seat: i + 1, outcomeHash, shares: present(shares.get(i + 1), "share") };
    const sealed = validator.keys.sealer.seal("ceremony 1", encodeState({ ceremony: 1n, attempt: 1, held }));
    await writeFile(join(validator.ceremonies, "1.sealed"), sealed);
    await validator.start();
  }
  return { ledger, validators };
}
