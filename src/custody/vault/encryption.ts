/** `encrypt`, `decrypt`, `rewrap` and `datakey`. Encrypting needs no custodian. */
import { randomBytes } from "node:crypto";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type DataBinding, openData, sealData } from "../client/sealed-data.js";
import { batchRoute } from "./batch.js";
import { DEFAULT_TYPE, type TransitKey } from "./keys.js";
import {
  ConversionError,
  type Reader,
  type Shape,
  type Values,
  filled,
  integer,
  text,
  unset,
  version,
} from "./parameters.js";
import { type Call, NAME, type Route, answerWith, route } from "./route.js";
import {
  type Fields,
  ListedError,
  TransitError,
  decodeBase64,
  formatVersioned,
  parseVersioned,
  permissionDenied,
  shortened,
} from "./values.js";

/** Length of an empty message's ciphertext: the HPKE encapsulated key plus the tag. */
const SHORTEST_CIPHERTEXT = 48;
const FOR_RSA = unset("it concerns RSA keys");

const BINDING = { context: filled, associated_data: filled, nonce: filled, key_version: version };
type Binding = Values<typeof BINDING>;

/**
 * Returns an item's context and associated data. The context always enters HPKE's key schedule, so Vault's `derived`
 * setting only makes it mandatory.
 */
function bindingOf({ settings }: TransitKey, { context, associated_data: data, nonce }: Binding): DataBinding {
  if (nonce !== undefined) throw new TransitError("provided nonce not allowed for this key");
  const binding = { context: decodeBase64(context ?? "") };
  if (settings.isDerived && binding.context.length === 0) {
    throw new TransitError(
      "missing 'context' for key derivation; the key was created using a derived key, which means additional, " +
        "per-request information must be included in order to perform operations with the key",
    );
  }
  try {
    return { ...binding, associatedData: decodeBase64(data ?? "") };
  } catch (error) {
    throw new ListedError(
      `unable to get associated_data/additional_data from factory[0]: ${(error as Error).message}`,
      500,
    );
  }
}

function expectEncrypting({ type }: TransitKey, action: string): void {
  if (type !== DEFAULT_TYPE) throw new TransitError(`message ${action} not supported for key type ${type}`);
}

async function sealed({ keys }: Call, key: TransitKey, item: Binding, plaintext: Uint8Array): Promise<Fields> {
  expectEncrypting(key, "encryption");
  const binding = bindingOf(key, item);
  const number = await keys.versionFor(key, item.key_version, (problem) => {
    return new TransitError(`requested version for encryption ${problem}`);
  });
  const bytes = await sealData(await keys.recipient(key, number), plaintext, binding);
  return { ciphertext: formatVersioned({ version: number, bytes }), key_version: number };
}

/**
 * Decrypts one ciphertext with the custodians' help.
 * @param item its `key_version` has to be that of the ciphertext
 */
async function opened(
  { keys, signal }: Call,
  key: TransitKey,
  item: Binding,
  ciphertext?: string,
): Promise<Uint8Array> {
  if (!ciphertext) throw new TransitError("missing ciphertext to decrypt");
  expectEncrypting(key, "decryption");
  const binding = bindingOf(key, item);
  const { version: number, bytes } = parseVersioned(ciphertext, "ciphertext");
  if ((item.key_version ?? number) !== number) {
    throw new TransitError(`key_version is ${item.key_version}, but the ciphertext has version ${number}`);
  }
  const plaintext = await keys
    .firstResult(key, number, "ciphertext", (record) => {
      if (bytes.length < SHORTEST_CIPHERTEXT) throw new TransitError("invalid ciphertext length");
      return openData(keys.access.custodians, record, bytes, binding, signal);
    })
    .catch((error: unknown) => {
      // An invalid ephemeral key means that the ciphertext was modified, so report it as an authentication failure.
      if (error instanceof SwarmkeepError && error.code === "custody-point") return undefined;
      throw error;
    });
  if (plaintext !== undefined) return plaintext;
  throw new TransitError("cipher: message authentication failed");
}

/** Returns whether the items have a context. */
function hasContexts(items: readonly Binding[]): boolean {
  const count = items.filter(({ context }) => context !== undefined).length;
  if (count === 0 || count === items.length) return count > 0;
  throw new TransitError("context should be set either in all the request blocks or in none");
}

/**
 * Omits the prefix "Field validation failed" from conversion errors, as Vault does for `encrypt`, whose parameters it
 * reads earlier.
 */
function readEarly<S extends Shape>(shape: S): S {
  const early =
    (read: Reader<unknown>): Reader<unknown> =>
    (value, name) => {
      try {
        return read(value, name);
      } catch (error) {
        throw error instanceof ConversionError ? new TransitError(error.problem) : error;
      }
    };
  return Object.fromEntries(Object.entries(shape).map(([name, read]) => [name, early(read)])) as S;
}

/**
 * Returns the key named in an `encrypt` request. As in Vault, a missing key is created if the mount and the token allow
 * it.
 */
async function upserted(call: Call, isDerived: boolean, type: string | undefined): Promise<TransitKey> {
  const { keys, mount, grant, name, stored } = call;
  const known = await keys.current(stored);
  if (known !== undefined) {
    if ((type ?? known.type) === known.type) return known;
    throw new TransitError(`type is ${shortened(type ?? "")}, but the key exists with the type ${known.type}`);
  }
  if (!keys.creates || !mount.upserts) throw new TransitError("encryption key not found");
  if (!grant.permits("create", mount.scope + name)) throw permissionDenied();
  if ((type ?? DEFAULT_TYPE) !== DEFAULT_TYPE) throw new TransitError(`unknown key type ${shortened(type ?? "")}`);
  return keys.create(stored, DEFAULT_TYPE, { isDerived });
}

const encrypt = batchRoute({
  path: `encrypt/${NAME}`,
  needs: "encrypt",
  parameters: readEarly({
    plaintext: text,
    ...BINDING,
    type: filled,
    convergent_encryption: unset("each ciphertext has a random key"),
    padding_scheme: FOR_RSA,
    iv: unset("it concerns AES-CBC keys"),
  }),
  payload: ["plaintext"],
  strict: "encrypt",
  async open(call, items) {
    if (items[0]?.plaintext === undefined) throw new TransitError("missing plaintext to encrypt");
    const [type, other] = new Set(items.flatMap((item) => item.type ?? []));
    if (other !== undefined) throw new TransitError("the items of batch_input differ in their type");
    const key = await upserted(call, hasContexts(items), type);
    return async (item) => sealed(call, key, item, decodeBase64(item.plaintext ?? ""));
  },
});

const decrypt = batchRoute({
  path: `decrypt/${NAME}`,
  needs: "decrypt",
  parameters: { ciphertext: text, ...BINDING, padding_scheme: FOR_RSA },
  payload: ["ciphertext"],
  opensEarlier: true,
  strict: "decrypt",
  defaults: { plaintext: "" },
  async open(call, items) {
    hasContexts(items);
    const key = await call.keys.read(call.stored);
    return async (item) => ({
      plaintext: Buffer.from(await opened(call, key, item, item.ciphertext)).toString("base64"),
    });
  },
});

const rewrap = batchRoute({
  path: `rewrap/${NAME}`,
  needs: "rewrap",
  parameters: { ciphertext: text, ...BINDING, decrypt_padding_scheme: FOR_RSA, encrypt_padding_scheme: FOR_RSA },
  payload: ["ciphertext"],
  opensEarlier: true,
  async open(call, items) {
    hasContexts(items);
    const key = await call.keys.read(call.stored);
    return async (item) => {
      const { key_version: _, ...binding } = item;
      const plaintext = await opened(call, key, binding, item.ciphertext);
      return sealed(call, key, item, plaintext).finally(() => plaintext.fill(0));
    };
  },
});

/** Generates a data key and returns it encrypted. The `plaintext` form of the path also returns it in the clear. */
const dataKey = route(
  { method: "POST", path: `datakey/(?<form>\\w+)/${NAME}`, needs: "datakey" },
  { bits: integer, ...BINDING, padding_scheme: FOR_RSA },
  async (call: Call, { bits = 256, ...binding }) => {
    const { form = "" } = call.parts;
    if (!["plaintext", "wrapped"].includes(form))
      throw new TransitError("Invalid path, must be 'plaintext' or 'wrapped'");
    const key = await call.keys.read(call.stored);
    if (![128, 256, 512].includes(bits)) throw new TransitError("invalid bit length");
    const made = randomBytes(bits / 8);
    const data = await call.queue.run(() => sealed(call, key, binding, made));
    return answerWith(form === "plaintext" ? { ...data, plaintext: made.toString("base64") } : data);
  },
);

export const ENCRYPTION_ROUTES: readonly Route[] = [encrypt, decrypt, rewrap, dataKey];
