/** The forms that earlier runs of `device run` were given, for each output folder: `forms.json` in the data folder. */
import { rm } from "node:fs/promises";
import { join, resolve } from "node:path";

import * as v from "../../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { fileError } from "../../base/runtime/errors.js";
import { realPath } from "../../device/tls/issuer-folders.js";

export const FORMS = {
  combined: "tls.pem",
  leaf: "tls.leaf.crt",
  pkcs12: "tls.p12",
  "pkcs12-leaf": "tls.leaf.p12",
  tss2: "tls.tss2",
} as const;
export type FormFile = (typeof FORMS)[keyof typeof FORMS];

const FILE = "forms.json";
/** The folder whose choice has changed longest ago is forgotten first. */
const MAXIMUM_FOLDERS = 64;

export interface FormChoice {
  readonly files: readonly FormFile[];
  readonly alias?: string | undefined;
  /** The path of the password of the PKCS#12 files. The password itself is never stored. */
  readonly passwordFile?: string | undefined;
}

const CHOICES = v.list(
  v.object({
    folder: v.string(),
    files: v.list(v.oneOf(Object.values(FORMS)), Object.keys(FORMS).length),
    alias: v.optional(v.string()),
    passwordFile: v.optional(v.string()),
  }),
  MAXIMUM_FOLDERS,
);

/** A damaged file counts as missing, since it must not keep the agent from writing its certificate. */
async function readChoices(data: string): Promise<(FormChoice & { readonly folder: string })[]> {
  const content = await readIfPresent(join(data, FILE));
  return (content && v.tryJson(CHOICES, content)) ?? [];
}

export async function keptForms(data: string, out: string): Promise<FormChoice> {
  return (await readChoices(data)).find(({ folder }) => folder === realPath(out)) ?? { files: [] };
}

/**
 * Stores the choice for the first of the output folders, and removes the files that it no longer has from all of them.
 * The caller holds the lock of the data folder. @throws file errors
 */
export async function keepForms(data: string, outs: readonly [string, ...string[]], choice: FormChoice): Promise<void> {
  const [folder, known] = [realPath(outs[0]), await keptForms(data, outs[0])];
  const textOf = ({ files, alias, passwordFile }: FormChoice): string => JSON.stringify([files, alias, passwordFile]);
  if (textOf(known) === textOf(choice)) return;
  for (const name of known.files.filter((one) => !choice.files.includes(one))) {
    for (const path of outs.map((out) => join(out, name)))
      await rm(path, { force: true }).catch((error: unknown) => Promise.reject(fileError(path, error)));
  }
  const others = (await readChoices(data)).filter((one) => one.folder !== folder);
  const choices = [...others, { folder, ...choice }].slice(-MAXIMUM_FOLDERS);
  await writeAtomically(join(data, FILE), `${JSON.stringify(choices)}\n`);
}

/** Returns a path that a later run can read too; undefined for a descriptor of this process, such as /dev/stdin. */
export function lastingPath(path: string): string | undefined {
  return /^\/(dev\/(stdin$|fd\/)|proc\/)/.test(resolve(path)) ? undefined : resolve(path);
}
