/** Implements `connection.swarmkeep`. It keeps no result, because a node can restart or revert during a connection. */
import { BrowserProvider, isError } from "ethers";
import type { NetworkConnection } from "hardhat/types/network";

import { TrustAnchor__factory } from "../../typechain-types/factories/TrustAnchor__factory.js";
import { toHex0x } from "../base/encoding/hex.js";
import type { MeshFile } from "../base/runtime/mesh-file.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { type MeshAddresses, type MeshContracts, contractsAt } from "../ledger/contracts.js";
import { addressesOf } from "../ledger/places.js";
import type { OpenMesh } from "../local/library.js";
import type { TestDeviceOptions } from "../testing/device.js";
import type { TestMesh } from "../testing/mesh.js";
import { NETWORK } from "./config.js";
import { type MeshSource, type NamedNetwork, readSource, sourceOf } from "./mesh-source.js";

type Connection = NamedNetwork & Pick<NetworkConnection<string>, "provider">;

export class ConnectedMesh {
  readonly #connection: Connection;
  readonly #swarmFolder: string;
  /** Newest first. `loadFixture` can return to any of them. */
  readonly #fixtures: MeshAddresses[] = [];

  /** @param swarmFolder the data folder of `hardhat swarm` */
  constructor(connection: Connection, swarmFolder: string) {
    this.#connection = connection;
    this.#swarmFolder = swarmFolder;
  }

  async addresses(): Promise<MeshAddresses> {
    for (const fixture of this.#fixtures) {
      const code = await this.#connection.provider.request({
        method: "eth_getCode",
        params: [fixture.anchor, "latest"],
      });
      if (code !== "0x") return fixture;
    }
    const source = await sourceOf(this.#connection, this.#swarmFolder);
    if (source === undefined) throw this.#noMeshNamed();
    return this.#checkedAddresses(source);
  }

  async contracts(): Promise<MeshContracts> {
    return contractsAt(await this.addresses(), await this.#ethers());
  }

  async openLocal(): Promise<OpenMesh> {
    const source = await sourceOf(this.#connection, this.#swarmFolder);
    if (source?.local === undefined) {
      throw new SwarmkeepError(`the network ${this.#connection.networkName} has no mesh that runs on this machine`, {
        kind: "usage",
        code: "no-local-mesh",
        advice: `Start \`npx hardhat swarm\` and use the network \`${NETWORK}\`, or name the context of \`swarmkeep up\` in the network's setting \`swarmkeep\`.`,
      });
    }
    await this.#checkedAddresses(source);
    const { openLocalMesh } = await import("../local/library.js");
    return openLocalMesh(source.local.folder);
  }

  async deployFixture(options?: TestDeviceOptions): Promise<TestMesh> {
    const { deployTestMesh } = await import("../testing/mesh.js");
    const mesh = await deployTestMesh(this.#connection.provider, options);
    this.#fixtures.unshift(mesh.addresses);
    return mesh;
  }

  /** Returns the mesh's current addresses, as the connection's own node has them. */
  async #checkedAddresses(source: MeshSource): Promise<MeshAddresses> {
    const mesh = await readSource(source);
    const provider = await this.#ethers(source);
    const { networkName } = this.#connection;
    const { chainId } = await provider.getNetwork();
    const details = { network: networkName, path: source.file, anchor: mesh.anchor };
    const otherwise = "Check the network's `url` and its setting `swarmkeep` in hardhat.config.ts.";
    if (chainId !== mesh.chainId) {
      const message = `the mesh of ${source.file} is on chain ${mesh.chainId}, but the network ${networkName} is chain ${chainId}`;
      throw new SwarmkeepError(message, { kind: "usage", code: "wrong-chain", advice: otherwise, details });
    }
    if (await hasAnchor(provider, mesh)) return addressesOf(mesh.anchor, provider, mesh);
    throw new SwarmkeepError(`the mesh of ${source.file} is not on the chain of the network ${networkName}`, {
      kind: "environment",
      code: "mesh-not-on-chain",
      advice: source.local
        ? `The node was restarted, or is another one. Stop it and start \`${source.local.command}\`, or correct the network's \`url\`.`
        : otherwise,
      details,
    });
  }

  async #ethers(source?: MeshSource): Promise<BrowserProvider> {
    const { provider, networkName } = this.#connection;
    const chainId: unknown = await provider.request({ method: "eth_chainId" }).catch((cause: unknown) => {
      throw new SwarmkeepError(`the node of the network ${networkName} does not answer`, {
        kind: "network",
        code: "network-unreachable",
        advice: source?.local
          ? `Start \`${source.local.command}\` in another terminal, and leave it running.`
          : "Check that the node is running, and the network's `url` in hardhat.config.ts.",
        details: { network: networkName },
        cause,
      });
    });
    // Disable the cache, whose responses would be stale after a test reverts to a snapshot.
    return new BrowserProvider(provider, BigInt(String(chainId)), { cacheTimeout: -1, staticNetwork: true });
  }

  #noMeshNamed(): SwarmkeepError {
    const { networkName, networkConfig } = this.#connection;
    return new SwarmkeepError(`the network ${networkName} has no mesh`, {
      kind: "usage",
      code: "no-mesh-named",
      advice:
        networkConfig.type === "http"
          ? 'Name it in the network\'s settings in hardhat.config.ts: `swarmkeep: { context: "NAME" }` or `swarmkeep: { mesh: "mesh.json" }`.'
          : `Start \`npx hardhat swarm\` and use \`npx hardhat ... --network ${NETWORK}\`. In a test, first call \`swarmkeep.deployTestMesh()\` of this connection.`,
      details: { network: networkName },
    });
  }
}

/** Compares the mesh id, since a restarted chain may have another contract, or another mesh, at the same address. */
async function hasAnchor(provider: BrowserProvider, { anchor, meshId }: MeshFile): Promise<boolean> {
  try {
    return (await TrustAnchor__factory.connect(anchor, provider).meshId()) === toHex0x(meshId);
  } catch (error) {
    if (isError(error, "BAD_DATA") || isError(error, "CALL_EXCEPTION")) return false;
    throw error;
  }
}
