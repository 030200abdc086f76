/**
 * The options that have no effect beside, or without, certain others. `option-check.ts` applies these rules before a
 * command starts. Rules that depend on a value or a file are in the command itself.
 */

/** Stands for the command's first argument, and for its second. */
export const [ARGUMENT, SECOND_ARGUMENT] = ["an argument", "a second argument"] as const;

export interface OptionRule {
  readonly options: readonly string[];
  /** The options have no effect beside any of these. */
  readonly beside?: readonly string[];
  /** The options have no effect unless one of these is given. */
  readonly without?: readonly string[];
  /** Whether the result is still what was asked for. The command then only warns, so that existing scripts work. */
  readonly isHarmless?: true;
}

const flags = (names: string): string[] => names.split(" ").map((name) => `--${name}`);
const beside = (options: string, others: string): OptionRule => ({ options: flags(options), beside: flags(others) });
const without = (options: string, others: string): OptionRule => ({ options: flags(options), without: flags(others) });
const harmless = (rule: OptionRule): OptionRule => ({ ...rule, isHarmless: true });

const KEY_POLICY =
  "shares threshold user allow daily deletion-delay hours approvals approver deletion-approvals change-approvals standby silence refresh";
const NEW_KEY = `${KEY_POLICY} attested only-attested lifetime recovery-to recovery-recipient`;
const RECOVERY_KEY = without("identity-file", "recovery");
/** For commands that ask a validator for nothing but the bundle. */
const ONE_BUNDLE = harmless(beside("validator", "bundle"));

export const OPTION_RULES: Readonly<Record<string, readonly OptionRule[]>> = {
  "mesh init": [harmless(beside("name", "external-root"))],
  "mesh found": [harmless(without("confirmations", "chain-id"))],
  "mesh recover": [harmless(without("compromised", "member"))],
  "mesh migrate": [
    beside("parameters", "abandon"),
    beside("survive-outage", "abandon parameters"),
    harmless(beside("confirmations", "abandon")),
  ],
  "mesh root replace": [
    beside("token key-label root-key", "spare"),
    beside("identity-file", "spare-passphrase-file"),
    without("spare-passphrase-file identity-file", "spare"),
  ],
  "validator exit": [beside("former", "abandoned")],
  "validator withdraw": [beside("former", "abandoned")],
  "device new": [beside("allow-overlap new-fleet", "fleet")],
  "fleet init": [beside("copy-of", "scope indexes"), without("lifetime", "scope indexes")],
  "fleet add": [
    without(
      "column sheet encoding dry-run scope allow-overlap new-fleet lifetime class lasting-name grant quota",
      "inventory",
    ),
  ],
  "fleet provision": [
    harmless(without("sheet encoding", "inventory public-keys csr")),
    harmless(without("key-type", "identity-keys inventory")),
    harmless(beside("key-type device-passphrase-file", "first-boot")),
  ],
  "fleet replace": [without("spare-mac", "spare-serial")],
  "fleet keys": [harmless(beside("device-passphrase-file", "withhold"))],
  "fleet run": [without("api-cert api-key", "api"), without("api-cert", "api-key"), without("api-key", "api-cert")],
  "fleet metrics": [harmless(without("interval", "listen"))],
  revoke: [harmless(beside("reason", "hold release"))],
  "shards limit": [harmless(beside("fleet scope", "device"))],
  "shards owner-key": [ONE_BUNDLE],
  "shards open": [
    beside("custody owner-key", "key"),
    without("custody", "owner-key"),
    without("owner-key", "custody"),
    without("key-passphrase-file", "key"),
    ONE_BUNDLE,
  ],
  "shards verify": [without("grace max-list-age memory root", "bundle proof validator")],
  "shards delegate": [without("another-key", "device")],
  restore: [beside("replace", "check")],
  "device init": [beside("psk", "key"), harmless({ options: flags("delivery-passphrase-file"), without: [ARGUMENT] })],
  "device enroll": [beside("new-key", "csr"), beside("name", "no-x509")],
  "device renew": [
    beside("alg lifetime scope new-key name", "watch"),
    harmless(beside("no-x509 attempts", "watch")),
    beside("name", "no-x509"),
  ],
  "device run": [
    harmless(beside("interval", "once")),
    beside("listen", "once"),
    beside("wait-for-list", "no-crl interval once"),
  ],
  "device prove": [{ options: flags("challenge-file"), beside: [ARGUMENT] }],
  "device recover": [harmless(beside("validator discover", "bundle"))],
  "attest policy trial": [harmless(beside("mesh", "from"))],
  "keys create": [beside("attested", "custodian")],
  "keys import": [beside("attested", "custodian")],
  "keys rotate": [beside(`without custodian customer only-attested ${KEY_POLICY}`, "cancel"), RECOVERY_KEY],
  "keys delete": [RECOVERY_KEY],
  "keys custodians": [harmless({ options: flags("candidates attested only-attested"), beside: [ARGUMENT] })],
  "keys identify": [without("until account-signature", "account")],
  "keys approve": [harmless({ options: flags("user action"), without: ["--sha256", SECOND_ARGUMENT] }), RECOVERY_KEY],
  "keys run": [
    beside("attested", "custodian"),
    without(`custodians ${NEW_KEY}`, "vault"),
    without(NEW_KEY, "custodian custodians"),
  ],
  explorer: [harmless(beside("anchor", "mesh"))],
  "cert verify": [
    beside("max-list-age", "no-revocation"),
    beside("validator", "offline"),
    without("exact-scope", "scope"),
    harmless(beside("no-revocation", "proof challenge")),
  ],
  "cert recover": [ONE_BUNDLE],
  "attest verify-claims": [ONE_BUNDLE],
  "anonymous verify": [ONE_BUNDLE],
  "message verify": [beside("validator", "offline")],
  "message sign": [harmless(beside("discover", "offline"))],
};
