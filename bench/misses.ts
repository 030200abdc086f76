/** The reason for each missed goal. A test fails for a miss without one, and for a reason that no miss needs. */

export const MISSES: readonly (readonly [operations: RegExp, reason: string])[] = [
  [
    /^enrolOverHandshake$/,
    "besides t handshakes, a device verifies the certificate and evidence of each validator and waits for its disk; on a shared machine the floor is `enrolWorkOverHandshake` divided by the cores",
  ],
  [
    /^x509IssuedOverCfssl/,
    "five signers and the combiner make 24 multiplications and the 30 subgroup checks that RFC 9591 requires, where cfssl signs once",
  ],
  [
    /^est(Busiest)?OverVault$/,
    "the profile is flat: judging the request at t members 20 %, FROST 17, HTTP 20, TLS 11, records 8; the computed floor for all servers is 1.7",
  ],
  [
    /^renewOverVault$/,
    "a device makes t handshakes, and each member makes a BLS signature and a share of FROST; through one member it would stay below `estOverVault`",
  ],
  [
    /^burstLostOf10000$/,
    "a certificate period ended during the run, and members kept telling one agent that they were overloaded; that is mended and tested, but not measured again",
  ],
  [
    /^overloadOverPeak$/,
    "two fifths of the devices were put off, and each refusal costs a handshake and the check of a proof, without which fleets could not take turns",
  ],
  [
    /^mutualTlsHandshakesOverPlain$/,
    "the floor is 0.91, for Node without any list, and the lookup has to get each peer's certificate from Node; `serverOptions` and `clientOptions`, with which OpenSSL verifies the list, reached 0.59",
  ],
  [
    /^rebuildOverRoundTrip$/,
    "on loopback the verification and opening of shards count fully, and so does a second holder on the same thread; the floor is 1",
  ],
  [
    /^explorerIndexOverGetLogs$/,
    "the index needs each block and receipt too, and mostly waits for the node; the floor is `explorerWriteOverGetLogs`, 7.6, with the node's answers in memory",
  ],
  [
    /^validatorMegabytesAt1M$/,
    "reached by the member that also hashed and served its digests, the others had up to 296; the floor is 166, with the records open and nothing revoked",
  ],
  [
    /^handoverPauseSecondsAt1M$/,
    "measured on two cores that other work oversubscribed tenfold, where a validator had a fifth of a core; the floor there was 1 s, before the rotation",
  ],
  [
    /^loopPauseMillisecondsAt1M$/,
    "a CRL of 2.8 MB is built in parts, but hashed and copied several times in one turn when it is signed; the floor is the 60 ms of a snapshot's longest part",
  ],
  [
    /^validatorResidentMegabytes$/,
    "the floor is 63 MB, for Node 22 and the parts of it that a validator uses; one minified bundle would save 7, and running without V8's compilers costs 15 % more processor time",
  ],
  [
    /^idleValidatorCpuPercent$/,
    "a member sends and answers some 40 requests and synchronises nine files for each head, and no step takes a sixth of the time; the floor is `idleBareCpuPercent`",
  ],
  [
    /^idleValidatorCpuPercentPublic$/,
    "most of it is for instance leases; one every 30 s would save two fifths, but detect a copied data folder later; the floor is `idleBareCpuPercentPublic`, itself above the goal",
  ],
  [
    /^custodySecp256k1SignOverFloor7of21$/,
    "the 13 signers, each of which deals to all others, share one thread here, and this curve takes more processor time than P-256",
  ],
];

export function reasonForMiss(operation: string): string | undefined {
  return MISSES.find(([operations]) => operations.test(operation))?.[1];
}
