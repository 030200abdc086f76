/** The pages whose commands are run, by the mesh on which they run, in order. */
export const TUTORIAL = "docs/begin/tutorial.md";

/** Followed after the tutorial on its mesh, by test/package/install.scenario.test.ts. */
export const ON_ONE_MACHINE = ["docs/operate/one-machine.md"];

/** Followed by test/e2e/guides.scenario.test.ts; the first founds the mesh. */
export const ON_FOUNDED_MESH = [
  "docs/operate/found-a-mesh.md",
  "docs/devices/manage-a-fleet.md",
  "docs/devices/build-a-device.md",
  "docs/operate/govern-a-mesh.md",
  "docs/operate/root.md",
  "docs/operate/run-a-validator.md",
  "docs/operate/upgrade.md",
  "docs/operate/backups.md",
  "docs/operate/group-keys.md",
  "docs/operate/recover.md",
] as const;

/** Followed after those pages on their mesh, with an emulated TPM. */
export const ATTESTATION = "docs/options/attestation.md";
/** Followed likewise, with stand-ins for the units of "Go to production", and with those by other-parts.soak.ts. */
export const MORE_PARTS = "docs/begin/more-parts.md";
/** Followed on the containers of "Go to production" by test/deploy/other-parts.soak.ts. */
export const ATTESTED_CUSTODY = "docs/options/attested-custody.md";

/** Steps of those pages that need the packages, or a ledger of the mesh's own with epochs. */
export const ONLY_IN_PRODUCTION = {
  command: /^(apt|install|systemctl|journalctl) | chain status | mesh handover --statement /,
  section: "Hand over",
} as const;

/** Followed on eight containers by test/deploy/production.soak.ts. */
export const IN_PRODUCTION = "docs/begin/production.md";
/** Its commands are for the mesh of that page. test/e2e/invitation.scenario.test.ts replaces a registrar without the packages. */
export const AFTER_A_THEFT = "docs/operate/thefts.md";

/** Followed with the real Vault and mosquitto by test/e2e/common-names.mesh4.test.ts. */
export const MOVING_IN = "docs/other-software/move-in.md";
/** The section of that page that test/fleet/former-ca/step-ca.slow.test.ts follows. */
export const FROM_STEP_CA = "From step-ca";

/** Followed by test/e2e/profiles.scenario.test.ts, which gives the certificates to the real programs. */
export const PROFILES = "docs/other-software/profiles.md";

/** Followed on the mesh of `up` by test/e2e/small-device.scenario.test.ts. */
export const SMALL_DEVICES = "docs/devices/small-devices.md";

/** Followed with two meshes, under systemd, by test/deploy/districts.soak.ts. */
export const DISTRICTS = "docs/options/districts.md";

/** This section needs a mesh of an older version, and is followed by test/e2e/upgrade-guide.soak.ts instead. */
export const ON_STORED_UP = { page: "docs/operate/upgrade.md", section: "The mesh of `up`" } as const;

/** Followed on the mesh of `up` by test/e2e/attested-custody.scenario.test.ts. */
export const WATCHING_A_REPAIR = "docs/options/watch-a-repair.md";

/** Followed on a ledger of four nodes by test/chain/node/supervisor.scenario.test.ts. */
export const APPLICATION = { page: "docs/options/consortium.md", section: "Deploy an application" } as const;
