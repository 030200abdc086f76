/** Founds a consortium of four sites with the commands of docs/options/consortium.md. Devices and the registrar are on a fifth host. */
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { readMeshFile, writeMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { type RegistrarFolder, openSharedRegistrar } from "../../../src/fleet/registrar-folder.js";
import { CHAIN_PARAMETERS } from "../../../src/committee/client/chains.js";
import { type MeshParameters, formatParameters } from "../../../src/committee/client/parameters.js";
import { SCOPE } from "../devices.js";
import { SlowNetwork } from "../network/slow-network.js";
import { command, succeed } from "../processes.js";
import { PASSPHRASE, eventually } from "../waiting.js";
import type { Recorder } from "./history.js";
import { SITES } from "./plan.js";
import { Site } from "./site.js";

/** The preset with shorter times, so that heads can expire, and phases and epochs can end, during a fault. */
export const PARAMETERS: MeshParameters = {
  ...CHAIN_PARAMETERS.consortium,
  headSeconds: 10,
  headLifetimeSeconds: 40,
  // With 0, each rotation would wait for 64 blocks.
  finalityBlocks: 1,
  epochSeconds: 60,
  phaseSeconds: 24,
  probationSeconds: 60,
  probationHeads: 1,
  probesPerEpoch: 3,
};

export interface Consortium {
  readonly network: SlowNetwork;
  readonly sites: readonly Site[];
  /** The file with which all nodes start. */
  readonly chainFile: string;
  /** Its mesh file lists the endpoints of all sites. */
  readonly registrar: RegistrarFolder;
}

const hostsFile = (): string => join(tmpdir(), "hosts");

/** Writes the current addresses of the sites into the file that the campaign's mount namespace has as /etc/hosts. */
export function publishAddresses(sites: readonly Site[]): Promise<void> {
  const lines = sites.map(({ host, hostName }) => `${host.address} ${hostName}\n`);
  return writeFile(hostsFile(), `127.0.0.1 localhost\n${lines.join("")}`);
}

export interface FoundingOptions {
  /** Whether the sites have host names. */
  readonly hasNames?: boolean;
  /** Whether the mesh is the manual's: it has the preset's times, and each validator reads only its own node. */
  readonly isPlain?: boolean;
}

export async function foundConsortium(
  folder: string,
  recorder: Recorder,
  { hasNames = false, isPlain = false }: FoundingOptions,
): Promise<Consortium> {
  const network = await SlowNetwork.open(1 + SITES.length, { roundTripMilliseconds: 0, lossPercent: 0 });
  const [founder, registrar] = [join(folder, "founder"), join(folder, "registrar")];
  const [chainFile, meshFile] = [join(founder, "chain.json"), join(founder, "mesh.json")];
  const sites = SITES.map(
    (number) => new Site(number, network.host(1 + number), folder, chainFile, recorder, hasNames),
  );
  if (hasNames) {
    await publishAddresses(sites);
    await network.host(1).run("mount", ["--bind", hostsFile(), "/etc/hosts"]);
  }
  await Promise.all([
    succeed(["mesh", "init", "--data", founder, "--chain=consortium", "--fast-keystore"]),
    succeed(["fleet", "init", "--data", registrar, "--scope", SCOPE, "--indexes=1000000", "--fast-keystore"]),
    ...sites.map((site) => site.create()),
  ]);
  if (!isPlain) await writeFile(join(founder, "mesh-parameters.json"), formatParameters(PARAMETERS));

  const members = sites.map(({ data }) => join(data, "member.json"));
  const inputs = ["--member", ...members, "--initial-grant", join(registrar, "initial-grant.json")];
  const words = ["mesh", "found", "--data", founder, ...inputs, "--confirmations=1", "--wait=4m", "--yes"];
  const founding = command(words, {}, sites[0]?.host).ended.then(({ code, stderr }) => {
    if (code !== 0) throw new Error(`the founding ended with ${code}: ${stderr}`);
  });
  const written = (path: string) =>
    Promise.race([founding, eventually(`${path} exists`, async () => existsSync(path) || undefined, 240)]);
  await written(chainFile);
  for (const site of sites) site.node.start();
  await written(meshFile);
  const mesh = await readMeshFile(meshFile);
  const remote = { ...mesh, rpc: sites.map(({ rpc }) => rpc), ownNode: false };
  for (const site of sites) {
    // Three validators trust their own node, as by default. The last one asks all nodes.
    const faultable = site === sites.at(-1) ? remote : { ...mesh, rpc: [site.rpc] };
    await writeMeshFile(site.meshFile, isPlain ? mesh : faultable);
    site.validator.start();
  }
  await founding;
  await writeMeshFile(join(registrar, "mesh.json"), remote);
  await Promise.all(sites.map(({ data, backup }) => succeed(["backup", "--data", data, "--out", backup])));
  return { network, sites, chainFile, registrar: await openSharedRegistrar(registrar, PASSPHRASE) };
}
