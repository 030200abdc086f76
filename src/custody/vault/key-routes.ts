/** Routes that create, describe, rotate and configure keys. */
import { DEFAULT_TYPE, type TransitKey, kindOf } from "./keys.js";
import { type Reader, duration, flag, integer, text, unset } from "./parameters.js";
import { type Answer, type Call, NAME, type Route, answerWith, route } from "./route.js";
import { SCHEMES } from "./schemes.js";
import type { KeySettings } from "./settings.js";
import { type Fields, ListedError, TransitError, shortened } from "./values.js";

/** Bytes of the secret of a `prf` key. */
const HMAC_KEY_SIZE = 32;
const NEVER_WHOLE = unset("a key in custody exists nowhere as a whole");
const MANAGED = { managed_key_name: unset("no key is managed"), managed_key_id: unset("no key is managed") };

const rotationPeriod: Reader<number> = (value, name) => {
  const seconds = duration(value, name) ?? 0;
  if (seconds === 0 || seconds >= 3_600) return seconds;
  throw new TransitError("auto rotate period must be 0 to disable or at least an hour");
};

async function described({ keys, name }: Call, key: TransitKey, warnings: readonly string[] = []): Promise<Answer> {
  const { type, latest, settings } = key;
  const scheme = SCHEMES[key.main.plan.kind];
  const versions = await Promise.all(
    (await keys.versions(key)).map(async (version): Promise<[number, unknown]> => {
      const time = await keys.time(key, version);
      if (scheme === undefined) return [version, time];
      const own = { name: scheme.name, public_key: scheme.publicKey(await keys.version(key, version)) };
      const created = new Date(time * 1_000).toISOString();
      return [version, { ...own, creation_time: created, certificate_chain: "", hybrid_public_key: "" }];
    }),
  );
  const encrypts = type === DEFAULT_TYPE;
  const data: Fields = {
    name,
    type,
    keys: Object.fromEntries(versions),
    latest_version: latest,
    min_available_version: settings.minAvailable,
    min_decryption_version: settings.minDecryption,
    min_encryption_version: settings.minEncryption,
    auto_rotate_period: settings.rotationPeriod,
    supports_encryption: encrypts,
    supports_decryption: encrypts,
    supports_derivation: encrypts,
    supports_signing: scheme !== undefined,
    derived: settings.isDerived,
    ...(settings.isDerived && { kdf: "hkdf_sha256", convergent_encryption: false }),
    ...(type === "hmac" && { key_size: HMAC_KEY_SIZE }),
    exportable: false,
    allow_plaintext_backup: false,
    deletion_allowed: false,
    imported_key: key.main.plan.imported !== undefined,
  };
  return answerWith(data, { warnings });
}

const list = route({ method: "LIST", path: "keys/?", needs: "read" }, {}, async ({ keys, mount, grant }: Call) => {
  const names = (await keys.names(mount.prefix)).filter((name) => grant.permits("read", mount.scope + name));
  if (names.length === 0) throw new TransitError("", 404);
  return answerWith({ keys: names });
});

async function present({ keys, stored }: Call): Promise<TransitKey> {
  const key = await keys.findPresent(stored);
  if (key !== undefined) return key;
  throw new TransitError("", 404);
}

const read = route({ method: "GET", path: `keys/${NAME}`, needs: "read" }, {}, async (call: Call) =>
  described(call, await present(call)),
);

const create = route(
  { method: "POST", path: `keys/${NAME}`, needs: "create" },
  {
    type: text,
    derived: flag,
    auto_rotate_period: rotationPeriod,
    key_size: integer,
    convergent_encryption: flag,
    exportable: NEVER_WHOLE,
    allow_plaintext_backup: NEVER_WHOLE,
    context: unset("give it with each operation"),
    ...MANAGED,
  },
  async (call: Call, values) => {
    const { type = DEFAULT_TYPE, derived = false, auto_rotate_period: period = 0, key_size: size = 0 } = values;
    if (values.convergent_encryption) {
      if (!derived) throw new TransitError("convergent encryption requires derivation to be enabled");
      throw new TransitError('unsupported parameter "convergent_encryption": each ciphertext has a random key');
    }
    kindOf(type);
    if (size !== 0 && type !== "hmac") throw new TransitError(`key_size is not valid for algorithm ${type}`);
    if (size !== 0 && size !== HMAC_KEY_SIZE) throw new TransitError(`key_size must be ${HMAC_KEY_SIZE}`);
    if (derived && type === "ed25519") {
      throw new TransitError(
        'unsupported parameter "derived": custodians sign with one Ed25519 key, whatever the context',
      );
    }
    if (derived && type !== DEFAULT_TYPE) {
      throw new ListedError(`key derivation and convergent encryption not supported for keys of type ${type}`, 500);
    }
    const key = await call.keys.create(call.stored, type, { isDerived: derived, rotationPeriod: period });
    const actual = { type: key.type, derived: key.settings.isDerived, auto_rotate_period: key.settings.rotationPeriod };
    for (const name of ["type", "derived", "auto_rotate_period"] as const) {
      if ((values[name] ?? actual[name]) === actual[name]) continue;
      throw new TransitError(`key ${call.name} already exists, and its ${name} is ${actual[name]}`);
    }
    return described(call, key);
  },
);

const rotate = route({ method: "POST", path: `keys/${NAME}/rotate`, needs: "rotate" }, MANAGED, async (call: Call) =>
  described(call, await call.keys.rotate(call.stored)),
);

function expectVersion(what: string, version: number | undefined, { latest }: TransitKey): void {
  if (version === undefined) return;
  if (version < 0) throw new TransitError(`min ${what} version cannot be negative`);
  if (version > latest)
    throw new TransitError(`cannot set min ${what} version of ${version}, latest key version is ${latest}`);
}

function expectOrdered({ minEncryption, minDecryption, minAvailable }: KeySettings): void {
  if (minEncryption > 0 && minEncryption < minDecryption) {
    throw new TransitError(
      `cannot set min encryption/decryption values; min encryption version of ${minEncryption} ` +
        `must be greater than or equal to min decryption version of ${minDecryption}`,
    );
  }
  if (minEncryption < minAvailable)
    throw new TransitError("min encryption version should not be less than min available version");
  if (minDecryption < minAvailable)
    throw new TransitError("min decryption version should not be less than min available version");
}

const configure = route(
  { method: "POST", path: `keys/${NAME}/config`, needs: "config" },
  {
    min_decryption_version: integer,
    min_encryption_version: integer,
    auto_rotate_period: rotationPeriod,
    deletion_allowed: unset("deleting takes approvers and a delay: run `swarmkeep keys delete NAME`"),
    exportable: NEVER_WHOLE,
    allow_plaintext_backup: NEVER_WHOLE,
  },
  async (
    call: Call,
    { min_decryption_version: decrypting, min_encryption_version: encrypting, auto_rotate_period: period },
  ) => {
    const key = await call.keys.configure(call.stored, `no existing key named ${call.name} could be found`, (known) => {
      expectVersion("decryption", decrypting, known);
      expectVersion("encryption", encrypting, known);
      const { settings } = known;
      const next = {
        ...settings,
        minDecryption: Math.max(1, decrypting ?? settings.minDecryption),
        minEncryption: encrypting ?? settings.minEncryption,
        rotationPeriod: period ?? settings.rotationPeriod,
      };
      expectOrdered(next);
      return next;
    });
    return described(
      call,
      key,
      decrypting === 0 ? ["since Vault 0.3, transit key numbering starts at 1; forcing minimum to 1"] : [],
    );
  },
);

function trimProblem(version: number, { minAvailable, minEncryption, minDecryption }: KeySettings): string | undefined {
  if (version < minAvailable) return "cannot be decremented";
  if (minEncryption === 0) return "cannot be set when minimum encryption version is not set";
  if (version > minEncryption) return "cannot be greater than minimum encryption version";
  if (version > minDecryption) return "cannot be greater than minimum decryption version";
  return version === 0 ? "should be positive" : undefined;
}

const trim = route(
  { method: "POST", path: `keys/${NAME}/trim`, needs: "config" },
  { min_available_version: integer },
  async (call: Call, { min_available_version: version }) => {
    const key = await call.keys.configure(call.stored, "invalid key name", ({ settings }) => {
      if (version === undefined) throw new TransitError("missing min_available_version");
      const problem = trimProblem(version, settings);
      if (problem !== undefined) throw new TransitError(`minimum available version ${problem}`);
      return { ...settings, minAvailable: version };
    });
    const kept = "custodians keep the shares of trimmed versions until `swarmkeep keys delete` removes them";
    return described(call, key, version === 1 ? [] : [kept]);
  },
);

const remove = route(
  { method: "DELETE", path: `keys/${NAME}`, needs: "config" },
  {},
  async ({ keys, name, stored }: Call) => {
    const isKnown = (await keys.findPresent(stored)) !== undefined;
    const problem = isKnown ? "deletion is not allowed for this key" : "could not delete key; not found";
    throw new TransitError(`error deleting policy ${name}: ${problem}`);
  },
);

const SECRET_EXPORTS = ["encryption-key", "signing-key", "hmac-key", "cmac-key"];

const exportKey = route(
  { method: "GET", path: `export/(?<form>[\\w-]+)/${NAME}(?:/(?<version>[\\w.-]+))?`, needs: "read" },
  {},
  async (call: Call) => {
    const { keys, name, parts } = call;
    const { form = "", version: named } = parts;
    if (form !== "public-key" && !SECRET_EXPORTS.includes(form))
      throw new TransitError(`invalid export type: ${shortened(form)}`);
    const key = await present(call);
    if (form !== "public-key") throw new TransitError("private key material is not exportable");
    const scheme = SCHEMES[key.main.plan.kind];
    if (scheme === undefined) throw new ListedError(`unknown key type ${key.type} for export type public-key`, 500);
    const all = await keys.versions(key);
    const versions = named === undefined ? all : [exportedVersion(named, key, all)];
    const entries = versions.map(async (version) => [
      version,
      scheme.publicKey(await keys.version(key, version)).trim(),
    ]);
    return answerWith({ name, type: key.type, keys: Object.fromEntries(await Promise.all(entries)) });
  },
);

function exportedVersion(named: string, { latest, settings }: TransitKey, all: readonly number[]): number {
  if (!/^(latest|v?[0-9]{1,9})$/.test(named)) throw new TransitError("invalid key version");
  const version = named === "latest" ? latest : Number(named.replace("v", ""));
  if (version < settings.minDecryption)
    throw new TransitError("version for export is below minimum decryption version");
  if (!all.includes(version)) throw new TransitError("version does not exist or cannot be found");
  return version;
}

const readUpserts = route({ method: "GET", path: "config/keys", needs: "read" }, {}, ({ mount }: Call) =>
  answerWith({ disable_upsert: !mount.upserts }),
);

const setUpserts = route(
  { method: "POST", path: "config/keys", needs: "mount" },
  { disable_upsert: flag },
  async ({ mounts, mount }: Call, { disable_upsert: isDisabled = !mount.upserts }) => {
    await mounts.setUpserts(mount, !isDisabled);
    return answerWith({ disable_upsert: isDisabled });
  },
);

export const KEY_ROUTES: readonly Route[] = [
  list,
  read,
  create,
  rotate,
  configure,
  trim,
  remove,
  exportKey,
  readUpserts,
  setUpserts,
];
