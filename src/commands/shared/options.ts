/** Parsers of options that several commands share. */
import { existsSync } from "node:fs";

import { bytesToHex } from "@noble/hashes/utils.js";
import { type Command, Option } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { TokenKeyLocation } from "../../base/runtime/pkcs11.js";
import { type KdfCost, LIGHT_KDF, STRONG_KDF } from "../../base/runtime/sealed-file.js";
import {
  COSE_ALG,
  type GroupAlgorithm,
  KEY_TYPE,
  type KeyType,
  REVOCATION_REASON,
  type RevocationReason,
} from "../../base/statements/cose.js";
import { REVOCATION_REASON_NAMES, findReason } from "../../base/statements/revocation-reason.js";
import type { IssuerName } from "../../ca/core/issuer-name.js";
import type { CustodySettings } from "../../custody/node/settings.js";
import type { HolderSettings } from "../../daemon/holder-folder.js";
import { parseHex } from "../../terminal/command.js";

/** Looks up `text` in `names`. @throws SwarmkeepError `bad-choice` */
export function choose<T>(names: Readonly<Record<string, T>>, text: string, option: string): T {
  const found = Object.entries(names).find(([name]) => name === text);
  if (found !== undefined) return found[1];
  throw new SwarmkeepError(`${option} must be ${Object.keys(names).join(" or ")}, not ${JSON.stringify(text)}`, {
    kind: "usage",
    code: "bad-choice",
    advice: "Give one of them.",
    details: { option, text },
  });
}

export function parseAlgorithm(text: string): GroupAlgorithm {
  return choose({ bls: COSE_ALG.bls, ed25519: COSE_ALG.eddsa }, text, "--alg");
}

export function parseIssuer(text: string, option = "--issuer"): IssuerName {
  return choose<IssuerName>({ ed25519: "ed25519", p256: "p256" }, text, option);
}

export function parseKeyType(text: string, option = "--new-key"): KeyType {
  return choose(KEY_TYPE, text, option);
}

/** Names as in RFC 5280, section 5.3.1. */
export function parseReason(text: string): RevocationReason {
  const reasons = Object.fromEntries(REVOCATION_REASON_NAMES.map((name) => [name, REVOCATION_REASON[name]]));
  return choose(reasons, findReason(text) ?? text, "--reason");
}

/** Collects the values of an option that can be repeated. */
export function collectValidator(endpoint: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), endpoint];
}

/** Returns the URL of a node if it is valid. @throws SwarmkeepError `bad-url` */
export function checkedRpc(url: string, schemes: readonly string[] = ["http", "https"]): string {
  const { protocol = "", hostname = "" } = URL.parse(url) ?? {};
  if (schemes.some((scheme) => protocol === `${scheme}:`) && hostname !== "") return url;
  throw new SwarmkeepError(`--rpc must be a URL of ${schemes.join(" or ")}, not ${JSON.stringify(url.slice(0, 80))}`, {
    kind: "usage",
    code: "bad-url",
    advice: "Give the URL of a node, such as http://127.0.0.1:8545.",
  });
}

/** `--customer` of validators and holders; a run without it keeps those of earlier runs. */
export function customerOption(): Option {
  return new Option("--customer <pin...>", "clients that may create custody keys here (`keys init` prints the pin)");
}

/** @throws SwarmkeepError `bad-hex` */
export function customersOf(pins: readonly string[] | undefined): CustodySettings {
  if (pins === undefined) return {};
  return { customers: pins.map((pin) => bytesToHex(parseHex(pin, "--customer", 32))) };
}

/** Options for a key that is generated in a token and cannot leave it. */
export interface TokenOptions {
  readonly pkcs11?: string;
  readonly token?: string;
  readonly keyLabel?: string;
}

/** Adds the options for a key in a token. @param defaultLabel description of the default key label */
export function withTokenOptions(command: Command, defaultLabel: string): Command {
  return command
    .option("--pkcs11 <module>", "generate the key inside a token: path of the vendor's PKCS#11 library")
    .option("--token <label>", "label of the token; its PIN is read from SWARMKEEP_PIN_FILE or SWARMKEEP_PIN")
    .option("--key-label <label>", `label of the key in the token; by default ${defaultLabel}`);
}

/** @throws SwarmkeepError `option-missing` if only one of the two required options is given */
export function tokenKeyLocation(
  { pkcs11: module, token, keyLabel }: TokenOptions,
  defaultLabel: string,
): TokenKeyLocation | undefined {
  if (module !== undefined && token !== undefined) return { module, token, key: keyLabel ?? defaultLabel };
  if (module === undefined && token === undefined && keyLabel === undefined) return undefined;
  throw new SwarmkeepError("a key in a token needs both --pkcs11 and --token", {
    kind: "usage",
    code: "option-missing",
    advice: "Give the vendor's library and the token's label, or neither for a key in a sealed file.",
  });
}

/** Options of shard holders. */
export interface IpfsOptions {
  readonly ipfs?: string;
  readonly ipfsNetwork?: string;
  readonly ipfsPeer?: readonly string[];
}

/** Adds the options for a holder's node in a private IPFS network. */
export function withIpfsOptions(command: Command): Command {
  return command
    .option("--ipfs <address:port>", "also publish shards in a private IPFS network: address for its node to listen on")
    .option("--ipfs-network <file>", "the network's key (swarm.key); created if the file does not exist")
    .option("--ipfs-peer <host:port...>", "other nodes of the network");
}

/** Lines that announce a new network key; called before the key is created. */
export function networkNews({ ipfsNetwork }: IpfsOptions): string[] {
  if (ipfsNetwork === undefined || existsSync(ipfsNetwork)) return [];
  return [`network      ${ipfsNetwork} is created: the key of a new IPFS network, which its other nodes need`];
}

/**
 * @param before settings of an earlier run, which apply where an option is not given
 * @throws SwarmkeepError `option-missing` if options of the node are given without its listening address
 */
export function ipfsSettings(
  { ipfs, ipfsNetwork, ipfsPeer }: IpfsOptions,
  before?: HolderSettings["ipfs"],
): Pick<HolderSettings, "ipfs"> {
  const listen = ipfs ?? before?.listen;
  if (listen !== undefined) return { ipfs: { listen, peers: ipfsPeer ?? before?.peers ?? [] } };
  if (ipfsNetwork === undefined && ipfsPeer === undefined) return {};
  throw new SwarmkeepError("--ipfs-network and --ipfs-peer require --ipfs", {
    kind: "usage",
    code: "option-missing",
    advice: "Give the node's listening address with --ipfs, such as 0.0.0.0:4001.",
  });
}

/**
 * Returns the settings that an earlier `init` wrote. Returns undefined if the file is missing or damaged as a whole, so
 * that this `init` writes a new one.
 * @throws SwarmkeepError any other error of `read`, including that for a single invalid field
 */
export async function settingsBefore<T>(read: () => Promise<T>): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    const isNone =
      error instanceof SwarmkeepError && ["no-validator", "no-holder", "settings-damaged"].includes(error.code);
    // If only one field is wrong, throw so that the user corrects it. Writing a new file would lose all other settings.
    if (isNone && error.details["field"] === undefined) return undefined;
    throw error;
  }
}

interface Addresses {
  readonly listen: string;
  readonly endpoint: string;
}

/**
 * Where to listen and the public address, which is the same unless another one was given.
 * @throws SwarmkeepError `missing-mandatory-option-value`
 */
export function addressesOf(given: Partial<Addresses>, before: Addresses | undefined): Addresses {
  const listen = given.listen ?? before?.listen ?? missing("--listen <host:port>");
  const isApart = before !== undefined && before.endpoint !== before.listen;
  return { listen, endpoint: given.endpoint ?? (isApart ? before.endpoint : listen) };
}

/** Same error as that of the command-line parser. */
export function missing(option: string): never {
  throw new SwarmkeepError(`required option '${option}' not specified`, {
    kind: "usage",
    code: "missing-mandatory-option-value",
    advice: "Options can be omitted only if the folder already has its settings.",
    details: { option },
  });
}

export interface KeystoreOptions {
  readonly fastKeystore?: boolean;
}

/** Option of commands that create a folder with secrets. */
export function fastKeystore(): Option {
  return new Option("--fast-keystore", "use weak passphrase hashing, for demonstrations only");
}

export function keystoreCost(options: KeystoreOptions): KdfCost {
  return options.fastKeystore === true ? LIGHT_KDF : STRONG_KDF;
}
