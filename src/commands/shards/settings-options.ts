/** The options with which `shards generate` and `shards run` change the settings of a fleet's next version. */
import type { Command } from "commander";

import { parseCount, parseDuration, unusedOption } from "../../base/runtime/option-values.js";
import { FIRST_JOINT_ORDER, type JointChanges } from "../../shards/client/registrar/joint/order.js";
import {
  FIRST_SETTINGS,
  MAXIMUM_VALID_SECONDS,
  type SettingsChanges,
} from "../../shards/client/registrar/shard-settings.js";
import { MINIMUM_PERIOD_SECONDS } from "../../shards/core/joint/messages.js";
import { MAXIMUM_TURNS } from "../../shards/core/joint/settings.js";
import { SCHEME } from "../../shards/keys/splitting.js";
import { FLEET } from "../shared/fleet-option.js";
import { choose, parseKeyType } from "../shared/options.js";
import { readOwnerOption } from "./owner-option.js";
import { parseRetention } from "./retention.js";

export interface SettingsOptions {
  readonly fleet: string;
  readonly scheme?: string;
  readonly shards?: string;
  readonly threshold?: string;
  readonly replicas?: string;
  readonly oneTimeKeys?: string;
  readonly oneTimeType?: string;
  readonly lifetime?: string;
  readonly grace?: string;
  readonly retain?: string;
}

export interface GenerateOptions extends SettingsOptions {
  /** Undefined keeps the fleet's present way. */
  readonly joint?: boolean;
  readonly owner?: string;
  readonly period?: string;
  readonly turns?: string;
}

const kept = (first: string | number): string => `by default as in the version in force, at first ${first}`;

/**
 * Adds the options for a new version. They have no defaults, because an omitted option keeps the current version's
 * value.
 */
export function settingsOptions(command: Command): Command {
  return command
    .requiredOption("--fleet <fleet>", FLEET)
    .option(
      "--scheme <name>",
      `shamir: a threshold of shards rebuilds a key; segments: all shards are needed; ${kept("shamir")}`,
    )
    .option("--shards <number>", `number of shards for each key; ${kept(FIRST_SETTINGS.shards)}`)
    .option("--threshold <number>", `shards that rebuild a key; ${kept(FIRST_SETTINGS.threshold)}, for segments all`)
    .option("--replicas <number>", `number of holders for each shard; ${kept(FIRST_SETTINGS.replicas)}`)
    .option("--one-time-keys <number>", `one-time keys for each device; ${kept(FIRST_SETTINGS.oneTimeKeys)}`)
    .option("--one-time-type <type>", `type of the one-time keys: ed25519 or p256; ${kept("ed25519")}`)
    .option("--lifetime <time>", `validity of the version; ${kept("24h, or 365d for joint shards")}`)
    .option("--grace <time>", `grace period in which devices may still use the version; ${kept("1h")}`)
    .option(
      "--retain <time>",
      `time after the version's end for which its sealed data opens, or 0; ${kept("90d on the device, and unlimited at the owner or registrar")}`,
    );
}

export function changesOf(fleetId: number, options: SettingsOptions): SettingsChanges {
  const { scheme, shards, threshold, replicas, oneTimeKeys, oneTimeType, lifetime, grace, retain } = options;
  return {
    fleetId,
    ...(scheme !== undefined && { scheme: choose(SCHEME, scheme, "--scheme") }),
    ...(shards !== undefined && { shards: parseCount(shards, "--shards", 32) }),
    ...(threshold !== undefined && { threshold: parseCount(threshold, "--threshold", 32) }),
    ...(replicas !== undefined && { replicas: parseCount(replicas, "--replicas", 16) }),
    ...(oneTimeKeys !== undefined && { oneTimeKeys: parseCount(oneTimeKeys, "--one-time-keys", 16_384) }),
    ...(oneTimeType !== undefined && { oneTimeType: parseKeyType(oneTimeType, "--one-time-type") }),
    ...(lifetime !== undefined && { validSeconds: parseDuration(lifetime, "--lifetime") }),
    ...(grace !== undefined && { graceSeconds: parseDuration(grace, "--grace") }),
    ...(retain !== undefined && { retainSeconds: parseRetention(retain) }),
  };
}

export function generateOptions(command: Command): Command {
  return settingsOptions(command)
    .option(
      "--joint",
      "each device makes its keys, the committee certifies them, and --owner opens the data; the default for a fleet's first version",
    )
    .option("--no-joint", "let this registrar generate the keys, and so know them; later versions keep the fleet's way")
    .option(
      "--owner <key>",
      "joint: the public key (age1... or PEM) of the owner, who opens the fleet's sealed data, or its file; see `shards owner-key`",
    )
    .option("--period <time>", `joint: time after which each device takes a new key; ${kept("24h")}`)
    .option("--turns <number>", `joint: keys that a device can get in one period; ${kept(FIRST_JOINT_ORDER.turns)}`);
}

export async function jointChangesOf(fleetId: number, options: GenerateOptions): Promise<JointChanges> {
  const { owner, period, turns } = options;
  const periods = { minimum: MINIMUM_PERIOD_SECONDS, maximum: MAXIMUM_VALID_SECONDS };
  const { retainSeconds, ...common } = changesOf(fleetId, options);
  return {
    ...common,
    ...(retainSeconds !== undefined && { retainSeconds }),
    ...(period !== undefined && { periodSeconds: parseDuration(period, "--period", periods) }),
    ...(turns !== undefined && { turns: parseCount(turns, "--turns", MAXIMUM_TURNS, 1) }),
    ...(owner !== undefined && { owner: await readOwnerOption(owner) }),
  };
}

/** @throws SwarmkeepError `option-unused` for an option of the other way */
export function expectOptionsOfWay(options: GenerateOptions, isJoint: boolean): void {
  const others = isJoint
    ? (["scheme", "shards", "threshold", "replicas"] as const)
    : (["owner", "period", "turns"] as const);
  const given = others.find((name) => options[name] !== undefined);
  if (given === undefined) return;
  throw unusedOption(
    `--${given}`,
    isJoint ? "on joint shards, which a fleet gets unless you give --no-joint" : "without --joint",
  );
}
