/** The commands of a local mesh as functions, for scripts. Each function runs the code of its command. */
import { randomBytes } from "node:crypto";
import { join, resolve } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";
import { ZeroAddress } from "ethers";

import { makeFolder } from "../base/runtime/atomic-file.js";
import { SwarmkeepError, exitCode } from "../base/runtime/errors.js";
import { waitForLock } from "../base/runtime/lock.js";
import { readMeshFile } from "../base/runtime/mesh-file.js";
import { parseCount } from "../base/runtime/option-values.js";
import type { RevocationReasonName } from "../base/statements/revocation-reason.js";
import { shellWord } from "../base/statements/shell.js";
import { quotedText } from "../base/statements/text.js";
import { register as deviceCommands } from "../commands/device/device.js";
import { register as fleetCommands } from "../commands/fleet/fleet.js";
import { register as shardCommands } from "../commands/shards/index.js";
import { withSession } from "../commands/shared/sessions.js";
import { onboard } from "../registrar/operations/onboard.js";
import { revoke } from "../registrar/operations/revoke.js";
import { type CommandContext, contextOf, perform, renderError } from "../terminal/command.js";
import { withLedger } from "../committee/client/ledger.js";
import type { DeployModule } from "../committee/client/module-deployer.js";
import { type ExplorerAddress, linkTo } from "./explorer-links.js";
import { explorerAddress } from "./explorer-process.js";
import { fleetFor } from "./fleet-choice.js";
import { LIMITS } from "./limits.js";
import { joinLocally } from "./local-join.js";
import { nothingRunning, untilRead } from "./local-mesh.js";
import { type LocalStatus, localStatus } from "./local-status.js";
import { deliveryOf, eraseCopy, provisionOne } from "./new-device.js";
import { awaitCommitteeAfter, endEpoch } from "./next-committee.js";
import { firstGranted, foundingWords, isBelowWholeGrant, ownScope } from "./own-scopes.js";
import { programWords } from "./program-words.js";
import { awaitReady } from "./ready-file.js";
import { startSampleProcess } from "./sample-process.js";
import { up } from "./up.js";
import { PASSPHRASE_FILE } from "./workspace.js";

/** How long a script waits while another one registers devices. */
const LOCKED_MILLISECONDS = 120_000;
/** Hardhat's usual folders. Ignition's copies outlast the next compilation, which may use another build profile. */
const ARTIFACTS = ["artifacts", "ignition/deployments"];
/**
 * A mesh on a Hardhat node ends with that node, so it needs no outage budget. Its lists last an hour, which gives a
 * person time to run the next script. The contracts require unbonding to last longer.
 */
const HARDHAT_TIMES = { headLifetimeSeconds: 3_600, unbondingSeconds: 7_200 } as const;

export interface LocalMeshAddresses {
  /** Address of the contract TrustAnchor, from which `addressesOf` finds the others. */
  readonly anchor: string;
  /** URL of the explorer, without a final slash. */
  readonly explorer: string;
  /**
   * Returns the URL of a page of the explorer, such as `/devices/0`. Keep it private: it has the access key for the
   * registrar's inventory and certificates, which is valid until the mesh stops.
   */
  readonly link: (path: string) => string;
}

export interface StartedMesh extends LocalMeshAddresses {
  /** A command line that shows the mesh's status. Other commands take the same options. */
  readonly statusCommand: string;
}

export interface RunLocalMeshOptions {
  /** Data folder of the mesh. The next call continues the mesh, unless the node was restarted without its state. */
  readonly folder: string;
  /**
   * HTTP address of a running Hardhat node or anvil; revocation lists then last an hour. Without it, the mesh runs its
   * own chain, and survives an outage of a day.
   */
  readonly rpc?: string;
  /** Name by which commands select this mesh with `--context`; `local` by default. */
  readonly context?: string;
  /** Members of the committee: 4 to 32; 4 by default. */
  readonly validators?: number;
  /** Further validators, which a rotation can draw: 0 to 8; 0 by default. A mesh that exists keeps its number. */
  readonly spares?: number;
  /** Seconds until a committee is replaced, at least 60; never by default. A mesh that exists keeps its setting. */
  readonly epochSeconds?: number;
  /** Runs all validators in one process, which starts with less work; by default each can be stopped alone. */
  readonly oneProcess?: boolean;
  /** Sample devices, which `runSampleSwarm` runs in another process after `onReady`: 0 to 200; 0 by default. */
  readonly devices?: number;
  /** Folders with which the explorer decodes your own contracts; `artifacts` and `ignition/deployments` by default. */
  readonly artifacts?: readonly string[];
  /** Deploys the Ignition module in place of the built-in deployment. Not called for a mesh that exists. */
  readonly deployModule?: DeployModule;
  /** Called when the committee signs and the explorer runs, some seconds before `onReady`. */
  readonly onSigning?: (mesh: LocalMeshAddresses) => void;
  /** Called when devices can enrol. */
  readonly onReady?: (mesh: StartedMesh) => void;
}

/** A device that is on the ledger, and has no certificate yet. */
export interface RegisteredDevice {
  readonly index: number;
  readonly fleet: number;
  /** The device's data folder. Pass it to `openDevice` together with the passphrase. */
  readonly folder: string;
  readonly passphrase: string;
}

/** The terms of a new fleet, as `swarmkeep fleet add` takes them. */
export interface FleetOptions {
  /** Scope of the devices' certificates, such as `grp:local/harbour`; by default `grp:local/` and the fleet's name. */
  readonly scope?: string;
  /** Founds the fleet even if its group equals, contains or lies within that of another fleet. */
  readonly allowOverlap?: boolean;
  /** Founds the fleet even if another one has devices with these names, or the registrar's folder lacks a fleet. */
  readonly newFleet?: boolean;
  /** Lifetime of the devices' certificates, at least 60 s; by default enough for the mesh's outage budget. */
  readonly lifetimeSeconds?: number;
  /** Certificates for each device in each period; 4 by default. */
  readonly quota?: number;
}

/** A device of a named fleet. Pass `folder`, `passphrase` and `token` to `joinDevice`. */
export interface FleetDevice extends RegisteredDevice {
  readonly name: string;
  readonly token: string;
}

/** A device that has joined. Pass `folder` and `passphrase` to `openDevice`. */
export interface AddedDevice extends RegisteredDevice {
  readonly name: string;
  /** The scope of its certificate. */
  readonly scope: string;
  /** False if it had joined before. */
  readonly isNew: boolean;
}

/** The outcome of a rotation. The draw is random, so both lists of accounts can be empty. */
export interface NewCommittee {
  readonly epoch: number;
  readonly joined: readonly string[];
  readonly left: readonly string[];
}

/**
 * A running local mesh. Methods that send a transaction act as its registrar, the owner of the devices, and resolve
 * when the validators have read it.
 */
export interface OpenMesh extends LocalMeshAddresses {
  /** Creates a device with a new key, and registers it as a fleet with a group of its own. */
  registerDevice(): Promise<RegisteredDevice>;
  /**
   * Registers the devices that a named fleet lacks, and creates the fleet if necessary: `swarmkeep fleet add --reissue`.
   * @param devices up to 50,000 names, which are also the devices' serial numbers
   * @returns those of the devices that are not revoked, whether they have joined or not
   * @throws SwarmkeepError those of `onboard` in `swarmkeep/registrar`
   */
  addFleet(name: string, devices: readonly string[], options?: FleetOptions): Promise<FleetDevice[]>;
  /**
   * Registers a device in a named fleet, and has it join with a P-256 key: `npx hardhat swarm add`. If a device of that
   * name exists, it returns that one, or refuses the name if that device has another serial number.
   * @param fleet for a new device `devices` by default, whose scope is `grp:local/devices`
   * @throws SwarmkeepError `revoked`, `name-in-other-fleet`, `bad-name`, and those of `addFleet`
   */
  addDevice(name: string, fleet?: string): Promise<AddedDevice>;
  /**
   * Creates the next version of a fleet's shards, in the way that it has: `swarmkeep shards generate`.
   * @param options `joint: false` lets the registrar generate the keys, and so know them
   * @throws SwarmkeepError `owner-needed` for a first version without that option: see `generateJointShards`
   */
  generateShards(fleet: number, options?: { readonly joint?: false }): Promise<void>;
  /**
   * Gives a fleet joint shards: `swarmkeep shards generate --joint`.
   * @param owner the X25519 public key that opens the fleet's sealed data, in PEM or hexadecimal
   * @returns the owner's code, which a device from `registerDevice` needs for `pinOwner`
   */
  generateJointShards(fleet: number, owner: string): Promise<string>;
  /**
   * Revokes a device for good.
   * @param device its index or its name
   * @returns the hash of the transaction; undefined if the device was already revoked
   * @throws SwarmkeepError `no-such-device`, `ambiguous-device`, `bad-reason`
   */
  revoke(device: number | string, reason?: RevocationReasonName): Promise<string | undefined>;
  /**
   * Waits until a committee of a later epoch is in office. The draw may give it the same members.
   * @throws SwarmkeepError `no-rotation`, `mesh-not-running`, `too-slow`
   */
  awaitCommitteeAfter(epoch: bigint): Promise<void>;
  /**
   * Ends the epoch now, and waits until the next committee is in office.
   * @throws SwarmkeepError `too-few-parts`, and those of `awaitCommitteeAfter`
   */
  rotate(): Promise<NewCommittee>;
  /** Returns the state of the committee, and the number of devices in each fleet. */
  status(): Promise<LocalStatus>;
}

/**
 * Runs `swarmkeep up` in this process, and prints its steps. Resolves after Ctrl-C, when the mesh has stopped.
 * @throws SwarmkeepError those of `swarmkeep up`
 * @example
 * ```ts
 * await runLocalMesh({ folder, rpc: "http://127.0.0.1:8545", onReady: ({ explorer }) => console.log(explorer) });
 * ```
 */
export async function runLocalMesh(options: RunLocalMeshOptions): Promise<void> {
  const {
    folder,
    rpc,
    context,
    validators,
    spares,
    epochSeconds,
    oneProcess = false,
    artifacts = ARTIFACTS,
    deployModule,
    onSigning,
    onReady,
  } = options;
  const devices = parseCount(String(options.devices ?? 0), "devices", LIMITS.devices.maximum);
  await up(
    contextOf({ data: folder, ...(context !== undefined && { context }) }),
    {
      artifacts,
      oneProcess,
      ...(rpc !== undefined && { rpc }),
      ...(validators !== undefined && { validators: String(validators) }),
    },
    {
      ifNew: {
        ...(spares !== undefined && { spares: String(spares) }),
        ...(epochSeconds !== undefined && { rotate: String(epochSeconds) }),
      },
      times: rpc === undefined ? undefined : HARDHAT_TIMES,
      deployModule,
      reportSigning: ({ mesh, running }) => onSigning?.(addressesOf(mesh.anchor, explorerAddress(running))),
      report({ mesh, running, workspace }, name) {
        const meshFile = shellWord(workspace.folder.file("operator", "mesh.json"));
        const statusCommand = `${programWords()} mesh status ${name ? `--context ${name}` : `--mesh ${meshFile}`}`;
        onReady?.({ ...addressesOf(mesh.anchor, explorerAddress(running)), statusCommand });
        if (devices > 0) running.closers.push(startSampleProcess(workspace.folder.path, devices));
      },
    },
  );
}

/**
 * Opens the mesh that `runLocalMesh` or `swarmkeep up` runs in a data folder, and waits if it is still starting.
 * @throws SwarmkeepError `mesh-not-running`
 * @example
 * ```ts
 * const mesh = await openLocalMesh(folder);
 * const { index } = await mesh.registerDevice();
 * await mesh.revoke(index, "keyCompromise");
 * await mesh.revoke(index); // => undefined
 * ```
 */
export async function openLocalMesh(folder: string): Promise<OpenMesh> {
  const root = resolve(folder);
  const explorer = await awaitReady(root);
  const mesh = await readMeshFile(join(root, "operator", "mesh.json"));
  // A mesh takes some seconds to notice that its node has stopped.
  await withLedger(mesh, ({ endpoint }) => endpoint.newestBlock());
  const commandsOn = (data: string): CommandContext =>
    contextOf({ data, passphraseFile: join(root, PASSPHRASE_FILE), json: true });
  const registrar = commandsOn(join(root, "registrar"));
  const untilKnown = (): Promise<void> =>
    withLedger(mesh, (ledger) => untilRead({ ledger, running: nothingRunning() }));
  const transact = async (group: (group: Command) => void, words: readonly string[]): ReturnType<typeof perform> => {
    const result = await perform(registrar, group, words);
    await untilKnown();
    return result;
  };
  // Scripts take turns: a device's shard root depends on the index that was free when it was provisioned.
  const inTurn = async <T>(register: () => Promise<T>): Promise<T> => {
    const turns = join(root, "registering");
    await makeFolder(turns);
    const lock = await waitForLock(turns, LOCKED_MILLISECONDS);
    return register().finally(() => lock.release());
  };
  const addFleet: OpenMesh["addFleet"] = async (name, names, options) => {
    const devices = names.map((one) => ({ serialNumber: one, name: one }));
    const { fleet, tokens } = await inTurn(() =>
      withSession(registrar, (session) => onboard(session, { ...options, name, devices, reissue: true })),
    );
    const passphrase = await registrar.passphrase(root);
    return tokens.map(({ serialNumber, index, token }) => {
      // By index, since a device's name can be any text.
      const path = join(root, "fleets", name, String(index));
      return { name: serialNumber, index, fleet, token, folder: path, passphrase };
    });
  };
  return {
    ...addressesOf(mesh.anchor, explorer),
    async registerDevice() {
      const name = `script-${bytesToHex(randomBytes(6))}`;
      const { base, fleet } = await inTurn(async () => {
        const [scope, allowOverlap] = await withSession(registrar, (session) =>
          session.connected(async ({ ledger }) => {
            const own = ownScope(await firstGranted(ledger, session.account), name);
            return [own, await isBelowWholeGrant(ledger, session.account, own)] as const;
          }),
        );
        await provisionOne(registrar, name, scope);
        return transact(fleetCommands, [...foundingWords(name, allowOverlap), "--rebase"]);
      });
      const path = join(root, "devices", name);
      const device = commandsOn(path);
      await perform(device, deviceCommands, ["init", await deliveryOf(registrar, name)]);
      await eraseCopy(registrar, name);
      return { index: Number(base), fleet: Number(fleet), folder: path, passphrase: await device.passphrase(path) };
    },
    addFleet,
    async addDevice(name, givenFleet) {
      const fleetName = await withSession(registrar, (session) => fleetFor(session, name, givenFleet));
      const [device] = await addFleet(fleetName, [name]);
      if (device === undefined) throw revokedName(name);
      const { certificate, isChanged } = await joinLocally(device);
      const { token: _, ...joined } = device;
      return { ...joined, scope: certificate.scope, isNew: isChanged };
    },
    async generateShards(fleet, { joint } = {}) {
      await transact(shardCommands, ["generate", `--fleet=${fleet}`, ...(joint === false ? ["--no-joint"] : [])]);
    },
    async generateJointShards(fleet, owner) {
      const { code } = await transact(shardCommands, ["generate", "--joint", `--fleet=${fleet}`, `--owner=${owner}`]);
      return code as string;
    },
    async revoke(device, reason = "unspecified") {
      const { transactions } = await withSession(registrar, (session) =>
        revoke(session, { devices: [device], reason }),
      );
      await untilKnown();
      return transactions.at(-1)?.hash;
    },
    awaitCommitteeAfter: (epoch) => withLedger(mesh, (ledger) => awaitCommitteeAfter(ledger, root, epoch)),
    rotate: () =>
      withLedger(mesh, async (ledger) => {
        const before = await ledger.contracts.groupKeys.office();
        await withSession(registrar, (session) => endEpoch(session, root, before.epoch));
        await awaitCommitteeAfter(ledger, root, before.epoch);
        const { epoch, committee } = await ledger.contracts.groupKeys.office();
        const [joined, left] = [without(committee, before.committee), without(before.committee, committee)];
        return { epoch: Number(epoch), joined, left };
      }),
    status: () => withSession(registrar, localStatus),
  };
}

/** An empty seat has the address zero. */
function without(members: readonly string[], others: readonly string[]): string[] {
  return [...members].filter((one) => one !== ZeroAddress && !others.includes(one));
}

function revokedName(name: string): SwarmkeepError {
  return new SwarmkeepError(`the device ${quotedText(name)} is revoked`, {
    kind: "refused",
    code: "revoked",
    advice: "A revocation is permanent. Add a device with another name.",
  });
}

function addressesOf(anchor: string, explorer: ExplorerAddress): LocalMeshAddresses {
  return { anchor, explorer: explorer.url, link: (path) => linkTo(explorer, path) };
}

/**
 * Prints a `SwarmkeepError` with its advice and exits, as the commands do; throws any other error again. Hardhat would
 * print a stack trace, and ask for a bug report.
 * @example
 * ```ts
 * const mesh = await openLocalMesh(folder).catch(exitWithError);
 * ```
 */
export function exitWithError(error: unknown): never {
  if (!(error instanceof SwarmkeepError)) throw error;
  process.stderr.write(renderError(error, false));
  process.exit(exitCode(error));
}
