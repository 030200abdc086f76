/** Options of `device run` that choose its files, and how they are kept up to date. */
import { type Command, Option } from "commander";

import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import { installCommand } from "../../base/runtime/installation.js";
import { pkcs12PasswordFileOr, readPkcs12Password } from "../../base/runtime/passphrase.js";
import { choose, parseIssuer } from "../shared/options.js";
import { COMBINED_PEM, type TlsFolderOptions, type TlsForm } from "../../device/tls/tls-folder.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import type { OpenedDevice } from "../../device/open.js";
import { CHECK_SECONDS } from "../../device/schedule.js";
import { FORMS, type FormChoice, type FormFile, lastingPath } from "./kept-forms.js";

export interface FileOptions {
  readonly interval?: string;
  /** False by --no-crl. */
  readonly crl?: boolean;
  readonly waitForList?: boolean;
  readonly mirror?: readonly string[];
  readonly issuer?: string;
  readonly form?: readonly string[];
  readonly pkcs12PasswordFile?: string;
  readonly pkcs12Alias?: string;
}

export function withFileOptions(command: Command): Command {
  return command
    .option(
      "--interval <time>",
      "interval between checks for revocations; by default it waits for changes or checks every 30s, every few hours with the profile client except in a mesh of `up`, and every 4h with --no-crl",
    )
    .option(
      "--wait-for-list",
      "wait for changes of the revocation list even with the profile client, to learn of a revoked server within seconds",
    )
    .option("--no-crl", "fetch no revocation list and write no crl.pem, for a device that verifies no peers")
    .option("--mirror <url...>", "HTTP caches in front of validators, which are asked first for revocation lists")
    .option("--issuer <name>", "ed25519, or p256 (experimental), which adds root.pem; by default the fleet's choice")
    .option(
      "--form <name...>",
      "further files, also in later runs with this --out: combined (tls.pem, for HAProxy), pkcs12 (tls.p12, for Java and Windows); without CA certificates: leaf (tls.leaf.crt), pkcs12-leaf (tls.leaf.p12); for a key in the TPM: tss2 (tls.tss2, for curl); none removes those of earlier runs",
    )
    .option("--pkcs12-alias <name>", "alias of the key in tls.p12 and tls.leaf.p12; by default device")
    .addOption(
      new Option(
        "--pkcs12-password-file <file>",
        "file with the password of tls.p12; by default SWARMKEEP_PKCS12_PASSWORD_FILE or SWARMKEEP_PKCS12_PASSWORD",
      ),
    );
}

/** Returns the settings that do not concern forms. @throws SwarmkeepError `bad-choice` */
export function fileSettings(
  options: FileOptions,
): Pick<TlsFolderOptions, "issuer" | "crl" | "intervalSeconds" | "waits"> {
  const { interval, crl, issuer } = options;
  const usual = crl === false ? CHECK_SECONDS.standing : CHECK_SECONDS.list;
  return {
    crl,
    intervalSeconds: interval === undefined ? usual : parseDuration(interval, "--interval"),
    waits: interval === undefined && (options.waitForList === true || "by-role"),
    issuer: issuer === undefined ? undefined : parseIssuer(issuer),
  };
}

export interface ChosenForms extends Pick<TlsFolderOptions, "forms" | "leaf" | "tss2"> {
  /** The forms of this run and of earlier ones, for later runs. */
  readonly choice: FormChoice;
}

/**
 * Checks the options, and returns a function that completes the choice once the device is open. A form that only an
 * earlier run was given never fails this one: the certificate and the list matter more.
 * @throws SwarmkeepError `bad-choice`, `option-unused`, `package-missing`, and those of `readPkcs12Password` and `pkcs12Form`
 */
export async function chooseForms(
  options: FileOptions,
  kept: FormChoice,
  onWarning: (warning: SwarmkeepError) => void,
): Promise<(device: Pick<OpenedDevice, "agent" | "keystore">) => Promise<ChosenForms>> {
  const { form = [], pkcs12PasswordFile, pkcs12Alias } = options;
  const named = form.map((name) => choose<FormFile | "none">({ ...FORMS, none: "none" }, name, "--form"));
  const given = named.filter((name) => name !== "none");
  const earlier: FormChoice = named.includes("none") ? { files: [] } : kept;
  const files = [...new Set([...earlier.files, ...given])].sort();
  const stores = files.filter((name) => name.endsWith(".p12"));
  if (stores.length === 0) expectNoPkcs12Option(options);
  const alias = pkcs12Alias ?? earlier.alias;
  const file = pkcs12PasswordFile ?? pkcs12PasswordFileOr(earlier.passwordFile);
  const isGiven = given.some((name) => stores.includes(name)) || (pkcs12PasswordFile ?? pkcs12Alias) !== undefined;
  const pkcs12 = await pkcs12Forms(stores, file, alias).catch((error: unknown) => {
    if (isGiven || !(error instanceof SwarmkeepError)) throw error;
    for (const name of stores) onWarning(formNotKept(name, error.message));
    return undefined;
  });
  const passwordFile = pkcs12?.length && file !== undefined ? lastingPath(file) : earlier.passwordFile;
  return async (device) => {
    const place = files.length > 0 ? await placeOfKey(device) : undefined;
    const fits = (name: FormFile): boolean =>
      place === undefined || name === "tls.leaf.crt" || place === (name === "tls.tss2" ? "the TPM" : "a file");
    // A given form that does not fit fails this run with its own error, and is not kept.
    const has = (name: FormFile): boolean => given.includes(name) || (files.includes(name) && fits(name));
    for (const name of files.filter((one) => !has(one))) onWarning(formNotKept(name, `the key is in ${place}`));
    return {
      choice: { files: files.filter((name) => fits(name) || earlier.files.includes(name)), alias, passwordFile },
      forms: [COMBINED_PEM, ...(pkcs12 ?? [])].filter(({ name }) => has(name)),
      leaf: has("tls.leaf.crt"),
      tss2: has("tls.tss2") ? (await import("../../device/tls/tss2-key.js")).tss2Key : undefined,
    };
  };
}

/** Undefined if that is unknown, as before the first certificate. */
async function placeOfKey({ agent, keystore }: Pick<OpenedDevice, "agent" | "keystore">) {
  try {
    const certificate = await agent.certificate();
    return certificate && (await keystore.privateKey(certificate.key), "a file");
  } catch (error) {
    return hasCode(error, "key-in-tpm") ? "the TPM" : hasCode(error, "key-in-token") ? "a token" : undefined;
  }
}

function formNotKept(name: FormFile, reason: string): SwarmkeepError {
  return new SwarmkeepError(`${name}, which an earlier run has chosen, is not updated: ${reason}`, {
    kind: "usage",
    code: "form-not-kept",
    advice: "Correct that, or choose the forms anew with --form none, followed by those that you still need.",
  });
}

function expectNoPkcs12Option({ pkcs12PasswordFile: file, pkcs12Alias: alias }: FileOptions): void {
  if (file === undefined && alias === undefined) return;
  const option = file === undefined ? "--pkcs12-alias" : "--pkcs12-password-file";
  throw new SwarmkeepError(`${option} has no effect without --form pkcs12`, {
    kind: "usage",
    code: "option-unused",
    advice: "Add --form pkcs12 or --form pkcs12-leaf.",
  });
}

async function pkcs12Forms(
  names: readonly FormFile[],
  file: string | undefined,
  alias: string | undefined,
): Promise<TlsForm[]> {
  if (names.length === 0) return [];
  const password = await readPkcs12Password({ file });
  const { pkcs12Form } = await import("../../device/tls/tls-pkcs12.js").catch((cause: unknown) => {
    if ((cause as { code?: unknown }).code !== "ERR_MODULE_NOT_FOUND") throw cause;
    throw new SwarmkeepError("--form pkcs12 requires the package pkijs, which is not installed", {
      kind: "environment",
      code: "package-missing",
      advice: `Install it: ${installCommand(["pkijs@4"])}`,
      cause,
    });
  });
  return names.map((name) => pkcs12Form(password, { alias, isLeafOnly: name === "tls.leaf.p12" }));
}
