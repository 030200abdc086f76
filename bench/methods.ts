/**
 * How each figure is measured, with every setting that is not the default. A test fails unless each figure has exactly
 * one method. If a benchmark's settings change, measure its rows again or say here which rows have the previous ones.
 */
import { CHAIN_PARAMETERS, DEFAULT_CHAIN } from "../src/committee/client/chains.js";
import type { MeshParameters } from "../src/committee/client/parameters.js";

interface Method {
  /** Its heading in docs/design/figures.md. */
  readonly title: string;
  readonly operations: RegExp;
  readonly text: string;
}

/** Returns a table row for each parameter in which the preset `local` differs from the default. */
function localParameters(): string {
  const [local, usual] = [CHAIN_PARAMETERS.local, CHAIN_PARAMETERS[DEFAULT_CHAIN]];
  return (Object.keys(local) as (keyof MeshParameters)[])
    .filter((name) => local[name] !== usual[name])
    .map((name) => `| \`${name}\` | ${local[name].toLocaleString("en-US")} | ${usual[name].toLocaleString("en-US")} |`)
    .join("\n");
}

export const COMMON_SETTINGS = `Every benchmark runs on one Linux machine with two shared x86-64 cores and Node 22, over loopback. Rows of 0.7.0 are
from a virtual machine on an AMD EPYC; earlier ones are from that or from an Intel Xeon at 2 GHz. **The same work can take
up to twice the processor time from one hour to the next**, since the host is shared. So most times are
given as a ratio to a baseline that takes turns with them in the same run.

Cryptography is native: blst, and from 0.2.0 on the optional package \`sodium-native\`. Installations without them
are slower.

Gas comes from the receipts of complete transactions on Hardhat's network with the hardfork Osaka, and tests
compare it with the goals. Those meshes have the parameters of the contracts' tests (\`test/contracts/mesh.ts\`
and \`test/contracts/ceremony-fixture.ts\`), with mostly shorter times than the defaults, and four seats unless a
row has more.

A **local mesh** has a process for each validator, and shares the machine with its chain and its clients. Unless
a method says otherwise, it differs from a mesh with the [default settings](../reference/settings.md) as
follows.

| setting | local mesh | default |
| --- | --- | --- |
| chain | one own anvil, with a block each second and for each transaction | Ethereum |
${localParameters()}
| heads posted to the ledger | all | as needed |
| lifetime of certificates | 12 hours | 24 hours |
| quota | 16 | 4 |
| join methods of the fleet | all | its batch's, and PKCS#10 |
| EST and P-256 ports, announcements by multicast | on | off |
| scrypt's cost for passphrases | 2^10 | 2^17, or five passes of 2^14 on a device |
| \`MALLOC_ARENA_MAX\`, from 0.3.0 on | 1 | 1 with the files in \`deploy\`, otherwise unset |

A **rotating local mesh** also has epochs of 20 s and a probation of one head. The mesh of \`up\` has that
command's defaults, which are the local parameters with heads that last an hour and two hours of unbonding.
Where many devices ask, each has its own address, so the limits for one address do not slow them.

**Swarmkeep now needs Node 26, which takes more memory.** With 26.15.1, one run gave 98 MB for \`agentResidentMegabytes\` and
138 MB for \`validatorResidentMegabytes\`. No other row has been measured with it.`;

export const METHODS: readonly Method[] = [
  {
    title: "Gas of fleets and revocations",
    operations: /^(registerFleet1M|revoke\d(?!\d*OverOne)|postHead|postCheckpoint)/,
    text: `The registered fleet has two scopes, a quota of 3, all join methods and a grace of one hour. A revocation
includes the check of the swarm's signature, and writes each word of the list for the first time. The 256
devices are in one word (dense) or in 256 words (scattered). A head or checkpoint follows an earlier one.`,
  },
  {
    title: "Gas of the committee",
    operations:
      /^(verifySwarm|dispute|dealing|reshare|draw|updateWeight|postBeacon|registerValidator|genesis|deployment|keyGeneration|rotation\d)/,
    text: `\`verifySwarmSignature\` is the library's call with hash-to-curve, without the base cost of a transaction. A
dispute has 25 seats and 17 commitments, and includes the slashing. A dealing is of both keys to 32 seats. The
draw and the change of a weight run in a test contract with 10,000 candidates; the draw is the most expensive of
eight, and omits the check of the beacon.

Key generations and rotations add up the transactions of all 7 or 16 members. A rotation or beacon is the mesh's
second, with twice as many candidates as seats; the first costs more, because it writes new storage.
\`deployment\` adds up the transactions that create contracts and libraries.
It omits the optional contracts for attestation, anonymous credentials and custody.`,
  },
  {
    title: "Gas of a measurement round",
    operations: /^((commit|reveal)Report|settleRound|credit16|allot|refreshWeights|measurement)/,
    text: `The round is the mesh's second, with twice as many candidates as seats. A commitment or report is the most
expensive one among 16 members, except for the commitment that opens the round. \`measurement7\` and
\`measurement16\` add up the whole round.`,
  },
  {
    title: "Gas of the optional parts",
    operations:
      /^(rotateFleetShards|shardMap|updateKeyDirectory|anchorLogs|custodyAccount|attest[A-Z]|presentationOnChain|setCredentialKey)/,
    text: `A shard map lists seven holders, for a fleet of 1, 1,000 or a million devices, or for a single device. An update
of a key directory changes one key of five custodians, among 1 or 100,000 keys; an anchor covers the logs of 1
or 8 keys. \`attestEnforceOf1M\` holds one device of a million, and a presentation admits a new account. The
account's transfer, the batch of attestations and the credential key each follow an earlier one, which has paid
for new storage. Each shard map is the first of its fleet or device.`,
  },
  {
    title: "Compact formats",
    operations: /^(certificateBytes|drlProofBytes|verifyCertificate)/,
    text: `Certificates and proofs have the BLS signature. The size is that of a certificate with a P-256 key, the index
2^40 - 1 and a scope of 26 characters. A proof includes its signed head. Verification includes decoding, and is
the median of 15 turns of 100.`,
  },
  {
    title: "Issuing path",
    operations: /PerSecondOverBareSign$/,
    text: `One member of seven answers 64 requests at a time, and writes its records to disk. The fleet has 65,536 devices,
a lifetime of one hour, a quota of 2 and no revocations. The value is the median of 15 turns of 384 requests.`,
  },
  {
    title: "Enrolment and revocation",
    operations: /^(enrol(Work)?OverHandshake|revocationSeconds)/,
    text: `Both run on a rotating local mesh of seven. An enrolment lasts from no connection to the verified certificate on
disk (median of 8). A revocation lasts from the registrar's request to the first head with which a verifier
refuses the device (median of 5). On a public chain, that chain's time to finality and the longer tick come on
top.`,
  },
  {
    title: "Round trips",
    operations: /^((enrol|renew)OverRoundTrip|enrolWithDead)/,
    text: `A real agent reaches seven test validators, which share its process and have no chain, through proxies that
delay TCP. To count round trips, each takes 1 s and the time is rounded down. The value is the median of 5. Load
shedding is off.`,
  },
  {
    title: "Threshold signatures",
    operations: /^(x509Issued|frostSign|p256Sign|p256ConstantTime)/,
    text: `All signers run on one thread, without network, disk or policy checks. A signature covers 400 bytes or the
certificate of a P-256 key. Only ECDSA also encodes its messages. Ratios and ECDSA's times are medians of 15
turns; the others are means of 20 signatures or 50 certificates. The comparison with cfssl uses open HTTP
connections without TLS.`,
  },
  {
    title: "Beside Vault",
    operations: /OverVault/,
    text: `A local mesh with the P-256 issuer and a Vault cluster take turns serving 10 clients. Both authenticate the
client, store a record on several servers, and get a new TLS connection for each certificate of a P-256 key. The
clients' time and the servers' idle time are not counted. The value is the median of three rounds after a
warm-up. Rounds differ by up to 50%, and by more with 16 validators. [Further
measurements](measurements.md#processor-time-of-a-certificate) has the times in milliseconds.

A round has 150, 100 or 50 EST certificates with 4, 7 or 16 validators, and a third as many renewals and twins.
Validators warm up for nine rounds, and Vault and twins for one. Vault signs with P-256.`,
  },
  {
    title: "Twins",
    operations: /^p256Twin/,
    text: `Four clients enrol P-256 keys at a local mesh of four with the P-256 issuer, in three rounds of 30 at each port.
Idle time is subtracted.`,
  },
  {
    title: "Crowds",
    operations: /^(burstLost|overloadOver|acmeOrder)/,
    text: `Devices with P-256 keys ask a local mesh of four at once. A device of the burst is lost if it has no certificate
after an hour; that benchmark takes about ten minutes. The rate under overload counts until 90% are served. ACME
clients have their accounts beforehand, use a local name server, and never order twice.`,
  },
  {
    title: "Mutual TLS",
    operations: /^mutualTls/,
    text: `Both ends run on one thread, with TLS 1.3, P-256 keys, a CRL of 1,000 entries and no resumption. The plain
client has no certificate, and builds its TLS context for each connection. The value is the median of 9 turns of
50.`,
  },
  {
    title: "Building a CRL",
    operations: /^crl(Bytes|Milliseconds|Seconds100k)/,
    text: `One process builds the list once, without network or signing. The rows for 10,000 devices list every possible
serial of two periods. The rows for 100,000 list the recorded certificates.`,
  },
  {
    title: "Provisioning",
    operations: /^(provisioned|inventory|registrarDevices)/,
    text: `\`provisionedPerSecond\` omits the calls to the ledger. The inventory has a serial number, MAC address, name, site
and P-256 key in each row; its command runs against a local mesh of four, with the default cost of the
passphrase. \`registrarDevicesPerSecond\` adds 1,000 devices to a fleet of \`--first-boot agent\` through the API of
\`fleet run\`. That rate depends on the time to finality, so it does not hold on a public chain.`,
  },
  {
    title: "A million devices as shipped",
    operations: /^(shipped(Validator|Start|Handover)|handoverOverSteady)/,
    text: `A local mesh of four has the parameters of the \`mesh create\` in [Go to production](../begin/production.md), on anvil
with one block to finality. Validators, registrar and explorer run with the arguments and variables of their systemd
units; the explorer also gets \`--registrar-data\`. The fleet has the profile \`client\`, and the lifetime and quota
that \`fleet add\` chooses. 1% of it is revoked.

1,100 devices and 100 gateways get tokens from \`fleet add\`, and join as real agents. The rest of the million is one
further batch, whose state is generated: a code and its use from today for each device, and every certificate with its
notes that validators keep, which is a lifetime and seven days. The validators are restarted with that state, and
the registrar's audit record counts as collected.

| row | measure |
| --- | --- |
| start | processor time until the validator's health says \`signs\`; the median of three starts, before and after the devices are added |
| memory | peak resident size from that start to the end of the run, which has 1,200 real joins |
| steady load | agents renew at the million's rate for 300 s, each on new connections. The gateways wait, the registrar makes a round, and all are scraped every 15 s |
| served devices | the share with a certificate within 5 s, from the request for a handover until all members have the records, over that share in the steady load |
| traffic of the handover | all packets on the loopback interface until 35 s later, less the median rate of the steady load. It needs an otherwise quiet machine |
| cores | the sum of the activities below, for an ordinary day |

| activity | sample | times a day |
| --- | --- | --- |
| the steady load, with idling and the members' comparison of records | 300 s | 288 |
| a client's check, with the changes of the list since its last | median of five rounds of 200 after 1,200 to warm up, and 200 after the handover; averaged over the validators | by the agent's schedule, for each device |
| a revocation and its list, until all gateways have it | median of five | 144 |
| the explorer's first page of devices | one | 24, assumed |
| the handover | one | 1 |
| the registrar's start, with its audit of all records; deleting old records | 20,000 devices on a mesh of their own, times 50 | 1 |

The benchmark prints each activity's part. It also prints the cost of a million joins and their first lists, which
**the row does not count**: they happen once, on a day without renewals. The nodes of a consortium's ledger, the P-256
issuer and the weekly check of all records are not included either.`,
  },
  {
    title: "The weekly check",
    operations: /^weeklyCheck/,
    text: `The validators of [a million devices as shipped](#a-million-devices-as-shipped) hand over without load, a week after their
last check. Traffic is that of the loopback interface, from the request until all have logged the check's end. Every
member has all claims of the current day, so both values grow with the time of day; these rows are of about 16:35 UTC.`,
  },
  {
    title: "A registrar's folder",
    operations: /^shippedRegistrar/,
    text: `In the mesh of [a million devices as shipped](#a-million-devices-as-shipped), \`fleet add\` registers 20,000 devices,
and the registrar's unit collects their generated certificates. 2,000 of those devices then renew with the same key
for 800 simulated days, in a real audit record that deletes entries after 400. Its size and that of the rest of the folder,
mostly sealed tokens, are scaled to a million. The file of \`--out\` is not included.`,
  },
  {
    title: "Commands in a large fleet",
    operations: /^(addOneOverEmpty|revoke5000OverOne)/,
    text: `The commands of [Go to production](../begin/production.md) run as processes against a local mesh of four with that
page's parameters. Each time is the command's own processor time, with its start and scrypt's default cost. The
empty fleet is created by its command. Each time is the median of three runs, except that of the 5,000 revocations.`,
  },
  {
    title: "Records of a million devices",
    operations:
      /^(validatorMegabytesAt1M|handoverPause|estWait|loopPause|(proofSeconds|crl(Twin)?Seconds|bundleBytes|explorer\w+)1M1pct)/,
    text: `In a local mesh of four with the P-256 issuer, three validators get a day's records, and the fourth has to copy
them. Each device has three certificates of 12 hours. Then 1% are revoked and the committee rotates, while 10
devices a second get certificates, about half of such a fleet's default rate. The quota is 8, or 4 in the rows
of 0.4.0. Epochs, phases and the interval of heads are 60 s, heads last 600 s, probation is one head within 600
s, and the period is a day.

**The stored records lack the rows for each certificate's proof, scope and names**, which at least double the
record of certificates. No verifying devices are connected. [Further
measurements](measurements.md#handover-at-a-million-devices) has the memory with those rows. The margins are
small: the longest pause can exceed its goal, and so can the memory on a machine that other work overloads.`,
  },
  {
    title: "Handover under load",
    operations: /^handover(ToNewOverSteady|Seconds)/,
    text: `In a local mesh of four, three validators get a day's records: three certificates of 12 hours for each device,
each with one further row. The quota is 8, which leaves each device a serial that needs no fresh proof. After
600 enrolments, devices with P-256 keys arrive at a fixed rate, however long earlier ones take, and follow
Retry-After. The share that is served from the request for a handover until the last member has copied
everything is divided by the share in the two minutes before.

Epoch, period and unbonding have their defaults. Phases last 600 s, and probation is one head within 7,200 s.
Heads last 600 s and are signed every minute, ten times as often as by default. The stored certificates have
random keys, so from 0.6.0 on each signer also records and logs every request as a re-enrolment.

From 0.8.0 on, a requested handover also compares all records, as a scheduled one does once a week.
The values are of one run on the EPYC. **A slower processor [misses the
goal](measurements.md#handover-at-a-million-devices).**`,
  },
  {
    title: "Generating shards",
    operations: /^shard(Generat|Devices)/,
    text: `One thread generates shards in memory, without storing or delivering them. **Rows without one-time keys use
\`--one-time-keys 0\`. The default is 1,024 for each device, and is hundreds of times slower.** The memory, in
units of 2^20 bytes, is that of generating 10,240 devices and building a tree of a million leaves.`,
  },
  {
    title: "Rebuilding a key",
    operations: /^rebuildOver/,
    text: `The device has open connections to five stand-ins for holders in its own process, which answer from memory
without rate limits or load shedding. It has no one-time keys. The value is the median of 15 turns of 20.`,
  },
  {
    title: "One-time signatures",
    operations: /^oneTimeSign/,
    text: `An open agent with joint shards and 1,024 one-time keys signs **with \`offline\`; by default it first asks the
members**. Only the counter's write is timed separately and subtracted. A run gives the median of 47 turns of 20. The
value is one run on the idle Xeon; six runs on the busy one gave 7.0 to 10.3. With shards from the registrar, each
signature also reads its counter.`,
  },
  {
    title: "Sealing in memory",
    operations: /^(seal|gcmSiv)/,
    text: `The message, the keys and the count of their uses are in memory. The value is the median of 15 turns, or of 151
for \`sealOverTwoPasses1MiB\`.`,
  },
  {
    title: "Custody operations",
    operations: /^(custody\w+(OverFloor|PerSecond)|custodyRepair|chosenOver)/,
    text: `All custodians share one thread and one disk, without a ledger, load shedding or an effective limit of requests
for an address. Keys have no daily limit. Connections are open, distances are simulated, and the client verifies
each result. Ratios are medians of 7 to 15 turns, and rates are means of 40 operations. The rows that end in
\`OverFloor\` and a size run the client in another process.

A repair lasts from a wrong partial signature to a version of the key without that custodian (median of 3). The
key has standby custodians, and the benchmark starts the repair as soon as the client has reported the fault.`,
  },
  {
    title: "Attestation in one process",
    operations: /^(attestation|verdicts|anonymous|credential)/,
    text: `A verdict judges evidence by a policy that it satisfies (mean of 300). Catching up verifies the batches' events
from one trusted head, served by a stand-in for an own node; it reads no records. The times of anonymous
credentials are medians of 15 runs, or of 3 for the key.`,
  },
  {
    title: "Rotation",
    operations: /^rotation(Over|Seconds)/,
    text: `On a rotating local mesh, a rotation lasts from the freeze until the next committee is in office. The first is
not counted. The ratios divide the mean duration of two rotations by the processor time of a resharing without
disk, network or chain; a small committee mostly waits for blocks. \`rotationSeconds7\` is the mean of three.`,
  },
  {
    title: "Indexing",
    operations: /^explorer\w+(GetLogs|PerSecond)$/,
    text: `The explorer indexes about 4,000 blocks with 2,000 transactions from anvil on the same machine. The value is the
median of 5 turns.`,
  },
  {
    title: "Installation and start",
    operations: /^firstStart|^hardhat|Installed|OverUnbundled$|^agentResident/,
    text: `Sizes are those of \`node_modules\` after installing the packed package with \`--ignore-scripts\`, and for the agent
with \`--omit=optional\`. The first start is one run of \`npm start -- --once\` after \`npm ci\`. Commands run without
environment variables other than \`PATH\` and \`HOME\`. The agent's memory is that of a program one second after
\`openDevice\`, with a certificate and no CRL; it is not that of \`device run\`.

Hardhat starts in a new project without contracts, through \`npx\`, and without a compile cache. The time is that of all
processes, with four seats and a spare. \`hardhat swarm\` prints the explorer's link once the committee signs, and then
gives the registrar its grant and generates the P-256 issuer. 0.7.0 did both before its link, so the second row compares
the same work. Neither row includes the sample devices. The node of 0.7.0 prints only transactions, as in its checkout.`,
  },
  {
    title: "The agent for small devices",
    operations: /^lite/,
    text: `The programs are static, with musl, and compiled by Zig. A device with a listed P-256 key joins a local mesh of four.
It then runs with an empty list, checks every 2 s, and renews a certificate of 60 s. Memory is the peak resident size
after that renewal. The other program is step 0.31.0, after one renewal at step-ca 0.31.0 in the same run. It comes from
\`CGO_ENABLED=0 go install -trimpath -ldflags="-s -w" github.com/smallstep/cli/cmd/step@v0.31.0\`.

Each kind of exchange is counted as in [Traffic with headers](#traffic-with-headers). The month is calculated from
their medians and the library's mean pauses: the time from three members every 11.4 hours, the bundle from two every 22.8
hours, a renewal every 14.8 hours, and the standing every four hours. With a list, it fetches standing and list every
2.9 hours, as under an outage budget of a day. A relay puts the long list, which another mesh has signed, into one
answer. Restarts, re-keys and failed requests are not included.`,
  },
  {
    title: "The library on a Cortex-M4",
    operations: /^chip/,
    text: `Emulated by QEMU, and never run on a real chip. GCC 12.2 compiles with \`-Os\` the parts of the
[sample](../devices/microcontrollers.md): a listed key, X.509 and neighbours. PSA is that of mbed TLS 3.6.7, in software.

Flash is an image with every public function of these parts and of the port, and what they need of blst,
libsodium and the C library. RAM is the deepest stack of any call, found by painting and with PSA's frames, together with
the work area of 6,144 bytes and the port's structure. The calls are those of a join, a renewal, a re-key and neighbours
with either kind of certificate, against a simulated mesh of four. The application's buffers are not included.

The emulator counts instructions, with PSA's but without the time of the flash and the network. A renewal lasts from the
call that signs the request to the checks of two members' bundles, which follow it and have no news.
The neighbour has a P-256 key and a certificate signed with Ed25519, under a head that the chip has verified before.`,
  },
  {
    title: "Five years of history",
    operations: /5Years/,
    text: `The history has blocks of 2 s, seven seats, a million devices, every head posted, and each day a rotation, a
shard map and ten revocations. One own node keeps the last 10,064 blocks. The measured process has a validator's
code and state of the ledger, but no share and no servers.`,
  },
  {
    title: "Traffic with headers",
    operations: /^agent\w*WireMegabytesPerMonth/,
    text: `Agents run in real time against a local mesh of four. Each has its own network namespace, whose kernel counts
the bytes of IPv4 in both directions, with an MTU of 1,500 and without losses. Scheduled heads are rare, so that
none falls into a measurement.

The day is calculated from one sample of each activity: eight checks of the device's standing, two renewals and one
request for the bundle, each until its connections have closed. A verifying device adds the first 100 s of the loop of
\`device run\`, a quiet wait for every 270 s, and a list with one new revocation every ten minutes. Its first list is
empty. Proxies, mirrors, full validators and a second P-256 issuer are not included.`,
  },
  {
    title: "A fleet at default flags",
    operations: /^defaultFleet/,
    text: `Each of 50,000 agents waits at two of four validators, so 25,000 scripted clients ask one validator of a local
mesh of four. They send the agent's waiting request over TLS, obey Retry-After with its jitter, and rest as it does
after a failure. They begin with an empty list, verify no signatures, and send no other requests. Up to 100 clients
start each second, and then one device is revoked. The time runs from the registrar's request until 99% of the
clients have the entry; an agent would take the earlier of two answers. Memory is the peak resident size, without a
handover.

About one device a second enrols by EST, at the validators in turn, and one failure fails the run. Ticks, heads,
lifetime, quota and period have their defaults. Phases take 60 s, and unbonding a day.`,
  },
  {
    title: "A fleet's day",
    operations: /^(agent(Verifier)?MegabytesPerMonth|fleetCores)/,
    text: `The day is calculated: the measured cost of each activity is multiplied by its frequency at the default
settings, and the validators' idle time is added. It has one rotation, in which the members keep their seats,
and one new revocation every ten minutes. Lists are taken to be valid for 30 minutes. Bytes count in both
directions. The handover, the P-256 issuer, mirrors and the requests of revoked devices are not included.

For the costs, 2,000 agents with P-256 keys enrol at a local mesh of four, with 10,000 of a million devices
revoked. Lifetime, quota and period have their defaults. Blocks take 12 s, phases 60 s and unbonding a day;
heads come every 3,000 s and last an hour. Groups of 200 renew, ask for the time, fetch the bundle or check
their own standing, on new connections. One group checks again, and also fetches the bundle on that connection.
Twenty agents follow the list.

The frequencies are counted while the agent's own loops run for 30 simulated days without a restart. For a
verifying device, \`device run\` also waits through a simulated day, and loses its connections once. Holding a
request is not counted as processor time.

Each cost, and the idle time, is the median of five rounds after a round of warm-up. A median leaves out rare work,
such as a full garbage collection. The run shared the machine with other work.`,
  },
  {
    title: "Joint keys",
    operations: /^jointShardCores/,
    text: `The value is calculated: a validator's processor time for one key, less its idle time, times a million keys a
day. In each round, 120 agents with P-256 keys take the key of a new period from a local mesh of four. They do so one
after the other, at most 11.6 a second, on new connections. This counts the handshakes, the terms, the shard, the
certification and its write to disk. Each validator's cost is the median of five rounds after three rounds of warm-up.
The value is the median of three runs, which gave 0.21 to 0.22. Single rounds differ by up to a third.

A period of 10 s stands for the day; the map's other settings are the defaults. Blocks take 1 s, phases 60 s and
unbonding a day; heads come every 3,000 s and last an hour. The record of turns has under a thousand rows, not a
million. **Further online uses of a key are not included:** each asks for the terms again, as do a running agent's
regular checks.`,
  },
  {
    title: "Flash writes",
    operations: /^agentFlash/,
    text: `The loop of \`device run\` follows the list routes of four validators through a simulated day. The list has every
possible serial of 10,000 devices, gains one device every ten minutes, and is valid for 30 minutes. For the
client, the same entries are in a list of a mesh with an outage budget of 30 hours. Both the data folder and the TLS folder
with \`crl.pem\` count, since the shipped unit has both below \`/var/lib\`. The enrolment and the first list are counted;
renewals and the file system's own data are not.`,
  },
  {
    title: "Idle validator",
    operations: /^(validator(Resident|Private)|idle|flooded)/,
    text: `The value is that of the median member in a local mesh of seven without devices. Processor time is counted in
the second minute after the start, and memory at its end. The rows that end in \`Public\` have blocks of 12 s and
the default parameters, except for phases of 600 s and heads that last 1,800 s. Their blocks are empty, and
their minute need not include a head. The bare process omits FROST.

The flood is the worst of three kinds, each sent for 15 s over loopback to a local mesh of four.`,
  },
  {
    title: "Ledger traffic",
    operations: /^ledger/,
    text: `The validator's own code follows the chain, finds ticks and checks its health on a simulated clock, for five of
Ethereum's epochs after it has learnt the pace. Its transactions and the proofs for certificates and heads are
not included. The endpoints are stand-ins that compress as geth does. Bytes count in both directions, with TLS
handshakes. Each row has the greater value of a run with WebSockets and one without.

Headers, receipts and proofs are at least as large, before and after gzip, as those of block 21,925,176 of
February 2025 ([recorded by
Helios](https://github.com/a16z/helios/tree/1fbb9099ff57917061630069744ec1ff9098c3a6/tests/testdata/rpc)). That
block has 202 transactions, 16 million gas and 511 kB of receipts. Traffic grows with the blocks.`,
  },
  {
    title: "Idle meshes",
    operations: /^(upIdle|consortiumIdle)/,
    text: `For \`up\`, each file's growth is extrapolated to the month, or to the point at which it drops old data. The
consortium has four sites with the preset \`consortium\` in network namespaces, and no devices. The bytes that
each interface sends are counted for ten minutes.`,
  },
];

/** @throws RangeError unless exactly one method covers the figure */
export function methodOf(operation: string): Method {
  const [method, ...others] = METHODS.filter(({ operations }) => operations.test(operation));
  if (method === undefined || others.length > 0)
    throw new RangeError(`bench/methods.ts must have exactly one method for ${operation}`);
  return method;
}
