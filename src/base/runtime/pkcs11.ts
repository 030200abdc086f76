/**
 * Keys in PKCS#11 tokens (OASIS, version 2.40), for HMAC-SHA-256 and for ECDSA over secp256k1 and P-256: in a hardware security
 * module or in software such as SoftHSM2. The binding to the vendor's library, `pkcs11js`, is an optional peer
 * dependency, loaded on first use.
 */
import { randomBytes } from "node:crypto";

import { SwarmkeepError } from "../statements/errors.js";
import { installCommand } from "./installation.js";
import { expectSafeLogin, recordRefusal, tryPinAlone } from "./pin-guard.js";
import { CKA, CKF, CKK, CKM, CKO, CKR, CKU_USER } from "./pkcs11-constants.js";

/** Location of a key. Contains no secret. */
export interface TokenKeyLocation {
  /** Path of the vendor's shared library. */
  readonly module: string;
  /** Label of the token. */
  readonly token: string;
  /** Label of the key in it (CKA_LABEL). */
  readonly key: string;
}

/** A key in a token, with its own session. */
export interface TokenKey {
  /**
   * HMAC-SHA-256, 32 bytes. Opens a new session if the token ended the last one. @throws SwarmkeepError as
   * `openTokenKey`
   */
  mac(message: Uint8Array): Uint8Array;
  close(): void;
}

/** A private key for ECDSA in a token. */
export interface TokenSigner {
  /** Uncompressed point, 65 bytes. */
  readonly publicKey: Uint8Array;
  /** Signs a digest of 32 bytes: r and s, 32 bytes each; s may be high. @throws SwarmkeepError as `openTokenKey` */
  sign(digest: Uint8Array): Uint8Array;
  close(): void;
}

/** The version to install, for error messages. */
export const PKCS11_PACKAGE = "pkcs11js@2.1.7";

/** The functions of the binding that are used here, named as in the standard. */
interface Binding {
  load(path: string): void;
  C_Initialize(): void;
  C_GetSlotList(tokenPresent: boolean): Buffer[];
  C_GetTokenInfo(slot: Buffer): { readonly label: string; readonly flags: number };
  C_OpenSession(slot: Buffer, flags: number): Buffer;
  C_CloseSession(session: Buffer): void;
  C_Login(session: Buffer, user: number, pin: string): void;
  C_FindObjectsInit(session: Buffer, template: readonly Attribute[]): void;
  C_FindObjects(session: Buffer, maximum: number): Buffer[];
  C_FindObjectsFinal(session: Buffer): void;
  C_GetAttributeValue(session: Buffer, key: Buffer, wanted: readonly Attribute[]): { readonly value: Buffer }[];
  C_GenerateKeyPair(
    session: Buffer,
    mechanism: { mechanism: number },
    publicTemplate: readonly Attribute[],
    privateTemplate: readonly Attribute[],
  ): object;
  C_GenerateKey(session: Buffer, mechanism: { mechanism: number }, template: readonly Attribute[]): Buffer;
  C_SignInit(session: Buffer, mechanism: { mechanism: number }, key: Buffer): void;
  C_Sign(session: Buffer, message: Buffer, into: Buffer): Buffer;
}

interface Attribute {
  readonly type: number;
  readonly value?: boolean | number | string | Buffer;
}

const WRONG_PIN: ReadonlySet<number> = new Set([CKR.pinIncorrect, CKR.pinInvalid, CKR.pinLengthRange]);
/** Errors after which a new session is needed. */
const SESSION_OVER: ReadonlySet<number> = new Set([
  CKR.deviceError,
  CKR.deviceRemoved,
  CKR.keyHandleInvalid,
  CKR.sessionClosed,
  CKR.sessionHandleInvalid,
  CKR.tokenNotPresent,
  CKR.tokenNotRecognized,
  CKR.userNotLoggedIn,
  CKR.notInitialized,
]);
const KEY_BYTES = 32;
const ID_BYTES = 16;
/** Object identifiers of the curves in DER: 1.3.132.0.10 and 1.2.840.10045.3.1.7 (SEC 2). */
const CURVES = {
  secp256k1: Buffer.of(0x06, 0x05, 0x2b, 0x81, 0x04, 0x00, 0x0a),
  "P-256": Buffer.of(0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07),
} as const;
export type TokenCurve = keyof typeof CURVES;
/** DER header of an OCTET STRING with an uncompressed point. */
const POINT_HEADER = [0x04, 0x41, 0x04] as const;

/** Attributes that find a key, its signature mechanism, and the length of the result. */
interface Use {
  readonly class: number;
  readonly mechanism: number;
  readonly bytes: number;
}
const HMAC_SHA256: Use = { class: CKO.secretKey, mechanism: CKM.sha256Hmac, bytes: KEY_BYTES };
const ECDSA: Use = { class: CKO.privateKey, mechanism: CKM.ecdsa, bytes: 64 };
/** Attributes of a key that was generated in the token and cannot leave it. */
const CONFINED: readonly (readonly [number, boolean, string])[] = [
  [CKA.sensitive, true, "CKA_SENSITIVE"],
  [CKA.alwaysSensitive, true, "CKA_ALWAYS_SENSITIVE"],
  [CKA.extractable, false, "CKA_EXTRACTABLE"],
  [CKA.neverExtractable, true, "CKA_NEVER_EXTRACTABLE"],
  [CKA.local, true, "CKA_LOCAL"],
];

/**
 * Opens an existing key in a token.
 * @throws SwarmkeepError `pkcs11-missing`, `pkcs11-module`, `token-absent`, `token-ambiguous`, `wrong-pin`,
 * `pin-locked`, `pin-final-try`, `pin-refused-before`, `token-key-absent`, `token-key-exportable`, `token-failed`
 */
export async function openTokenKey(place: TokenKeyLocation, pin: string): Promise<TokenKey> {
  const { sign, close } = keyOf(await bindingFor(place, pin), place, pin, HMAC_SHA256);
  return { mac: sign, close };
}

/** Opens a private key. @throws SwarmkeepError as `openTokenKey` */
export async function openTokenSigner(
  place: TokenKeyLocation,
  pin: string,
  curve: TokenCurve = "secp256k1",
): Promise<TokenSigner> {
  const binding = await bindingFor(place, pin);
  const { sign, close } = keyOf(binding, place, pin, ECDSA);
  try {
    return { publicKey: explained(place, () => publicKeyOf(binding, place, pin, curve)), sign, close };
  } catch (error) {
    close();
    throw error;
  }
}

/**
 * Generates a key pair inside the token, unless one with this label exists.
 * @returns whether it was created
 * @throws SwarmkeepError as `openTokenKey`
 */
export async function createTokenSigner(
  place: TokenKeyLocation,
  pin: string,
  curve: TokenCurve = "secp256k1",
): Promise<boolean> {
  const binding = await bindingFor(place, pin);
  return inSession(binding, place, pin, (session) => {
    if (findKey(binding, session, place, CKO.privateKey) !== undefined) return false;
    // OpenSSL and other TLS software find the other half of a key pair by CKA_ID.
    const kept = [...keptAs(place, CKK.ec), { type: CKA.id, value: randomBytes(ID_BYTES) }];
    binding.C_GenerateKeyPair(
      session,
      { mechanism: CKM.ecKeyPairGen },
      [...kept, { type: CKA.ecParameters, value: CURVES[curve] }, { type: CKA.verify, value: true }],
      [...kept, ...SIGNS_INSIDE],
    );
    return true;
  });
}

/** Attributes of a permanent key with the given label. */
function keptAs(place: TokenKeyLocation, keyType: number): readonly Attribute[] {
  return [
    { type: CKA.keyType, value: keyType },
    { type: CKA.label, value: place.key },
    { type: CKA.token, value: true },
  ];
}

/** Attributes of a key that can only sign, and cannot be read. */
const SIGNS_INSIDE: readonly Attribute[] = [
  { type: CKA.private, value: true },
  { type: CKA.sensitive, value: true },
  { type: CKA.extractable, value: false },
  { type: CKA.modifiable, value: false },
  { type: CKA.derive, value: false },
  { type: CKA.sign, value: true },
];

function publicKeyOf(binding: Binding, place: TokenKeyLocation, pin: string, curve: TokenCurve): Uint8Array {
  return inSession(binding, place, pin, (session) => {
    const key = findKey(binding, session, place, CKO.publicKey);
    const values =
      key && binding.C_GetAttributeValue(session, key, [{ type: CKA.ecPoint }, { type: CKA.ecParameters }]);
    const [point, parameters] = (values ?? []).map(({ value }) => value);
    const isOnCurve = parameters !== undefined && CURVES[curve].equals(parameters);
    const encoded = Uint8Array.from(point ?? []);
    if (isOnCurve && encoded.length === 67 && POINT_HEADER.every((byte, i) => encoded[i] === byte)) {
      return encoded.subarray(2);
    }
    throw refusal(
      `the token ${place.token} has no public key over ${curve} labelled ${place.key}`,
      "token-key-absent",
      {
        advice: "Give the label of the key that was created for this purpose.",
        place,
        cause: undefined,
      },
    );
  });
}

/** Runs `work` in a new session. */
function inSession<T>(binding: Binding, place: TokenKeyLocation, pin: string, work: (session: Buffer) => T): T {
  return explained(place, () => {
    const session = openSession(binding, place, pin);
    try {
      return work(session);
    } finally {
      binding.C_CloseSession(session);
    }
  });
}

/**
 * Generates the key inside the token, unless one with this label exists.
 * @returns whether it was created
 * @throws SwarmkeepError as `openTokenKey`
 */
export async function createTokenKey(place: TokenKeyLocation, pin: string): Promise<boolean> {
  const binding = await bindingFor(place, pin);
  return inSession(binding, place, pin, (session) => {
    if (findKey(binding, session, place, CKO.secretKey) !== undefined) return false;
    binding.C_GenerateKey(session, { mechanism: CKM.genericSecretKeyGen }, [
      { type: CKA.class, value: CKO.secretKey },
      ...keptAs(place, CKK.genericSecret),
      { type: CKA.valueLength, value: KEY_BYTES },
      ...SIGNS_INSIDE,
    ]);
    return true;
  });
}

function keyOf(
  binding: Binding,
  place: TokenKeyLocation,
  pin: string,
  use: Use,
): { sign(message: Uint8Array): Uint8Array; close(): void } {
  let open: { readonly session: Buffer; readonly key: Buffer } | undefined;
  const end = (): void => {
    const session = open?.session;
    open = undefined;
    try {
      if (session !== undefined) binding.C_CloseSession(session);
    } catch {
      // The session has already ended.
    }
  };
  const start = (): NonNullable<typeof open> => {
    const session = openSession(binding, place, pin);
    try {
      const key = findKey(binding, session, place, use.class);
      if (key === undefined) throw keyAbsent(place);
      expectConfined(binding, session, key, place);
      return { session, key };
    } catch (error) {
      binding.C_CloseSession(session);
      throw error;
    }
  };
  open = explained(place, start);
  return {
    sign: (message) =>
      explained(place, () => {
        open ??= start();
        try {
          binding.C_SignInit(open.session, { mechanism: use.mechanism }, open.key);
          return new Uint8Array(binding.C_Sign(open.session, Buffer.from(message), Buffer.alloc(use.bytes)));
        } catch (error) {
          // Do not retry here. The next call opens a new session, and reports an error if that fails.
          if (SESSION_OVER.has(codeOf(error) ?? -1)) end();
          throw error;
        }
      }),
    close: end,
  };
}

/**
 * Loaded libraries by path. Each is initialised once per process; unloading it would end the sessions of other keys.
 */
const loadedModules = new Map<string, Binding>();

async function loadBinding({ module }: TokenKeyLocation): Promise<Binding> {
  const known = loadedModules.get(module);
  if (known !== undefined) return known;
  let PKCS11: new () => Binding;
  // Import through a variable, so that the compiler does not require the optional package.
  const name = PKCS11_PACKAGE.split("@")[0] as string;
  try {
    const loaded = (await import(name)) as { readonly default?: typeof loaded; readonly PKCS11?: typeof PKCS11 };
    PKCS11 = (loaded.PKCS11 ?? loaded.default?.PKCS11) as typeof PKCS11;
  } catch (cause) {
    throw new SwarmkeepError("keys in a token need the package pkcs11js, which is not installed or was not compiled", {
      kind: "environment",
      code: "pkcs11-missing",
      advice: `Install it, with Python, make and a C compiler present: ${installCommand([PKCS11_PACKAGE], { compiles: true })}`,
      cause,
    });
  }
  const binding = new PKCS11();
  try {
    binding.load(module);
    try {
      binding.C_Initialize();
    } catch (error) {
      if (codeOf(error) !== CKR.alreadyInitialized) throw error;
    }
    loadedModules.set(module, binding);
    return binding;
  } catch (cause) {
    throw new SwarmkeepError(`${module} cannot be loaded as a PKCS#11 library: ${reasonOf(cause)}`, {
      kind: "environment",
      code: "pkcs11-module",
      advice: "Give the path of the vendor's shared library, such as /usr/lib/softhsm/libsofthsm2.so.",
      details: { module },
      cause,
    });
  }
}

/**
 * Loads the token's library. In a system service, it also tests the PIN by logging in under a file lock, so that
 * services that start together do not each spend one of the token's attempts on a wrong PIN. The test is made here
 * because waiting for the lock is asynchronous, and later logins are synchronous.
 */
async function bindingFor(place: TokenKeyLocation, pin: string): Promise<Binding> {
  const binding = await loadBinding(place);
  await tryPinAlone(
    { ...place, pin },
    () => explained(place, () => (binding.C_GetTokenInfo(slotOf(binding, place)).flags & CKF.userPinCountLow) !== 0),
    () => inSession(binding, place, pin, () => undefined),
  );
  return binding;
}

function slotOf(binding: Binding, place: TokenKeyLocation): Buffer {
  const slots = binding.C_GetSlotList(true).map((slot) => ({ slot, label: labelOf(binding, slot) }));
  const found = slots.filter(({ label }) => label === place.token);
  const [first, second] = found;
  if (first === undefined) {
    throw tokenAbsent(
      place,
      slots.map(({ label }) => label),
    );
  }
  if (second !== undefined) {
    throw new SwarmkeepError(`${found.length} tokens are labelled ${JSON.stringify(place.token)}`, {
      kind: "usage",
      code: "token-ambiguous",
      advice: "Remove all but one of them, or give them different labels.",
      details: { ...place },
    });
  }
  return first.slot;
}

function openSession(binding: Binding, place: TokenKeyLocation, pin: string): Buffer {
  const slot = slotOf(binding, place);
  const login = { module: place.module, token: place.token, pin };
  expectSafeLogin(login, (binding.C_GetTokenInfo(slot).flags & CKF.userPinFinalTry) !== 0);
  const session = binding.C_OpenSession(slot, CKF.serial | CKF.writable);
  try {
    binding.C_Login(session, CKU_USER, pin);
  } catch (error) {
    // All sessions of a process share the login.
    if (codeOf(error) !== CKR.userAlreadyLoggedIn) {
      if (WRONG_PIN.has(codeOf(error) ?? -1)) recordRefusal(login, error);
      binding.C_CloseSession(session);
      throw error;
    }
  }
  return session;
}

/** Returns the token's label without its padding to 32 bytes. */
function labelOf(binding: Binding, slot: Buffer): string {
  return binding.C_GetTokenInfo(slot).label.replace(/[ \0]+$/, "");
}

function findKey(binding: Binding, session: Buffer, place: TokenKeyLocation, kind: number): Buffer | undefined {
  binding.C_FindObjectsInit(session, [
    { type: CKA.class, value: kind },
    { type: CKA.label, value: place.key },
  ]);
  const found = binding.C_FindObjects(session, 2);
  binding.C_FindObjectsFinal(session);
  if (found.length < 2) return found[0];
  throw new SwarmkeepError(`the token ${place.token} has several keys labelled ${JSON.stringify(place.key)}`, {
    kind: "usage",
    code: "token-ambiguous",
    advice: "Rename the other keys with the vendor's tool.",
    details: { ...place },
  });
}

/** Refuses a key that was imported or can be exported: others may know it. */
function expectConfined(binding: Binding, session: Buffer, key: Buffer, place: TokenKeyLocation): void {
  const values = binding.C_GetAttributeValue(
    session,
    key,
    CONFINED.map(([type]) => ({ type })),
  );
  const wrong = CONFINED.find(([, wanted], i) => (values[i]?.value[0] === 1) !== wanted);
  if (wrong === undefined) return;
  throw new SwarmkeepError(
    `the key ${place.key} can leave its token, or came from outside: ${wrong[2]} is ${!wrong[1]}`,
    {
      kind: "refused",
      code: "token-key-exportable",
      advice: "Let `swarmkeep` generate the key inside the token, under another label.",
      details: { ...place, attribute: wrong[2] },
    },
  );
}

/** Runs an operation of the token, and converts its numeric errors to messages. */
function explained<T>(place: TokenKeyLocation, work: () => T): T {
  try {
    return work();
  } catch (error) {
    const code = codeOf(error);
    if (code === undefined) throw error;
    if (WRONG_PIN.has(code)) {
      throw refusal(`the token ${place.token} does not accept this PIN`, "wrong-pin", {
        advice: "Use the token's user PIN; the token locks itself after several wrong attempts.",
        place,
        cause: error,
      });
    }
    if (code === CKR.pinLocked || code === CKR.pinExpired) {
      throw refusal(
        `the PIN of the token ${place.token} is ${code === CKR.pinLocked ? "locked" : "expired"}`,
        "pin-locked",
        {
          advice: "Ask the token's security officer to set a new one with the vendor's tool.",
          place,
          cause: error,
        },
      );
    }
    const isOver = SESSION_OVER.has(code);
    throw refusal(`the token ${place.token} failed: ${reasonOf(error)}`, "token-failed", {
      advice: isOver ? "Try again: the next attempt uses a new session." : "See the vendor's manual for the code.",
      place,
      cause: error,
    });
  }
}

function refusal(
  message: string,
  code: string,
  { advice, place, cause }: { advice: string; place: TokenKeyLocation; cause: unknown },
): SwarmkeepError {
  return new SwarmkeepError(message, { kind: "environment", code, advice, details: { ...place }, cause });
}

function tokenAbsent(place: TokenKeyLocation, labels: readonly string[]): SwarmkeepError {
  const present = labels.filter((label) => label !== "").map((label) => JSON.stringify(label));
  const others = present.length === 0 ? "no token is present" : `present: ${present.join(", ")}`;
  return new SwarmkeepError(`no token is labelled ${JSON.stringify(place.token)}: ${others}`, {
    kind: "environment",
    code: "token-absent",
    advice: "Connect or start the token, or give another one with --token.",
    details: { ...place, present: labels },
  });
}

function keyAbsent(place: TokenKeyLocation): SwarmkeepError {
  return new SwarmkeepError(`the token ${place.token} has no key labelled ${JSON.stringify(place.key)}`, {
    kind: "environment",
    code: "token-key-absent",
    advice: "Use the token that contains it: devices' keys are derived from this key, so no other one can replace it.",
    details: { ...place },
  });
}

/** The code of a PKCS#11 error; undefined for other errors. */
function codeOf(error: unknown): number | undefined {
  const { name, code } = (error ?? {}) as { readonly name?: unknown; readonly code?: unknown };
  return name === "Pkcs11Error" && typeof code === "number" ? code : undefined;
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? (error.message.split("\n", 1)[0] as string) : String(error);
}
