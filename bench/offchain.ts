/** Figures off the ledger, in the order of docs/design/figures.md. */
import type { OffchainFigure } from "./figure.js";
import { acmeOrders } from "./offchain/acmeOrders.js";
import { agentResidentMegabytes } from "./offchain/agentResidentMegabytes.js";
import { anonymousCredentials } from "./offchain/anonymousCredentials.js";
import { attestationCatchUpSeconds, attestationRecordBytes } from "./offchain/attestationLog.js";
import { verdictFigures } from "./offchain/attestationVerdicts.js";
import { certificateBytes } from "./offchain/certificateBytes.js";
import { chip } from "./offchain/chip.js";
import { chosenOverRandomCustodians } from "./offchain/chosenOverRandomCustodians.js";
import { consortiumIdleKilobytesPerSecond } from "./offchain/consortiumIdleKilobytesPerSecond.js";
import { crlBytesPerDevice, crlSeconds100k } from "./offchain/crl100k.js";
import { crlBytes1M1pct, crlMilliseconds1M1pct } from "./offchain/crl1M1pct.js";
import { custodyOperations } from "./offchain/custodyOperations.js";
import { custodyRepairSeconds } from "./offchain/custodyRepairSeconds.js";
import { drlProofBytes1048576 } from "./offchain/drlProofBytes1048576.js";
import { drlProofBytes131072 } from "./offchain/drlProofBytes131072.js";
import { defaultFleet } from "./offchain/defaultFleet.js";
import { enrolOverHandshake, enrolWorkOverHandshake } from "./offchain/enrolOverHandshake.js";
import {
  explorerIndexOverGetLogs,
  explorerWithoutCallsOverGetLogs,
  explorerWriteOverGetLogs,
} from "./offchain/explorerIndexOverGetLogs.js";
import { explorerBlocksPerSecond, explorerEventsPerSecond } from "./offchain/explorerPerSecond.js";
import { commandsOverUnbundled } from "./offchain/commandsOverUnbundled.js";
import { firstStartSeconds } from "./offchain/firstStartSeconds.js";
import { hardhatStartOverReleased } from "./offchain/hardhatStartOverReleased.js";
import { agentFlashMegabytesPerDay } from "./offchain/agentFlashMegabytesPerDay.js";
import { fleetAt1M } from "./offchain/fleetAt1M.js";
import { fleetTraffic } from "./offchain/fleetTraffic.js";
import { wireTraffic } from "./offchain/wireTraffic.js";
import { floodedValidatorCpuPercent } from "./offchain/floodedValidatorCpuPercent.js";
import { frostSignMilliseconds5of7 } from "./offchain/frostSignMilliseconds5of7.js";
import { handoverToNewOverSteady } from "./offchain/handoverToNewOverSteady.js";
import { agentInstalledMegabytes, validatorInstalledMegabytes } from "./offchain/installedMegabytes.js";
import { idleValidator } from "./offchain/idleValidator.js";
import { inventoryMegabytes1M } from "./offchain/inventoryMegabytes1M.js";
import { issuedPerSecondOverBareSign } from "./offchain/issuedPerSecondOverBareSign.js";
import { ledgerTraffic } from "./offchain/ledgerTraffic.js";
import { liteAgent } from "./offchain/liteAgent.js";
import { mutualTlsHandshakesOverPlain } from "./offchain/mutualTlsHandshakesOverPlain.js";
import { oneTimeSignOverPlain } from "./offchain/oneTimeSignOverPlain.js";
import { p256Sign } from "./offchain/p256Sign.js";
import { p256TwinOverPlain } from "./offchain/p256TwinOverPlain.js";
import { burstLostOf10000, overloadOverPeak } from "./offchain/overload.js";
import { overVault } from "./offchain/overVault.js";
import { provisionedPerSecond } from "./offchain/provisionedPerSecond.js";
import { rebuildOverRoundTrip } from "./offchain/rebuildOverRoundTrip.js";
import { jointShardCoresAt1M } from "./offchain/jointShardCoresAt1M.js";
import { recordsAt1M } from "./offchain/recordsAt1M.js";
import { registrarDevicesPerSecond } from "./offchain/registrarDevicesPerSecond.js";
import { renewedPerSecondOverBareSign } from "./offchain/renewedPerSecondOverBareSign.js";
import { enrolOverRoundTrip, enrolWithDeadValidatorOverEnrol, renewOverRoundTrip } from "./offchain/roundTrips.js";
import { revocationSeconds } from "./offchain/revocationSeconds.js";
import { gcmSivOverBareGcm, sealOverBareGcm } from "./offchain/sealOverBareGcm.js";
import { sealOverTwoPasses1MiB } from "./offchain/sealOverTwoPasses1MiB.js";
import {
  shardDevicesPerSecond,
  shardDevicesPerSecondAtDefaults,
  shardGenerationOverBareCalls,
  shardGeneratorPeakMegabytes,
} from "./offchain/shardGeneration.js";
import { rotationOverCryptography } from "./offchain/rotationOverCryptography.js";
import { rotationSeconds7 } from "./offchain/rotationSeconds7.js";
import { start5Years } from "./offchain/start5Years.js";
import { upIdle } from "./offchain/upIdle.js";
import { verifyCertificateOverBareBls } from "./offchain/verifyCertificateOverBareBls.js";
import {
  x509IssuedOverCfssl,
  x509IssuedOverCfsslAllCores,
  x509IssuedPerSecond,
} from "./offchain/x509IssuedPerSecond.js";

export const OFFCHAIN: readonly OffchainFigure[] = [
  certificateBytes,
  drlProofBytes131072,
  drlProofBytes1048576,
  verifyCertificateOverBareBls,
  issuedPerSecondOverBareSign,
  renewedPerSecondOverBareSign,
  enrolOverHandshake,
  enrolWorkOverHandshake,
  enrolOverRoundTrip,
  renewOverRoundTrip,
  enrolWithDeadValidatorOverEnrol,
  revocationSeconds,
  ...rotationOverCryptography,
  rotationSeconds7,
  frostSignMilliseconds5of7,
  ...p256Sign,
  custodyRepairSeconds,
  chosenOverRandomCustodians,
  x509IssuedPerSecond,
  x509IssuedOverCfssl,
  x509IssuedOverCfsslAllCores,
  ...overVault,
  burstLostOf10000,
  overloadOverPeak,
  p256TwinOverPlain,
  ...acmeOrders,
  mutualTlsHandshakesOverPlain,
  crlBytes1M1pct,
  crlMilliseconds1M1pct,
  crlBytesPerDevice,
  crlSeconds100k,
  provisionedPerSecond,
  registrarDevicesPerSecond,
  inventoryMegabytes1M,
  shardGenerationOverBareCalls,
  shardDevicesPerSecond,
  shardDevicesPerSecondAtDefaults,
  shardGeneratorPeakMegabytes,
  rebuildOverRoundTrip,
  oneTimeSignOverPlain,
  ...custodyOperations,
  sealOverTwoPasses1MiB,
  ...sealOverBareGcm,
  ...gcmSivOverBareGcm,
  attestationRecordBytes,
  attestationCatchUpSeconds,
  ...verdictFigures,
  ...anonymousCredentials,
  explorerIndexOverGetLogs,
  explorerWithoutCallsOverGetLogs,
  explorerWriteOverGetLogs,
  explorerBlocksPerSecond,
  explorerEventsPerSecond,
  firstStartSeconds,
  ...hardhatStartOverReleased,
  ...commandsOverUnbundled,
  agentInstalledMegabytes,
  validatorInstalledMegabytes,
  agentResidentMegabytes,
  ...liteAgent,
  ...chip,
  ...defaultFleet,
  ...fleetTraffic,
  ...wireTraffic,
  ...agentFlashMegabytesPerDay,
  ...idleValidator,
  ...ledgerTraffic,
  ...upIdle,
  consortiumIdleKilobytesPerSecond,
  jointShardCoresAt1M,
  ...fleetAt1M,
  ...recordsAt1M,
  ...handoverToNewOverSteady,
  ...start5Years,
  floodedValidatorCpuPercent,
];
