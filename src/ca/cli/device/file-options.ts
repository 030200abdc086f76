/** Options of `device run` that choose the issuer and the forms of its files. */
import { type Command, Option } from "commander";

import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { readPkcs12Password } from "../../../base/runtime/passphrase.js";
import { choose, parseIssuer } from "../../../cli/shared/options.js";
import { COMBINED_PEM, type TlsFolderOptions, type TlsForm } from "../../../device/tls-folder.js";

export interface FileOptions {
  readonly issuer?: string;
  readonly form?: readonly string[];
  readonly pkcs12PasswordFile?: string;
}

export function withFileOptions(command: Command): Command {
  return command
    .option("--issuer <name>", "ed25519, or p256 (experimental), which adds root.pem; by default the fleet's choice")
    .option(
      "--form <name...>",
      "further files: combined (tls.pem, for HAProxy), pkcs12 (tls.p12, for Java and Windows)",
    )
    .addOption(
      new Option(
        "--pkcs12-password-file <file>",
        "file with the password of tls.p12; by default SWARMKEEP_PKCS12_PASSWORD_FILE or SWARMKEEP_PKCS12_PASSWORD",
      ),
    );
}

/** @throws SwarmkeepError `bad-choice`, `option-unused`, `package-missing`, and those of `readPkcs12Password` */
export async function fileSettings(options: FileOptions): Promise<Pick<TlsFolderOptions, "issuer" | "forms">> {
  const { issuer, form = [], pkcs12PasswordFile: file } = options;
  const makers = { combined: async () => COMBINED_PEM, pkcs12: () => pkcs12(file) };
  const chosen = [...new Set(form)].map((name) => choose<() => Promise<TlsForm>>(makers, name, "--form"));
  if (file !== undefined && !form.includes("pkcs12")) {
    throw new SwarmkeepError("--pkcs12-password-file has no effect without --form pkcs12", {
      kind: "usage",
      code: "option-unused",
      advice: "Add --form pkcs12.",
    });
  }
  return {
    issuer: issuer === undefined ? undefined : parseIssuer(issuer),
    forms: await Promise.all(chosen.map((make) => make())),
  };
}

async function pkcs12(file: string | undefined): Promise<TlsForm> {
  const password = await readPkcs12Password({ file });
  const { pkcs12Form } = await import("../../../device/tls-pkcs12.js").catch((cause: unknown) => {
    if ((cause as { code?: unknown }).code !== "ERR_MODULE_NOT_FOUND") throw cause;
    throw new SwarmkeepError("--form pkcs12 requires the package pkijs, which is not installed", {
      kind: "environment",
      code: "package-missing",
      advice:
        "Repeat the installation with --include=optional (docs/install.md), or run `npm install pkijs@4` beside it.",
      cause,
    });
  });
  return pkcs12Form(password);
}
