/** `shards check-key`: shows which fleets and versions an owner's key file, such as a backup, opens. */
import type { Command } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { withLedger } from "../../committee/client/ledger.js";
import { type OwnerVersions, ownerVersions } from "../../shards/client/owner-versions.js";
import { masterCode, ownerFingerprint } from "../../shards/core/master-approval.js";
import { ownerKeyText } from "../../shards/keys/owner-public-key.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { fleetNumber } from "../shared/fleet-option.js";
import { type KeyFileOptions, withKeyFile } from "./opening-keys.js";
import { LOSS_OF_OWNER_KEY } from "./owner-key.js";

interface CheckOptions extends KeyFileOptions {
  readonly mesh?: string;
  readonly fleet?: string;
}

export function registerCheckKey(group: Command): void {
  group
    .command("check-key")
    .description(
      "print the public key and code of an owner's key file, and the fleets and versions that it opens; exits with 4 if the mesh has none",
    )
    .argument("<file>", "the owner's private key, or its backup")
    .option("--key-passphrase-file <file>", "file with the passphrase of the key's file")
    .option("--mesh <file>", "the mesh file, whose ledger is read; without it, no fleet is compared")
    .option("--fleet <fleet>", "exit with 4 unless the key is that of this fleet's newest version")
    .action(action(check));
}

async function check(context: CommandContext, options: CheckOptions, file = ""): Promise<void> {
  const { mesh } = options;
  const lookup = { mesh: async () => (mesh === undefined ? undefined : readMeshFile(mesh)) };
  const fleetId = options.fleet === undefined ? undefined : await fleetNumber(context, options.fleet, lookup);
  if (fleetId !== undefined && mesh === undefined) {
    throw new SwarmkeepError(`the owner of fleet ${fleetId} is on the ledger, but no mesh was given`, {
      kind: "usage",
      code: "option-missing",
      advice: "Give the mesh file with --mesh, or leave out --fleet to print only the public key and its code.",
    });
  }
  const owner = await withKeyFile(file, options, async (key) => {
    if (!("fleetId" in key)) return key.publicKey;
    throw new SwarmkeepError(`${file} is a delegated key of fleet ${key.fleetId}, which opens no joint shards`, {
      kind: "usage",
      code: "bad-fleet-key",
      advice: "Give the file that `swarmkeep shards owner-key` wrote.",
      details: { path: file, fleetId: key.fleetId },
    });
  });
  const [publicKey, code] = [ownerKeyText(owner), masterCode(ownerFingerprint(owner))];
  const print = (fleets: readonly OwnerVersions[] | null, lines: readonly string[]): void =>
    context.print(
      { file, publicKey, code, fleets },
      [`public key    ${publicKey}`, `owner's code  ${code}`, ...lines].join("\n"),
    );
  if (mesh === undefined) return print(null, ["fleets        not compared: give --mesh", LOSS_OF_OWNER_KEY]);
  let all: OwnerVersions[];
  try {
    all = await withLedger(await readMeshFile(mesh), (ledger) => ownerVersions(ledger, owner));
  } catch (error) {
    print(null, ["fleets        not compared"]);
    throw error;
  }
  const matching = all.filter(({ versions }) => versions.length > 0);
  const gaps = all
    .filter(({ comparedFrom }) => comparedFrom > 1)
    .map((one) => `not compared  versions of fleet ${one.fleetId} before ${one.comparedFrom}, which the node lacks`);
  print(matching, [...matching.map(describeMatch), ...gaps, ...(matching.length > 0 ? [LOSS_OF_OWNER_KEY] : [])]);
  if (matching.some((one) => fleetId === undefined || (one.fleetId === fleetId && one.isNewest))) return;
  if (fleetId !== undefined && !all.some((one) => one.fleetId === fleetId)) {
    throw new SwarmkeepError(`fleet ${fleetId} has no shards, and so no owner's key`, {
      kind: "refused",
      code: "owner-key-differs",
      advice: "Check the fleet's number, or leave out --fleet to compare the key with all fleets.",
      details: { path: file, publicKey, fleetId },
    });
  }
  const wanted = fleetId === undefined ? "any fleet of this mesh" : `the newest version of fleet ${fleetId}`;
  throw new SwarmkeepError(`${file} is not the owner's key of ${wanted}`, {
    kind: "refused",
    code: "owner-key-differs",
    advice:
      "Look for another backup, and keep this file for earlier data. If the owner's key is lost, change the owner: see docs/options/sealing.md.",
    details: { path: file, publicKey, fleetId },
  });
}

function describeMatch({ fleetId, versions, isNewest, newest }: OwnerVersions): string {
  const starts = versions.filter((one, i) => versions[i - 1] !== one - 1);
  const ends = versions.filter((one, i) => versions[i + 1] !== one + 1);
  const ranges = starts.map((start, i) => (start === ends[i] ? `${start}` : `${start} to ${ends[i]}`)).join(", ");
  const standing = isNewest ? "the present owner" : `only earlier data: version ${newest} is not for this key`;
  return `${`fleet ${fleetId}`.padEnd(13)} ${versions.length === 1 ? "version" : "versions"} ${ranges}; ${standing}`;
}
