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
    "the profile is flat: judging the request at t members 20 %, FROST 17, HTTP 20, TLS 11, records 8; Node 26 gives 0.90 and 0.30, an earlier start of V8's optimiser saves less than a tenth; the computed floor for all servers is 1.7",
  ],
  [
    /^renewOverVault$/,
    "a device makes t handshakes, and each member makes a BLS signature and a share of FROST; through one member it would stay below `estOverVault`",
  ],
  [
    /^p256TwinOverPlain$/,
    "a certificate without a twin is signed in one round and in batches, which the twin's threshold ECDSA is not; with warmer code, `estOverVault` over `estTwinOverVault` gives 1.8",
  ],
  [
    /^overloadOverPeak$/,
    "575 refusals each cost a handshake and the check of a proof, without which fleets could not take turns; that sets a floor near 0.9, and against the lower of the two peaks of that run it is 0.91",
  ],
  [
    /^mutualTlsHandshakesOverPlain$/,
    "on a Xeon it is 0.85 and its floor 0.91, for Node without any list; the lookup has to get each peer's certificate from Node, and `getPeerX509Certificate` is no faster; `serverOptions` and `clientOptions`, with which OpenSSL verifies the list, reached 0.59",
  ],
  [
    /^rebuildOverRoundTrip$/,
    "on loopback the verification and opening of shards count fully, and so does a second holder on the same thread; the floor is 1",
  ],
  [
    /^explorerIndexOverGetLogs$/,
    "the index needs each block and receipt too, and mostly waits for the node; batches of 256 instead of 64 give 29; the floor is `explorerWriteOverGetLogs`, with the node's answers in memory",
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
