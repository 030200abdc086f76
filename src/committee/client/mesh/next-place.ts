/**
 * The contracts to which a mesh moves: deployed for the same root key and nonce, with a genesis signed by the root CA.
 */
import { TrustAnchor__factory } from "../../../../typechain-types/factories/TrustAnchor__factory.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { type MeshAddresses, addressesAt } from "../../../base/ledger/contracts.js";
import { NEWEST_RELEASE, releaseOf } from "../../../base/ledger/release.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { expectDeployable, expectFunds } from "./deployment-checks.js";
import { deployContracts } from "./deployment.js";
import { genesisCall, rootCoordinates } from "./founding.js";
import { type MeshLedger, withSender } from "../ledger.js";
import type { OperatorFolder } from "./operator-folder.js";
import { type MeshParameters, formatParameters, parametersAt, parseParameters } from "./parameters.js";

export interface NextPlace {
  readonly addresses: MeshAddresses;
  readonly parameters: MeshParameters;
}

export interface PlaceOptions {
  readonly parameters?: { readonly values: MeshParameters; readonly path: string } | undefined;
  readonly confirmations?: number | undefined;
  readonly say: (text: string) => void;
}

/** Parameters fixed when the move began, and the contracts once they are deployed. */
interface MoveState {
  /** The previous anchor. */
  readonly from: string;
  readonly parameters: MeshParameters;
  readonly addresses?: MeshAddresses;
}

const STATE_FILE = "move.json";

/**
 * Completes deployment and genesis.
 * @throws SwarmkeepError `move-begun` if the move began with other parameters, `bad-parameters`, `no-funds`,
 * `root-signature-needed`
 */
export async function preparePlace(
  operator: OperatorFolder,
  ledger: MeshLedger,
  options: PlaceOptions,
): Promise<NextPlace> {
  const { endpoint, places } = ledger;
  const named = places.next?.addresses;
  if (named !== undefined) {
    const anchor = TrustAnchor__factory.connect(named.anchor, endpoint.provider);
    return { addresses: named, parameters: await parametersAt(anchor) };
  }
  const state = await decided(operator, ledger, options);
  const { parameters } = state;
  // Contracts that an earlier version of this program deployed are replaced as long as the swarm has not named them.
  const kept = state.addresses;
  const isNewest = kept !== undefined && (await releaseOf(kept.anchor, endpoint.provider)) === NEWEST_RELEASE;
  const addresses = isNewest ? kept : await deploy(operator, ledger, state, options);
  const anchor = TrustAnchor__factory.connect(addresses.anchor, endpoint.provider);
  if ((await anchor.start()) === 0n) {
    const { registry, ceremony, groupKeys, fleets, revocations, rotation } = addresses;
    const contracts = { registry, ceremony, groupKeys, fleets, revocations, rotation };
    const meshId = toHex0x(ledger.mesh.meshId);
    // Members and registrars are copied with the records.
    const document = { meshId, contracts, parameters, members: [], registrars: [] };
    const name = `genesis-${addresses.anchor.slice(2, 10).toLowerCase()}`;
    const genesis = await genesisCall(operator, endpoint, addresses, document, name);
    if (genesis !== undefined) {
      await withSender(endpoint, operator.wallet, (sender) => sender.send(genesis));
    }
    options.say("genesis      signed by the root CA and accepted by the new trust anchor");
  }
  return { addresses: await addressesAt(addresses.anchor, endpoint.provider), parameters };
}

/** Returns the parameters of the move, which are fixed when it begins. */
async function decided(
  operator: OperatorFolder,
  ledger: MeshLedger,
  { parameters: given, say }: PlaceOptions,
): Promise<MoveState> {
  const path = operator.folder.file(STATE_FILE);
  const { anchor: from } = ledger.addresses;
  const content = await readIfPresent(path, 65_536);
  const begun = content === undefined ? undefined : parseState(content, path);
  if (begun?.from === from) {
    if (given === undefined || formatParameters(given.values) === formatParameters(begun.parameters)) return begun;
    throw new SwarmkeepError("this move began with other parameters", {
      kind: "usage",
      code: "move-begun",
      advice: `Omit --parameters to continue with them, or remove ${path} to deploy other contracts.`,
    });
  }
  const current = await parametersAt(ledger.contracts.anchor);
  // The last size decided by the swarm.
  const committeeSize = Number(await ledger.contracts.rotation.seats());
  const parameters = given?.values ?? { ...current, committeeSize };
  const lasting = ["tickSeconds", "certificatePeriodSeconds"] as const;
  const changed = lasting.find((name) => parameters[name] !== current[name]);
  if (changed !== undefined) {
    const message = `${given?.path}: ${changed} is ${parameters[changed]}, but the mesh's value ${current[changed]} cannot change`;
    throw new SwarmkeepError(message, {
      kind: "usage",
      code: "bad-parameters",
      advice: "Heads and certificates are numbered by it: restore the value.",
      details: { parameter: changed },
    });
  }
  await expectDeployable(ledger.endpoint, { parameters, path: given?.path ?? "the mesh's parameters", onWait: say });
  return keep(operator, { from, parameters });
}

async function deploy(
  operator: OperatorFolder,
  ledger: MeshLedger,
  state: MoveState,
  { confirmations, say }: PlaceOptions,
): Promise<MeshAddresses> {
  const { endpoint, mesh } = ledger;
  await expectFunds(endpoint, operator.address, 0);
  say("contracts    deployment started");
  const addresses = await deployContracts({
    rpc: mesh.rpc[0] as string,
    chainId: mesh.chainId,
    wallet: operator.wallet,
    root: rootCoordinates(operator),
    nonce: fromHex0x(await ledger.contracts.anchor.nonce()),
    predecessor: state.from,
    // A journal continues only with the code with which it began.
    journalFolder: operator.folder.file(`ignition-${state.from.slice(2, 10).toLowerCase()}-${NEWEST_RELEASE}`),
    ...(confirmations === undefined ? {} : { confirmations }),
  });
  await keep(operator, { ...state, addresses });
  say(`contracts    deployed, trust anchor ${addresses.anchor}`);
  return addresses;
}

async function keep(operator: OperatorFolder, state: MoveState): Promise<MoveState> {
  const parameters: unknown = JSON.parse(formatParameters(state.parameters));
  await writeAtomically(
    operator.folder.file(STATE_FILE),
    `${JSON.stringify({ ...state, parameters }, undefined, 2)}\n`,
  );
  return state;
}

function parseState(content: Uint8Array, path: string): MoveState {
  try {
    const { from, parameters, addresses } = JSON.parse(Buffer.from(content).toString("utf8")) as Record<
      string,
      unknown
    >;
    if (typeof from !== "string") throw new TypeError("a field is missing");
    const kept = { from, parameters: parseParameters(JSON.stringify(parameters), path) };
    return addresses === undefined ? kept : { ...kept, addresses: addresses as MeshAddresses };
  } catch (cause) {
    throw new SwarmkeepError(`${path} has invalid content`, {
      kind: "environment",
      code: "operator-folder-damaged",
      advice: "Restore the file from a backup, or remove it to deploy other contracts.",
      details: { path },
      cause,
    });
  }
}
