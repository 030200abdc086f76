// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";
import {IGenerations} from "./IGenerations.sol";
import {ISwarmGoverned} from "./ISwarmStatements.sol";
import {ITrustAnchor} from "./ITrustAnchor.sol";
import {IValidatorRegistry} from "./IValidatorRegistry.sol";

/// @title Recovery: the root CA has the group keys replaced after their loss or theft
/// @notice The root CA requests new keys and names the members that make them.
/// - Lost keys: the request waits for `recoverySeconds`, in which the swarm can cancel it, so that a stolen root key
///   alone cannot take over the mesh. The swarm can also cancel it later, as long as it is the newest request.
/// - Compromised keys: more than a third of the committee in office, or of a witness ({IGroupKeys-Witness}), must
///   declare it, which includes an honest member. That disables the keys ({IGroupKeys-disableKeys}).
///
/// After that anyone may begin the recovery, which admits its members, and start its ceremony, again if an attempt
/// fails. The committee in office serves until the new keys are activated. Then the root CA certifies them, as it did
/// the first ones. A request is void once the keys have changed, except that a request about compromised keys outlasts
/// re-keys until it is declared.
interface IRecovery is ISwarmGoverned {
    enum Stage {
        /// There is no request.
        None,
        /// Waiting for the cancellation window to end, or for members to declare the keys compromised.
        Requested,
        /// Cancelled by the swarm, or by the replacement of the root key.
        Cancelled,
        /// The members are admitted and can make new keys. A re-key is no longer possible.
        Begun,
        /// Not carried out by its {expiry}.
        Expired
    }

    /// @notice A request that the root CA signs as the statement Recovery(number, generation,
    /// keccak256(abi.encode(members)), isCompromised as 0 or 1).
    /// @param number One more than that of the last request: each is valid once.
    /// @param generation The current generation, whose keys are to be replaced; for compromised keys, also an earlier
    /// one.
    /// @param isCompromised Whether the keys are compromised, rather than lost.
    /// @param members The next committee: 4 to 32 members in strictly ascending order of account.
    struct Request {
        uint64 number;
        uint64 generation;
        bool isCompromised;
        ITrustAnchor.Member[] members;
    }

    /// @notice State of the newest request.
    /// @param until Last second of the window in which a request about lost keys waits; 0 for compromised keys.
    struct Standing {
        uint64 number;
        uint64 generation;
        uint64 until;
        bool isCompromised;
        Stage stage;
    }

    /// @notice The root CA requested new keys. This replaces any earlier request.
    event RecoveryRequested(
        uint64 indexed number,
        uint64 generation,
        bool isCompromised,
        uint64 until,
        ITrustAnchor.Member[] members
    );
    /// @notice The swarm cancelled request `number`.
    event RecoveryCancelled(uint64 indexed number);
    /// @notice `account`, at `seat` of the committee of `epoch`, declared the keys compromised.
    event CompromiseDeclared(uint64 indexed number, uint64 epoch, address indexed account, uint256 seat);
    /// @notice The members of request `number` are admitted.
    event RecoveryBegun(uint64 indexed number);

    /// @notice Generation `given` is not the expected one: the current generation is `current` (0: there are no keys
    /// yet).
    error WrongGeneration(uint64 given, uint64 current);
    /// @notice Request `given` is not the expected one, which is `expected`.
    error WrongRequest(uint64 given, uint64 expected);
    /// @notice The request is at stage `stage`; this call requires stage `expected`.
    error WrongStage(Stage stage, Stage expected);
    /// @notice A committee has 4 to 32 members, not `count`.
    error InvalidMembers(uint256 count);
    /// @notice Members must be in strictly ascending order of account, and not zero: `account`, at position `position`,
    /// is not.
    error UnorderedMember(uint256 position, address account);
    /// @notice The signature is not the root CA's over `digest`: sign that digest, and normalise s to the lower half.
    error InvalidRootSignature(bytes32 digest);
    /// @notice The swarm cannot cancel request `number`, because it is about compromised keys.
    error NotCancellable(uint64 number);
    /// @notice The group keys are already declared stolen: request the recovery of compromised keys, which then needs
    /// no further declarations.
    error KeysAreDeclaredStolen();
    /// @notice Request `number` is about lost keys: it needs no declarations, only the end of its window.
    error NotCompromised(uint64 number);
    /// @notice The time to cancel the recovery ended at `until`; it is now `time`.
    /// @dev Only contracts before release 5 revert with it. Programs decode their errors with this interface.
    error WindowOver(uint64 until, uint256 time);
    /// @notice The recovery waits for a cancellation until `until`, and cannot begin before then; it is now `time`.
    error WindowLasts(uint64 until, uint256 time);
    /// @notice `account` has no seat in the committee in office, or in a former one that is still a witness.
    error NotInOffice(address account);
    /// @notice The member at `seat` has already declared.
    error AlreadyDeclared(uint256 seat);
    /// @notice `declared` members of the committee in office declared the keys compromised; `needed` are required.
    error TooFewDeclarations(uint256 declared, uint256 needed);
    /// @notice `eligible` of the members are registered with enough stake; `needed` are required.
    error TooFewEligible(uint256 eligible, uint256 needed);

    /// @notice Requests new keys. Anyone may submit the root CA's signature over the statement Recovery.
    /// @param r First half of the signature, as for {ITrustAnchor-submitGenesis}.
    /// @param s Second half, at most N / 2.
    function requestRecovery(Request calldata asked, bytes32 r, bytes32 s) external;

    /// @notice Cancels a request about lost keys, also after it has begun, by the swarm's statement
    /// RecoveryCancellation (ordered by `number`). A running ceremony of a recovery can then no longer be activated.
    function cancelRecovery(uint64 number, BLS12381.G2Point calldata signature) external;

    /// @notice Confirms the claim of request `number` that the keys are compromised. The caller counts in the committee
    /// in office and in each witness in which it has a seat. The declaration that completes more than a third of one
    /// committee disables the keys ({IGroupKeys-disableKeys}).
    function declareCompromise(uint64 number) external;

    /// @notice Admits the members, once the window has ended or enough members have declared. Anyone may call it.
    /// For compromised keys it first undoes the changes since the oldest witness was recorded
    /// ({IValidatorRegistry-undoChanges}, {IRotation-restore}). One call examines 64 candidates: call it again while
    /// the stage is Requested.
    function beginRecovery(uint64 number) external;

    /// @notice Starts the ceremony for new keys, and abandons any other. Anyone may call it when n - f members are
    /// eligible, and again after a failed attempt.
    /// @return ceremony Number of the ceremony.
    function startRecovery(uint64 number) external returns (uint64 ceremony);

    /// @notice Takes over the predecessor's {suspectFrom} and {suspectUntil}. Only the group keys may call it, in the
    /// transaction of a move.
    function adoptTheft(uint48 from, uint48 until) external;

    /// @notice The contract that starts the ceremony for new keys. It created this contract.
    function generations() external view returns (IGenerations);
    /// @notice The registry that admits the members.
    function registry() external view returns (IValidatorRegistry);
    /// @notice The newest request; all zero before the first.
    function standing() external view returns (Standing memory);
    /// @notice Accounts of the members that the newest request names, in ascending order.
    function members() external view returns (address[] memory);
    /// @notice Last second in which the newest request can be carried out: 30 days after its window. A declared request
    /// does not expire.
    function expiry() external view returns (uint64);
    /// @notice Last second in which the newest ceremony of a recovery can be activated; 0 after a cancellation or
    /// a declaration.
    function activationDeadline() external view returns (uint64);
    /// @notice Whether enough members have declared the keys of the newest request compromised.
    function isDeclared() external view returns (bool);
    /// @notice Unix time of the oldest change to the draw that the newest declared theft may have caused; 0 if no theft
    /// was declared.
    function suspectFrom() external view returns (uint48);
    /// @notice Unix time at which the newest theft was declared; 0 if none was.
    function suspectUntil() external view returns (uint48);
    /// @notice Whether a recovery of the current keys is declared, or at the stage Begun.
    function isUnderWay() external view returns (bool);
    /// @notice Seats of the committee of `epoch` that declared for request `number`, with the bit `1 << seat`.
    function declarations(uint64 number, uint64 epoch) external view returns (uint40 seats);
}
