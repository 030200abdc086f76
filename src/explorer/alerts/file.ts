/** The operator's file with rules of alerts, and the addresses to which alerts are sent. */
import { parseEther } from "ethers";

import { withoutCredentials } from "../../ledger/endpoint.js";
import { readLimited } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { isJsonObject, parseJsonObject } from "../../base/statements/json.js";
import { decodeText, wholeNumber } from "../../base/statements/text.js";
import { type Limits, RULES, type RuleName } from "./rules.js";

export interface ConfiguredRule {
  readonly limits: Limits;
  /** Seconds for which a condition has to last before it raises an alert. */
  readonly patience: number;
}

export interface AlertSettings {
  readonly rules: ReadonlyMap<RuleName, ConfiguredRule>;
  readonly alertmanager?: string;
  readonly webhook?: string;
}

const MAXIMUM_BYTES = 65_536;
const MAXIMUM_ADDRESS = 2_000;
const MAXIMUM_PATIENCE = 86_400n;
const DESTINATIONS = ["alertmanager", "webhook"] as const;
const PATIENCE = "for";

/**
 * Reads and validates the file of alert rules.
 * @throws SwarmkeepError `alerts-invalid` with the line and the value, and those of files
 */
export async function readAlerts(path: string): Promise<AlertSettings> {
  const refuse = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`${path} is not a valid file of alerts: ${problem}`, {
      kind: "environment",
      code: "alerts-invalid",
      advice:
        'Write one object with the address of "alertmanager" or "webhook", and rules: {"webhook": "http://...", "head-overdue": true}.',
      details: { path },
    });
  const { fields, lineOf } = parseJsonObject(decodeText(await readLimited(path, MAXIMUM_BYTES)), refuse);
  const rules = new Map<RuleName, ConfiguredRule>();
  const addresses: Partial<Record<(typeof DESTINATIONS)[number], string>> = {};
  for (const [name, value] of Object.entries(fields)) {
    const invalid = (problem: string): SwarmkeepError => refuse(`${lineOf(name)}${problem}`);
    const destination = DESTINATIONS.find((one) => one === name);
    if (destination !== undefined) addresses[destination] = addressOf(name, value, invalid);
    else if (Object.hasOwn(RULES, name)) rules.set(name as RuleName, ruleOf(name as RuleName, value, invalid));
    else {
      const known = [...DESTINATIONS, ...Object.keys(RULES)].join(", ");
      throw invalid(`${JSON.stringify(name.slice(0, 40))} is not known. Known names: ${known}`);
    }
  }
  for (const name of Object.keys(RULES) as RuleName[]) {
    if (RULES[name].isAlwaysOn === true && !rules.has(name)) rules.set(name, ruleOf(name, true, refuse));
  }
  if (Object.keys(addresses).length === 0) throw refuse('it has neither "alertmanager" nor "webhook"');
  return { rules, ...addresses };
}

type Invalid = (problem: string) => SwarmkeepError;

function addressOf(name: string, value: unknown, invalid: Invalid): string {
  const isAddress = typeof value === "string" && value.length <= MAXIMUM_ADDRESS && URL.canParse(value);
  if (!isAddress || !/^https?:$/.test(new URL(value).protocol))
    throw invalid(`${name} must be an address that begins with http:// or https://`);
  // A percent sign in a password has to be written as %25.
  try {
    withoutCredentials(value);
  } catch {
    throw invalid(`${name} has a user name or password with a percent sign that encodes nothing: write %25 for %`);
  }
  return value;
}

function ruleOf(name: RuleName, value: unknown, invalid: Invalid): ConfiguredRule {
  const { limits: known, patience, needsLimit } = RULES[name];
  const names = Object.keys(known);
  if (value !== true && !isJsonObject(value))
    throw invalid(`${name} must be true, or an object with ${[PATIENCE, ...names].join(" or ")}`);
  const given = Object.entries(value === true ? {} : value) as [string, unknown][];
  const limits: Record<string, bigint> = {};
  for (const [key, limit] of given) {
    const unit = key === PATIENCE ? "number" : known[key];
    if (unit === undefined)
      throw invalid(`${name} has no ${JSON.stringify(key.slice(0, 40))}, only ${[PATIENCE, ...names].join(" and ")}`);
    const amount = unit === "ether" ? weiOf(limit) : wholeNumber(limit);
    if (amount === undefined)
      throw invalid(
        `${key} of ${name} must be ${unit === "ether" ? "an amount of ether, such as 0.5" : "a whole number"}`,
      );
    limits[key] = amount;
  }
  const { [PATIENCE]: seconds = BigInt(patience), ...rest } = limits;
  if (seconds > MAXIMUM_PATIENCE) throw invalid(`${PATIENCE} of ${name} must be at most ${MAXIMUM_PATIENCE} seconds`);
  if (needsLimit === true && Object.keys(rest).length === 0) throw invalid(`${name} needs ${names.join(" or ")}`);
  return { limits: rest, patience: Number(seconds) };
}

function weiOf(value: unknown): bigint | undefined {
  const text = String(value as string | number).trim();
  return /^\d{1,12}(\.\d{1,18})?$/.test(text) ? parseEther(text) : undefined;
}
