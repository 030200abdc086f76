/**
 * The header that names this program to servers and proxies, since common firewalls refuse requests without it. It has
 * no version, which would tell every observer of a mirror which devices lack an update. Requests to members do without
 * it: nothing between the two ends can read them, and devices pay for each byte.
 */
export const USER_AGENT = { "user-agent": "swarmkeep" } as const;
