/** Constants of PKCS#11 (pkcs11t.h), named as in the standard. */

export const CKF = { serial: 0x4, writable: 0x2, userPinCountLow: 0x10000, userPinFinalTry: 0x20000 } as const;
export const CKU_USER = 1;
export const CKO = { publicKey: 2, privateKey: 3, secretKey: 4 } as const;
export const CKK = { ec: 3, genericSecret: 0x10 } as const;
export const CKM = { genericSecretKeyGen: 0x350, sha256Hmac: 0x251, ecKeyPairGen: 0x1040, ecdsa: 0x1041 } as const;
export const CKA = {
  class: 0x0,
  token: 0x1,
  private: 0x2,
  label: 0x3,
  keyType: 0x100,
  id: 0x102,
  sensitive: 0x103,
  derive: 0x10c,
  sign: 0x108,
  verify: 0x10a,
  valueLength: 0x161,
  extractable: 0x162,
  local: 0x163,
  neverExtractable: 0x164,
  alwaysSensitive: 0x165,
  ecParameters: 0x180,
  ecPoint: 0x181,
  modifiable: 0x170,
} as const;
export const CKR = {
  pinIncorrect: 0xa0,
  pinInvalid: 0xa1,
  pinLengthRange: 0xa2,
  pinExpired: 0xa3,
  pinLocked: 0xa4,
  deviceError: 0x30,
  deviceRemoved: 0x32,
  keyHandleInvalid: 0x60,
  sessionClosed: 0xb0,
  sessionHandleInvalid: 0xb3,
  tokenNotPresent: 0xe0,
  tokenNotRecognized: 0xe1,
  userAlreadyLoggedIn: 0x100,
  userNotLoggedIn: 0x101,
  notInitialized: 0x190,
  alreadyInitialized: 0x191,
} as const;
