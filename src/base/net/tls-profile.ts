/**
 * TLS settings of both ends: version 1.3 only, and the cipher suites with SHA-256, the hash to which an external
 * pre-shared key is bound (RFC 8446, section 4.2.11). The key exchange is always ephemeral (`psk_dhe_ke`): OpenSSL
 * refuses `psk_ke` by default. No early data.
 */
export const TLS_PROFILE = {
  minVersion: "TLSv1.3",
  maxVersion: "TLSv1.3",
  ciphers: "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256",
} as const;

/**
 * Settings for third-party clients, on a separate port (EST: strongSwan's client supports TLS 1.2 at most). For TLS 1.2
 * only suites with an ephemeral key exchange, ECDSA signatures and authenticated encryption are enabled (RFC 9325,
 * section 4.2).
 */
export const OPEN_TLS_PROFILE = {
  minVersion: "TLSv1.2",
  maxVersion: "TLSv1.3",
  ciphers: [
    TLS_PROFILE.ciphers,
    "TLS_AES_256_GCM_SHA384",
    "ECDHE-ECDSA-AES128-GCM-SHA256",
    "ECDHE-ECDSA-AES256-GCM-SHA384",
    "ECDHE-ECDSA-CHACHA20-POLY1305",
  ].join(":"),
} as const;

export type TlsProfile = typeof TLS_PROFILE | typeof OPEN_TLS_PROFILE;

/** Shorter keys could be found by brute force. */
export const MINIMUM_PSK_LENGTH = 16;
