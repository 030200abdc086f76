/** The limit that validators of version 0.3.0 put on connections. */

/** Connections from one address. */
export const CONNECTIONS_AT_ANY_VALIDATOR = 64;
