// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";
import {IKeyCeremony} from "./IKeyCeremony.sol";
import {IRecovery} from "./IRecovery.sol";
import {ISwarmGoverned} from "./ISwarmStatements.sol";

/// @title Generations of the group keys: new keys by a planned re-key or, through {IRecovery}, after their loss or
/// theft
/// @notice In a re-key, the committee in office makes new keys in a key ceremony, and serves under the old ones until
/// the new ones are activated. The old keys sign the new ones: devices follow these signatures offline, from the bundle
/// that they have, without the root CA. If the attempt fails, the old keys stay.
///
/// In a recovery, the members that the root CA named make the new keys. The old keys sign nothing.
interface IGenerations is ISwarmGoverned {
    /// @notice The committee in office started ceremony `ceremony` to make the keys of `generation`.
    event RekeyStarted(uint64 indexed ceremony, uint64 generation);
    /// @notice The members that the root CA named started ceremony `ceremony` to make the keys of `generation`.
    event RecoveryStarted(uint64 indexed ceremony, uint64 generation);
    /// @notice The previous keys signed those of `generation`, which take office in the same transaction. Devices
    /// follow the chain of these signatures (docs/protocol/certificates.md, section 1).
    event KeysSucceeded(
        uint64 indexed generation,
        uint64 indexed ceremony,
        BLS12381.G1Point blsKey,
        bytes32 edKey,
        uint64 since,
        BLS12381.G2Point signature
    );

    /// @notice Generation `given` is not the expected one: the current generation is `current` (0: there are no keys
    /// yet).
    error WrongGeneration(uint64 given, uint64 current);

    /// @notice The committee of `epoch` is in probation until head `head` is posted.
    error InProbation(uint64 epoch, uint64 head);

    /// @notice Ceremony `ceremony` is activated by another function: {activateRekey}, {activateRecovery} or
    /// {IKeyCeremony-activate}.
    error NotARekey(uint64 ceremony);

    /// @notice A recovery has begun and will replace the keys: a re-key is not possible.
    error RecoveryUnderWay();

    /// @notice The request for this recovery was cancelled or has expired: the root CA has to make a new one.
    error RecoveryLapsed();

    /// @notice Starts a re-key, authorised by the swarm's single-use statement RekeyAfter(generation, ceremony,
    /// expiry), where `ceremony` is {IKeyCeremony-current}. It abandons a handover whose first attempt has failed,
    /// or which is in its second round of invitations ({IKeyCeremony-isSecondRound}).
    /// @param generation The next generation.
    /// @param expiry Last second in which the statement is valid, Unix time.
    /// @return number Number of the ceremony.
    function startRekey(
        uint64 generation,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) external returns (uint64 number);

    /// @notice Starts the ceremony of the members that the root CA named, and abandons any other. Only {recovery} may
    /// call it.
    /// @return number Number of the ceremony.
    function startRecovery(address[] calldata members) external returns (uint64 number);

    /// @notice Activates a re-key as {IKeyCeremony-activate} does other ceremonies. The keys in office must have signed
    /// the new ones.
    /// @param succession Signature over the statement KeySuccession(generation, ceremony, keccak256(blsKey), edKey,
    /// since) in the domain of the trust anchor. `since` is the deadline of the ceremony's last phase, which the ledger
    /// has fixed.
    function activateRekey(
        uint64 number,
        uint32 attempt,
        IKeyCeremony.Outcome calldata outcome,
        BLS12381.G2Point calldata signature,
        BLS12381.G2Point calldata succession
    ) external;

    /// @notice Activates a recovery as {IKeyCeremony-activate} does other ceremonies.
    function activateRecovery(
        uint64 number,
        uint32 attempt,
        IKeyCeremony.Outcome calldata outcome,
        BLS12381.G2Point calldata signature
    ) external;

    /// @notice Members that the newest key replacement invites, in this order, as they were at its start.
    function members() external view returns (address[] memory);

    /// @notice The contract that accepts the root CA's requests for new keys. This contract deployed it with nonce 1,
    /// so its address can be derived.
    function recovery() external view returns (IRecovery);

    /// @notice The key ceremony, which created this contract.
    function ceremony() external view returns (IKeyCeremony);
}
