/** Options of `device run` that choose its files, and how they are kept up to date. */
import { type Command, Option } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { installCommand } from "../../base/runtime/installation.js";
import { readPkcs12Password } from "../../base/runtime/passphrase.js";
import { choose, parseIssuer } from "../shared/options.js";
import { COMBINED_PEM, type TlsFileName, type TlsFolderOptions, type TlsForm } from "../../device/tls/tls-folder.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { CHECK_SECONDS } from "../../device/schedule.js";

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
      "further files: combined (tls.pem, for HAProxy), pkcs12 (tls.p12, for Java and Windows); without CA certificates: leaf (tls.leaf.crt), pkcs12-leaf (tls.leaf.p12); for a key in the TPM: tss2 (tls.tss2, for curl)",
    )
    .option("--pkcs12-alias <name>", "alias of the key in tls.p12 and tls.leaf.p12; by default device")
    .addOption(
      new Option(
        "--pkcs12-password-file <file>",
        "file with the password of tls.p12; by default SWARMKEEP_PKCS12_PASSWORD_FILE or SWARMKEEP_PKCS12_PASSWORD",
      ),
    );
}

const FORMS = {
  combined: "tls.pem",
  leaf: "tls.leaf.crt",
  pkcs12: "tls.p12",
  "pkcs12-leaf": "tls.leaf.p12",
  tss2: "tls.tss2",
} as const;

/** @throws SwarmkeepError `bad-choice`, `option-unused`, `package-missing`, and those of `readPkcs12Password` and `pkcs12Form` */
export async function fileSettings(
  options: FileOptions,
): Promise<Pick<TlsFolderOptions, "issuer" | "forms" | "leaf" | "tss2" | "crl" | "intervalSeconds" | "waits">> {
  const { interval, crl, issuer, form = [] } = options;
  const files = [...new Set(form)].map((name) => choose<TlsFileName>(FORMS, name, "--form"));
  const usual = crl === false ? CHECK_SECONDS.standing : CHECK_SECONDS.list;
  return {
    crl,
    intervalSeconds: interval === undefined ? usual : parseDuration(interval, "--interval"),
    waits: interval === undefined && (options.waitForList === true || "by-role"),
    issuer: issuer === undefined ? undefined : parseIssuer(issuer),
    forms: [...(files.includes("tls.pem") ? [COMBINED_PEM] : []), ...(await pkcs12Forms(options, files))],
    leaf: files.includes("tls.leaf.crt"),
    tss2: files.includes("tls.tss2") ? (await import("../../device/tls/tss2-key.js")).tss2Key : undefined,
  };
}

async function pkcs12Forms(
  { pkcs12PasswordFile: file, pkcs12Alias: alias }: FileOptions,
  files: readonly TlsFileName[],
): Promise<TlsForm[]> {
  const names = files.filter((name) => name.endsWith(".p12"));
  if (names.length === 0) {
    if (file === undefined && alias === undefined) return [];
    const option = file === undefined ? "--pkcs12-alias" : "--pkcs12-password-file";
    throw new SwarmkeepError(`${option} has no effect without --form pkcs12`, {
      kind: "usage",
      code: "option-unused",
      advice: "Add --form pkcs12 or --form pkcs12-leaf.",
    });
  }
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
