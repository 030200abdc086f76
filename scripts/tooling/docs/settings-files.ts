/** The settings files, for docs/reference/settings.md. `satisfies` makes a new field of the code a type error here until it has a row. */
import type { EvidenceSettings } from "../../../src/attestation/client/collectors/settings.js";
import type { MeshFile } from "../../../src/base/runtime/mesh-file.js";
import { PROVISIONING_FORMAT } from "../../../src/ca/client/provisioning/provisioning.js";
import type { GatewayFacts } from "../../../src/coap/folder.js";
import type { NamedContext } from "../../../src/terminal/contexts.js";
import { presetWithBudget } from "../../../src/ca/core/outage-budget.js";
import { CHAIN_PARAMETERS } from "../../../src/committee/client/chains.js";
import type { GenesisMember, GenesisRegistrar } from "../../../src/operator/mesh/genesis.js";
import type { MeshParameters } from "../../../src/committee/client/parameters.js";
import type { TokenKeyLocation } from "../../../src/base/runtime/pkcs11.js";
import type { CustodyKeyLocation } from "../../../src/committee/client/custody-link.js";
import type { ClientSettings } from "../../../src/custody/client/client-settings.js";
import type { CustodySettings } from "../../../src/custody/node/settings.js";
import { DEFAULT_SETTINGS, type KeySettings } from "../../../src/custody/vault/settings.js";
import { DEFAULT_QUOTA_BYTES, type HolderSettings } from "../../../src/daemon/holder-folder.js";
import type { ValidatorSettings } from "../../../src/daemon/settings.js";
import { RULES, type RuleName } from "../../../src/explorer/alerts/rules.js";

export type Row = readonly [type: string, byDefault: string | number | boolean, meaning: string];
type Rows<Fields> = Record<keyof Fields, Row>;

export interface SettingsFile {
  readonly title: string;
  readonly about: string;
  readonly rows: Readonly<Record<string, Row>>;
}

export const REQUIRED = "required";
const NONE = "none";
const ADDRESS = "`host:port`";
const TEXTS = "list of texts";
const HEX = "hexadecimal";

const CUSTODY = {
  customers: [TEXTS, NONE, "pins of the clients that may create custody keys here, 64 hexadecimal digits each"],
  region: ["text", NONE, "place of the machine, so that clients can spread a key's shares; up to 32 characters"],
  attestation: ["path", NONE, "record of `attest` about this machine, for clients that choose custodians"],
} satisfies Rows<CustodySettings>;

const IPFS: Row = [
  "object",
  NONE,
  "node in a private IPFS network: `listen`, an IP address with port, and `peers`, a list of `host:port`",
];

export const VALIDATOR = {
  listen: [ADDRESS, REQUIRED, "address for other validators and for devices"],
  endpoint: [ADDRESS, REQUIRED, "public address of `listen`, which is written to the ledger"],
  scope: ["scope", REQUIRED, "location, such as `geo:u33` or `grp:city/north`"],
  stakeWei: [
    "digits as text",
    "the mesh's minimum",
    "stake of each registration; it [pays no more](../operate/spending.md#stake)",
  ],
  monthlyStakes: ["number", 3, "stakes that it pays in any 30 days, 0 to 100"],
  dailyFeesWei: ["digits as text", "no limit", "[limit of its fees](../operate/spending.md#fees) in any 24 hours"],
  maximumFeeGwei: ["number", 500, "highest price for a unit of gas, 1 to 1,000,000"],
  postEvery: [
    "number or `auto`",
    1,
    "posts every n-th scheduled revocation head to the ledger; 0 for none. `validator init` writes `auto` for a new validator",
  ],
  sidePort: ["number", NONE, "loopback port of `/health` and `/metrics`; 0 for any free one"],
  plainRoutes: [
    "boolean",
    true,
    "serves small devices [without TLS](../protocol/http.md#routes-without-tls) at `listen`",
  ],
  crlListen: [ADDRESS, NONE, "address for revocation lists over plain HTTP"],
  estListen: [ADDRESS, NONE, "address for EST and ACME"],
  estEndpoint: [ADDRESS, "host of `endpoint`", "public address of `estListen`"],
  p256Listen: [ADDRESS, NONE, "address for EST and ACME with the P-256 issuer"],
  p256Endpoint: [ADDRESS, "host of `endpoint`", "public address of `p256Listen`"],
  estProxies: [TEXTS, NONE, "addresses of TCP proxies that send the PROXY protocol to these two ports"],
  limits: ["object", NONE, "[limits of its ports](../devices/networks.md#settings) that differ from the defaults"],
  acmeNetworks: [TEXTS, NONE, "private networks that it may contact for ACME challenges, such as `10.20.0.0/16`"],
  acmeResolvers: [TEXTS, "the machine's", "name servers for ACME challenges, as `address:port`"],
  acmeCaa: ["text", NONE, "the mesh's name in CAA records; without it they are not read"],
  announce: [TEXTS, NONE, "interfaces on which it answers multicast DNS"],
  shardQuotaBytes: ["number", 2 ** 30, "most bytes of devices' shards"],
  ipfs: IPFS,
  ...CUSTODY,
} satisfies Rows<ValidatorSettings>;

const HOLDER = {
  listen: [ADDRESS, REQUIRED, "address to listen on"],
  endpoint: [ADDRESS, REQUIRED, "public address of `listen`"],
  quotaBytes: ["number", REQUIRED, `most bytes of stored shards; \`init\` writes ${DEFAULT_QUOTA_BYTES}`],
  ipfs: IPFS,
  ...CUSTODY,
} satisfies Rows<HolderSettings>;

export const MESH = {
  format: ["number", REQUIRED, "1"],
  meshId: [HEX, REQUIRED, "identifier of the mesh, 32 bytes"],
  chainId: ["number", REQUIRED, "identifier of the chain"],
  anchor: ["address", REQUIRED, "the mesh's first TrustAnchor contract, also after a move"],
  deployedBlock: ["number", REQUIRED, "first block that can have events of the mesh"],
  rpc: [
    TEXTS,
    REQUIRED,
    "1 to 16 URLs of nodes (`http`, `https`, `ws`, `wss`); see [several endpoints](../operate/chains.md#several-endpoints)",
  ],
  ownNode: ["boolean", REQUIRED, "whether the first node is your own, which suffices while no other is usable"],
  rpcQuorum: ["number", "over a third, at least 2", "the number of nodes that have to agree, whatever `ownNode` says"],
  rootCertificate: ["PEM", REQUIRED, "certificate of the root CA"],
  rootFingerprint: [HEX, REQUIRED, "its SHA-256: compare it over another channel"],
  keyDirectory: ["address", NONE, "contract that lists keys in custody"],
  attestationLog: ["address", NONE, "contract that logs attestation records"],
  anonymousCredentials: ["address", NONE, "contract of anonymous credentials"],
  confirmedAnchors: [
    TEXTS,
    NONE,
    "up to 16 later anchors that are trusted like `anchor`, for [nodes without the blocks of a move](../upgrades/move-problems.md#earlier-moves-and-pruned-nodes)",
  ],
  unmovedAnchor: [
    "address",
    NONE,
    "anchor from which the mesh has not moved to contracts of release 2 or 3, against [a false successor](../upgrades/move-problems.md#a-false-successor)",
  ],
} satisfies Rows<MeshFile & { format: 1 }>;

const PARAMETERS = {
  committeeSize: "n seats, 4 to 32; f = floor((n-1)/3) may be faulty, and floor((n+f)/2)+1 sign",
  admission: "0: the committee admits candidates; 1: any account that stakes is one, which requires 31 seats or more",
  minimumStake: "a validator's stake, in wei",
  slashBps:
    "part of the stake that an offence costs, in hundredths of a percent; a missing dealing costs a twentieth of it, once a ceremony",
  phaseSeconds:
    "longest duration of a phase of a key ceremony, and of a round of measurements; a phase ends once all have acted",
  unbondingSeconds: "time between leaving and the return of the stake",
  tickSeconds: "how soon after a revocation a new head is made",
  headSeconds: "interval between scheduled heads; a multiple of `tickSeconds`",
  headLifetimeSeconds:
    "validity of a head: the longest time for which an offline verifier accepts a revoked device, plus 60 s of clock skew",
  finalityBlocks: "depth at which a block counts as final; 0 for the chain's own `finalized`",
  certificatePeriodSeconds: "period to which a device's quota of certificates applies",
  recoverySeconds: "time in which the committee can cancel a recovery by the root CA",
  epochSeconds: "shortest term of a committee; 0: the first one stays",
  probationSeconds: "time in which a new committee has to make its first heads; otherwise the previous one returns",
  probationHeads: "scheduled heads that a new committee makes before the previous one erases its shares",
  probesPerEpoch: "how often each validator probes all candidates in an epoch, at random times; 0: no measurements",
  rewardBps: "part of the reward pool that an epoch pays out, in hundredths of a percent; 0: no rewards",
} satisfies Record<keyof MeshParameters, string>;

function parameterRow([name, meaning]: [string, string]): [string, Row] {
  const [usual, local] = [CHAIN_PARAMETERS.ethereum, CHAIN_PARAMETERS.local].map(
    (preset) => presetWithBudget(preset)[name as keyof MeshParameters],
  );
  return [name, ["number", usual === local ? `${usual}` : `${usual} (${local})`, meaning]];
}

const DELIVERED = {
  laterRoot: [HEX, "none", "SHA-256 of the root in force at the delivery, if the first was replaced; pinned too"],
  registry: ["address", "none", "the mesh's first ValidatorRegistry, which the first trust bundle has to name"],
  revocationList: ["address", "none", "the same for its first RevocationList"],
  groupKeys: [
    "object",
    "none",
    "`generation`, `bls` and `ed25519` of the keys in office, from which the first trust bundle has to follow; after a re-key also `former`, with `bls`, `ed25519` and `since`",
  ],
} as const;

export const PROVISIONING = {
  format: ["text", REQUIRED, `\`${PROVISIONING_FORMAT}\``],
  meshId: [HEX, REQUIRED, "as in `mesh.json`"],
  chainId: ["number", REQUIRED, "as in `mesh.json`"],
  anchor: ["address", REQUIRED, "as in `mesh.json`"],
  rootFingerprint: [HEX, REQUIRED, "SHA-256 of the root certificate"],
  ...DELIVERED,
  validators: [TEXTS, REQUIRED, "up to 64 `host:port` for the first contact"],
  periodSeconds: ["number", REQUIRED, "the mesh's `certificatePeriodSeconds`"],
  lifetimeSeconds: ["number", REQUIRED, "validity that the device requests for its certificates"],
  scope: ["scope", REQUIRED, "scope that it requests"],
  joinMethod: ["text", REQUIRED, "`identity-key`, `pre-shared-key` or `csr`"],
  fleetId: ["number", REQUIRED, "its fleet"],
  batch: ["number", REQUIRED, "its batch in that fleet"],
  manifestRoot: [HEX, REQUIRED, "root of the batch's manifest on the ledger"],
  base: ["number", REQUIRED, "first device index of the batch"],
  count: ["number", REQUIRED, "devices in the batch"],
  index: ["number", REQUIRED, "the device's index in the mesh"],
  salt: [HEX, REQUIRED, "salt of its entry in the manifest"],
  class: ["number", REQUIRED, "its device class"],
  keyType: ["text", REQUIRED, "`ed25519` or `p256`"],
  publicKey: [HEX, REQUIRED, "the key in its entry"],
  path: [TEXTS, REQUIRED, "hashes from its entry to `manifestRoot`"],
} satisfies Record<string, Row>;

const EVIDENCE = {
  kind: ["text", "`tpm2` without the file", "`tpm2`, `tsm`, `nitro`, `software` or `command`"],
  registers: [
    "list of numbers",
    "those of the boot",
    "registers of the TPM to quote besides those of the policy, 0 to 23",
  ],
  tcti: ["text", "that of tpm2-tools", "address of the TPM, as in `TPM2TOOLS_TCTI`"],
  authorities: [
    TEXTS,
    NONE,
    "certificates of the TPM's manufacturer, DER in Base64; with them the device's key is in the TPM",
  ],
  certificate: ["text", "one in the TPM", "certificate of the endorsement key, DER in Base64"],
  eventLog: ["path", "the kernel's, without `tcti`", "the firmware's log"],
  files: ["list of paths", NONE, "files to measure; required for `software`"],
  folder: ["path", "working directory", "start of relative paths in `files`"],
  command: ["text", NONE, "shell command that writes evidence; required for `command`"],
  collateral: [TEXTS, NONE, "URLs of services with certificates and collateral of AMD or Intel"],
} satisfies Rows<EvidenceSettings>;

const DIGESTS = "list of digests";
/** `KIND` stands for a kind of evidence. */
export const POLICY = {
  maximumAge: ["time", "24h", "validity of a record, 1h to 30d"],
  evidence: [
    "object",
    REQUIRED,
    "an object for each accepted [kind of evidence](../protocol/attestation.md#1-evidence), such as `tpm2`",
  ],
  "evidence.KIND.measurements": ["object", REQUIRED, "approved values by the name of the measurement"],
  "evidence.KIND.minimumVersions": ["object", NONE, "lowest security versions by name"],
  "evidence.KIND.acceptStatus": [TEXTS, NONE, "Intel's statuses that are accepted besides `UpToDate`"],
  "evidence.KIND.acceptDebug": ["boolean", false, "accepts machines whose memory the host can read"],
  "evidence.KIND.acceptSha1": ["boolean", false, "accepts SHA-1 in a TPM's evidence"],
  "evidence.KIND.knownEvents": [
    "object",
    NONE,
    "short digests of good events by register, so that a failed verdict names the new one",
  ],
  "evidence.KIND.eventLog": [
    "object",
    NONE,
    "[rules](../options/attestation-evidence.md#rules-over-the-event-log) over a TPM's log",
  ],
  "evidence.KIND.eventLog.secureBoot": ["boolean", false, "requires Secure Boot"],
  "evidence.KIND.eventLog.authorities": [DIGESTS, "any", "certificates that may authorise programs"],
  "evidence.KIND.eventLog.revocations": [DIGESTS, NONE, "entries that dbx has to contain"],
  "evidence.KIND.eventLog.bootChains": ["list of chains", "any", "approved programs for each position of the boot"],
  "evidence.KIND.eventLog.files": [DIGESTS, "any", "approved files of GRUB, and initrds"],
  "evidence.KIND.eventLog.commandLines": [TEXTS, "any", "patterns of kernel command lines"],
  "evidence.KIND.eventLog.addOns": [DIGESTS, NONE, "with `commandLines`: approved credentials and add-ons"],
} satisfies Record<string, Row>;

const TRANSIT_KEY = {
  isDerived: ["boolean", DEFAULT_SETTINGS.isDerived, "Vault's `derived`: encryption requires a context"],
  minDecryption: ["number", DEFAULT_SETTINGS.minDecryption, "Vault's `min_decryption_version`"],
  minEncryption: ["number", DEFAULT_SETTINGS.minEncryption, "Vault's `min_encryption_version`; 0 for no limit"],
  minAvailable: ["number", DEFAULT_SETTINGS.minAvailable, "Vault's `min_available_version`; 0 for no limit"],
  rotationPeriod: ["number", DEFAULT_SETTINGS.rotationPeriod, "Vault's `auto_rotate_period` in seconds; 0 for never"],
  timedVersion: [
    "number",
    DEFAULT_SETTINGS.timedVersion,
    "version whose creation time Swarmkeep 0.3.0 has stored here",
  ],
  timedSince: ["number", DEFAULT_SETTINGS.timedSince, "time of that version, in seconds since 1970"],
  id: [HEX, REQUIRED, "the key that these settings are for; those of a deleted key do not apply to a new one"],
} satisfies Rows<KeySettings & { id: string }>;

const ALERTS = {
  "ceremony-stuck": "a key ceremony is late, or had to begin again",
  "signatures-missing": "a signature is overdue, or too many validators are down",
  "head-overdue": "the next revocation head is overdue",
  "validator-silent": "a validator is down or silent",
  "ledger-node-missing": "a node of a consortium's ledger does not vote, or that ledger has halted",
  "deadline-near": "a root, the P-256 issuer, a root's CRL or a grant has to be renewed",
  "stake-low": "a stake is below the limit, by default the minimum stake",
  "root-replacement-requested": "a spare key waits to replace the root",
  "recovery-requested": "the root CA has requested new group keys, and the request is open",
  "funds-low": "a validator's account is running out of funds for gas",
  "cost-above": "the day's transactions cost more than a limit, of which one is required",
  "index-behind": "the node is unavailable, or the index is too many blocks behind, by default 20",
} satisfies Record<RuleName, string>;

function alertRow([name, meaning]: [string, string]): [string, Row] {
  const { limits, patience, isAlwaysOn } = RULES[name as RuleName];
  const fields = ["for", ...Object.keys(limits)].map((field) => `\`${field}\``).join(", ");
  return [
    name,
    [`\`true\`, or an object with ${fields}`, `${isAlwaysOn === true ? "on" : "off"}; \`for\` ${patience}`, meaning],
  ];
}

export const FILES: readonly SettingsFile[] = [
  {
    title: "mesh.json",
    about:
      "Public; `mesh found` writes it. Each participant may put its own nodes into `rpc` and `ownNode` of its copy.",
    rows: MESH,
  },
  {
    title: "mesh-parameters.json",
    about:
      "In the founder's folder; the genesis fixes them. All are required. The defaults are those that `mesh init` writes for Ethereum, and in parentheses for `--chain local`. [Times](../protocol/times.md) has their lower bounds, and the lifetimes in other meshes.",
    rows: Object.fromEntries(Object.entries(PARAMETERS).map(parameterRow)),
  },
  {
    title: "member.json",
    about: "Public; `validator init` writes it, for `mesh found --member`.",
    rows: {
      account: ["address", REQUIRED, "the validator's account"],
      operator: [HEX, REQUIRED, "keccak256 of the operator's name; a mesh admits one validator for each"],
      name: ["text", NONE, "that name, which has to match the hash"],
      node: [
        "object",
        NONE,
        "the address and public keys of its node of a [consortium's ledger](../options/consortium.md)",
      ],
    } satisfies Rows<GenesisMember & { node?: unknown }>,
  },
  {
    title: "initial-grant.json",
    about: "Public; `fleet init --scope` writes it, for `mesh found --initial-grant`.",
    rows: {
      account: ["address", REQUIRED, "the registrar's account"],
      scopes: [TEXTS, REQUIRED, "1 to 8 scopes for its devices"],
      indexes: ["number", REQUIRED, "devices that it may register"],
      candidates: ["number", 0, "how many of them may become validators, up to 255"],
      expiry: [
        "date or number",
        REQUIRED,
        "end of the grant, such as `2030-12-31`, or in seconds since 1970; `fleet init` writes the end of the year 9999",
      ],
    } satisfies Rows<GenesisRegistrar>,
  },
  {
    title: "validator.json",
    about: "In a validator's folder, and read at its start. `validator init` changes the settings that it is given.",
    rows: VALIDATOR,
  },
  {
    title: "holder.json",
    about:
      "In the folder of a holder or custodian, and read at its start; `holder init` and `custodian init` write it.",
    rows: HOLDER,
  },
  {
    title: "Contexts",
    about: "`NAME.json` in `~/.swarmkeep/contexts`; `context set` writes it. All paths are absolute.",
    rows: {
      folder: ["path", "`NAME.data/ROLE` beside the file", "data folder of the roles that `folders` lacks"],
      folders: ["object", NONE, "data folders by role, such as `registrar`"],
      mesh: ["path", NONE, "mesh file"],
      passphraseFile: ["path", NONE, "file with the passphrase"],
    } satisfies Rows<Omit<NamedContext, "name">>,
  },
  {
    title: "provisioning.json",
    about:
      "A device's settings; `fleet provision` and `fleet export` write it. The fields from `manifestRoot` on cannot be changed.",
    rows: PROVISIONING,
  },
  {
    title: "evidence.json",
    about:
      "In a device's folder: how it collects evidence. `device join`, `device enroll` and `device renew` write it from their options.",
    rows: EVIDENCE,
  },
  {
    title: "Appraisal policies",
    about:
      "Written by `attest policy init`; a device keeps its last one as `attestation-policy.json`. Unknown fields are refused. The policies of fleets and of keys in custody are no files: see the options of `fleet register` and `keys create` in [commands](commands.md).",
    rows: POLICY,
  },
  {
    title: "gateway.json",
    about: "In the folder of a CoAP gateway; `fleet coap` writes it. Addresses and limits are options of `coap run`.",
    rows: {
      name: ["text", REQUIRED, "the gateway's name, without spaces"],
      meshId: [HEX, REQUIRED, "as in `mesh.json`"],
      rootCertificate: [HEX, REQUIRED, "certificate of the root CA, DER"],
      ...DELIVERED,
    } satisfies Rows<GatewayFacts>,
  },
  {
    title: "token.json and root-token.json",
    about:
      "The place of an account's or a root's key in a PKCS#11 token; a device has the same in `key-token.json`. Edit `module` if the vendor's library has moved.",
    rows: {
      format: ["text", REQUIRED, "`swarmkeep-token/1`"],
      module: ["path", REQUIRED, "the vendor's library"],
      token: ["text", REQUIRED, "label of the token"],
      key: ["text", REQUIRED, "label of the key"],
      name: ["text", REQUIRED, "address or hash of the key, which detects another key in its place"],
    } satisfies Rows<TokenKeyLocation & { format: string; name: string }>,
  },
  {
    title: "custody.json, account-custody.json and root-custody.json",
    about: "The place of an account's or a root's key in custody. Edit `folder` if the client has moved.",
    rows: {
      format: ["text", REQUIRED, "`swarmkeep-custody-link/1`"],
      folder: ["path", REQUIRED, "folder of the client of custody"],
      key: ["text", REQUIRED, "name of the key there"],
      publicKey: [HEX, REQUIRED, "its public key, which detects another key in its place"],
    } satisfies Rows<CustodyKeyLocation & { format: string; publicKey: string }>,
  },
  {
    title: "client.json",
    about: "In the folder of a client of custody; `keys init` and `keys identify` write it. Plain JSON in UTF-8.",
    rows: {
      coordinator: ["text", "`client`", "who coordinates operations: `client` or `custodian`"],
      recoveryRecipient: ["text", NONE, "age recipient of the recovery files in this folder"],
      device: ["path", NONE, "folder with the TLS files of the device as which it uses keys"],
      account: [
        "object",
        NONE,
        "account as which it uses keys: `address`, `until` in seconds since 1970, and `signature`",
      ],
    } satisfies Rows<ClientSettings>,
  },
  {
    title: "transit/keys/NAME.json",
    about:
      "In the client's folder, in UTF-8; the transit API writes it. The defaults apply to a key without the file. The text file `vault-tokens` has the [tokens](../options/transit.md#tokens).",
    rows: TRANSIT_KEY,
  },
  {
    title: "transit/mounts.json",
    about: "Beside it; `sys/mounts` and `config/keys` of the API write it.",
    rows: {
      enabled: [
        "list of objects",
        NONE,
        "up to 256 mounts besides those of `--vault-mount`, each with `path` and `description`",
      ],
      withoutUpsert: [TEXTS, NONE, "mounts in which `encrypt` creates no missing key"],
    },
  },
  {
    title: "Alerts of the explorer",
    about:
      "The file of `--alerts`, with at least one address and one [rule](../operate/explorer.md#alerts). `for` is the number of seconds that a condition has to last.",
    rows: {
      alertmanager: ["URL", NONE, "address of an Alertmanager"],
      webhook: ["URL", NONE, "address that gets Alertmanager's JSON"],
      ...Object.fromEntries(Object.entries(ALERTS).map(alertRow)),
    },
  },
  {
    title: "Labels of the explorer",
    about: "The file of `--labels`, with up to 10,000 names of 1 to 60 visible characters.",
    rows: {
      "0x…": ["text", NONE, "name of the account with this address"],
      "fleet N": ["text", NONE, "name of the fleet with this number"],
    },
  },
];

export function settingsPage(): string {
  const anchor = (title: string): string =>
    title
      .toLowerCase()
      .replace(/[^a-z0-9 -]/g, "")
      .replaceAll(" ", "-");
  const sections = FILES.map(({ title, about, rows }) => {
    const lines = Object.entries(rows).map(([name, row]) => `| \`${name}\` | ${row.join(" | ")} |`);
    return [
      `## ${title}`,
      "",
      about,
      "",
      "| field | type | default | meaning |",
      "|---|---|---|---|",
      ...lines,
      "",
    ].join("\n");
  });
  return `<!-- Generated: do not edit. -->

# Settings files

${FILES.map(({ title }) => `[${title}](#${anchor(title)})`).join(" ·\n")}

Files may be in UTF-8 or UTF-16, with or without a byte order mark, and with the line ends of any system. Unless a section says otherwise, their
JSON may have comments, trailing commas, and whole numbers as text. Anything else is refused with its line. Spaces and line ends around a
passphrase are ignored. Other files in a data folder are its state, and are not for editing. The [command line](cli-conventions.md#contexts) has the
variables that select folders and passphrases; \`SWARMKEEP_LOG\` is a daemon's log level, by default \`info\`.

${sections.join("\n")}`;
}
