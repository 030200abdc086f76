/**
 * The two state machines of age's plugins (C2SP, age-plugin): `identity-v1` decrypts the keys of files, `recipient-v1`
 * encrypts them.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { KeyAccess } from "../client/custody-keys.js";
import { expectKept, presentKeys } from "../client/deleted-keys.js";
import { expectNotInferred } from "../client/whole-key/inferred.js";
import {
  type Stanza,
  type WrappedFileKey,
  decodeAgeIdentity,
  decodeFileKeyStanza,
  hintedStanzas,
  readPluginRecipient,
  withHints,
  x25519PublicKey,
} from "../core/age-format.js";
import type { KeyRecord } from "../core/record.js";
import { decryptFileKey, encryptFileKey } from "./file-keys.js";
import { PluginChannel, type PluginStreams } from "./plugin-channel.js";
import { learnKeys } from "../client/restoring/learning.js";

export interface AgePluginOptions extends PluginStreams {
  /**
   * Opens the custody client's folder.
   * @param askSecret prompts the user through age, and returns undefined if there is no answer
   */
  open(askSecret: (question: string) => Promise<string | undefined>): Promise<KeyAccess & { close(): void }>;
}

interface NamedKey {
  readonly name: string;
  readonly record: KeyRecord;
}

/**
 * Runs `identity-v1`: decrypts the file keys that age sends, with the custodians' help.
 * @throws SwarmkeepError `age-protocol`
 */
export async function unwrapForAge(options: AgePluginOptions): Promise<void> {
  const age = new PluginChannel(options);
  const commands = await age.commands();
  const keyIds = await readAll(age, commands, "identity", decodeAgeIdentity);
  const wrapped = await wrappedKeys(age, commands);
  if (keyIds !== undefined && wrapped.size > 0) {
    // Report failures as `msg`, because after an `error` age would not try its other identities.
    const note = (error: unknown): Promise<void> => age.report(["msg"], error);
    await withKeys(age, options, keyIds, async (access, all) => {
      const keys = new Set<NamedKey>();
      for (const id of keyIds) {
        try {
          for (const key of keysOf(access, all, id)) keys.add(key);
        } catch (error) {
          await note(error);
        }
      }
      for (const [file, stanzas] of wrapped) {
        for (const { record } of keys) {
          const fileKey = await decryptFileKey(access, record, stanzas).catch(note);
          if (!(fileKey instanceof Uint8Array)) continue;
          await age.send(["file-key", file], fileKey);
          break;
        }
      }
    }).catch(note);
  }
  age.end();
}

/**
 * Runs `recipient-v1`: encrypts each file key to every recipient and identity that age names. If one of them is
 * invalid, nothing is encrypted.
 * @throws SwarmkeepError `age-protocol`
 */
export async function wrapForAge(options: AgePluginOptions): Promise<void> {
  const age = new PluginChannel(options);
  const commands = await age.commands();
  const recipients = await readAll(age, commands, "recipient", readPluginRecipient);
  const keyIds = await readAll(age, commands, "identity", decodeAgeIdentity);
  if (recipients === undefined || keyIds === undefined) return age.end();
  const stanzas: Stanza[] = [];
  try {
    if (keyIds.length > 0) {
      await withKeys(age, options, keyIds, async (access, all) => {
        for (const id of keyIds) recipients.push(await recipientOf(access, keysOf(access, all, id)));
      });
    }
    for (const [file, { body: fileKey }] of commands.filter(({ words }) => words[0] === "wrap-file-key").entries()) {
      const made = recipients.flatMap((recipient) => hintedStanzas(encryptFileKey(fileKey, recipient), recipient));
      stanzas.push(...made.map(({ words, body }) => ({ words: ["recipient-stanza", `${file}`, ...words], body })));
    }
  } catch (error) {
    await age.report(["error", "internal"], error);
    return age.end();
  }
  for (const { words, body } of stanzas) await age.send(words, body);
  age.end();
}

/**
 * Parses the `add-identity` or `add-recipient` commands. If any is invalid, reports it to age and returns undefined.
 */
async function readAll<T>(
  age: PluginChannel,
  commands: readonly Stanza[],
  kind: "identity" | "recipient",
  read: (text: string) => T,
): Promise<T[] | undefined> {
  const given = commands.filter(({ words }) => words[0] === `add-${kind}`);
  const values: T[] = [];
  for (const [i, { words }] of given.entries()) {
    try {
      values.push(read(words[1] ?? ""));
    } catch (error) {
      await age.report(["error", kind, `${i}`], error);
    }
  }
  return values.length === given.length ? values : undefined;
}

/** Returns each file's wrapped keys. Files with malformed stanzas are reported to age and left out. */
async function wrappedKeys(age: PluginChannel, commands: readonly Stanza[]): Promise<Map<string, WrappedFileKey[]>> {
  const files = new Map<string, Stanza[]>();
  for (const { words, body } of commands) {
    const [type, file = "", ...others] = words;
    if (type !== "recipient-stanza") continue;
    files
      .set(file, files.get(file) ?? [])
      .get(file)
      ?.push({ words: others, body });
  }
  const wrapped = new Map<string, WrappedFileKey[]>();
  for (const [file, stanzas] of files) {
    const found: WrappedFileKey[] = [];
    let malformed = false;
    for (const [i, stanza] of stanzas.entries()) {
      try {
        const one = decodeFileKeyStanza(stanza);
        if (one !== undefined) found.push(one);
      } catch (error) {
        malformed = true;
        await age.report(["error", "stanza", file, `${i}`], error);
      }
    }
    if (!malformed && found.length > 0) wrapped.set(file, withHints(found, stanzas));
  }
  return wrapped;
}

/**
 * Opens the folder and passes its X25519 keys to `work`. Requested keys that the folder lacks, for example after a
 * restore from a backup, are first fetched from custodians.
 */
async function withKeys(
  age: PluginChannel,
  { open }: AgePluginOptions,
  wanted: readonly (Uint8Array | undefined)[],
  work: (access: KeyAccess, all: readonly NamedKey[]) => Promise<void>,
): Promise<void> {
  const access = await open((question) => age.askSecret(question));
  try {
    const present = async (): Promise<NamedKey[]> =>
      (await presentKeys(access, "noted")).flatMap(({ name, record }) =>
        record?.plan.kind === "x25519" ? [{ name, record }] : [],
      );
    const all = await present();
    const hasAll = wanted.every((id) =>
      all.some(({ record }) => id === undefined || equalBytes(record.plan.keyId, id)),
    );
    await work(access, hasAll ? all : await learnKeys(access).then(present));
  } finally {
    await access.close();
  }
}

/**
 * Returns the key whose id an age identity contains, or all X25519 keys if it contains no id.
 * @throws SwarmkeepError `age-key`
 */
function keysOf({ folder }: KeyAccess, all: readonly NamedKey[], id: Uint8Array | undefined): readonly NamedKey[] {
  const named = id === undefined ? all : all.filter(({ record }) => equalBytes(record.plan.keyId, id)).slice(0, 1);
  if (named.length > 0) return named;
  throw new SwarmkeepError(`${folder.path} does not have the X25519 key of the identity`, {
    kind: "usage",
    code: "age-key",
    advice:
      "Set SWARMKEEP_DATA to the folder of the client that has the key, or run `swarmkeep keys add NAME FILE` there.",
  });
}

/**
 * Returns the public key to which files for an age identity are encrypted. The identity must select exactly one key.
 * @throws SwarmkeepError `age-which-key`, `key-deleted`, `version-inherited`
 */
async function recipientOf(access: KeyAccess, keys: readonly NamedKey[]): Promise<Uint8Array> {
  const [key] = keys;
  if (key === undefined || keys.length > 1) {
    throw new SwarmkeepError(`${access.folder.path} has ${keys.length} X25519 keys, and none of them is named`, {
      kind: "usage",
      code: "age-which-key",
      advice: "Encrypt with -r and a recipient of `swarmkeep keys show`, or with -i and a file that has its identity.",
    });
  }
  await expectKept(access, key.name, key.record);
  await expectNotInferred(access.folder, key.name, key.record);
  return x25519PublicKey(key.record);
}
