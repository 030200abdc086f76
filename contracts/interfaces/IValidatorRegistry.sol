// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";
import {TlsKey} from "../libraries/TlsKeys.sol";
import {IAdoption} from "./IAdoption.sol";
import {IEquivocations} from "./IEquivocations.sol";
import {IFleetRegistry} from "./IFleetRegistry.sol";
import {ITrustAnchor} from "./ITrustAnchor.sol";

/// @title The registry of candidates for the committee: identities, endpoints and stakes
/// @notice A candidate is admitted at genesis, by the swarm, as a device or, with open admission, by itself. It then
/// registers with a stake, a BLS identity key and a TLS key, and proves that it holds both. Stake is withdrawn some
/// time after the exit, or burnt by slashing.
interface IValidatorRegistry is IEquivocations, IAdoption {
    /// @notice None: unknown. Admitted: may register. Active: staked. Exiting: unbonding, still slashable. Exited:
    /// withdrawn, or removed before it registered.
    enum State {
        None,
        Admitted,
        Active,
        Exiting,
        Exited
    }

    /// @notice Offences for which stake is burnt. BadDealing: a dealing with a bad share or a malformed commitment.
    /// BadComplaint: a complaint about a good share. MissingDealing: no dealing in time, once per ceremony, at a
    /// twentieth of the price. Equivocation: votes for two contradicting ordered statements.
    enum Offence {
        BadDealing,
        BadComplaint,
        MissingDealing,
        Equivocation
    }

    /// @notice What a candidate registers.
    /// @param blsKey Identity key, in the subgroup of G1 and not infinity.
    /// @param possession Its signature over the ProofOfPossession statement under DST
    /// `BLS_POP_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_`.
    /// @param tlsKey Its TLS key with a signature over the TlsPossession statement. The registry keeps the pin.
    /// @param endpoint `host:port`, 1 to 255 visible ASCII characters.
    /// @param scope Its location (docs/protocol/ledger.md, section 1.3).
    struct Registration {
        BLS12381.G1Point blsKey;
        BLS12381.G2Point possession;
        TlsKey tlsKey;
        string endpoint;
        string scope;
    }

    /// @notice The record of a candidate. `withdrawable`: Unix time from which the stake can be withdrawn, 0 before
    /// unbonding starts. `jailedUntil`: Unix time from which it can leave the jail, 0 if it is not jailed.
    /// `blsKeyHash`: keccak256 of the 128-byte key, which the event has. `tlsPin`: SHA-256 of the SPKI DER of its TLS
    /// key. `isDevice`: whether it is a gateway-class device, whose index is in `operator`. `operator` is zero after
    /// {remove}.
    struct Validator {
        State state;
        uint96 stake;
        uint64 withdrawable;
        uint64 jailedUntil;
        bool isDevice;
        bytes32 operator;
        bytes32 blsKeyHash;
        bytes32 tlsPin;
        string endpoint;
        string scope;
    }

    /// @notice `account` was admitted for `operator`, and may register.
    event ValidatorAdmitted(address indexed account, bytes32 indexed operator);
    /// @notice The swarm removed `account`, and `operator` may have another candidate. If the account was active,
    /// {ExitStarted} precedes this event.
    event ValidatorRemoved(address indexed account, bytes32 indexed operator);
    /// @notice A recovery made the removed `account` the candidate of `operator`, at its former position. It is active
    /// if it has not withdrawn its stake, and otherwise may register.
    event ValidatorReinstated(address indexed account, bytes32 indexed operator);
    /// @notice `account` registered and is now a candidate.
    event ValidatorRegistered(
        address indexed account,
        BLS12381.G1Point blsKey,
        bytes32 tlsPin,
        string endpoint,
        string scope,
        uint256 stake
    );
    /// @notice `account` changed its TLS key, endpoint or scope.
    event ValidatorUpdated(address indexed account, bytes32 tlsPin, string endpoint, string scope);
    /// @notice `account` added `amount` to its stake, which is now `stake`.
    event StakeAdded(address indexed account, uint256 amount, uint256 stake);
    /// @notice `account` is no longer a candidate, and can withdraw from `withdrawable` on. A value of 0 means that its
    /// seat still locks the stake. Unbonding then starts with the first {withdraw} after the lock ends, which emits
    /// this event again.
    event ExitStarted(address indexed account, uint64 withdrawable);
    /// @notice `account` withdrew its stake and left.
    event StakeWithdrawn(address indexed account, uint256 amount);
    /// @notice `account` lost `amount` of its stake for `offence`, and has `stake` left. The loss is burnt, except for
    /// the reporter's pay.
    event Slashed(address indexed account, Offence indexed offence, uint256 amount, uint256 stake);
    /// @notice `account` is not drawn until it calls {unjail}, which is possible from `until` on.
    event Jailed(address indexed account, uint64 until);
    /// @notice `account` may be drawn again.
    event Unjailed(address indexed account);
    /// @notice `reporter` was paid `amount` of the slashed stake, which is at most the cost of its report.
    event ReporterPaid(address indexed reporter, uint256 amount);

    /// @notice `account` is in state `state`; this call requires `expected`.
    error WrongState(address account, State state, State expected);
    /// @notice The account or the operator is zero, or the operator begins with `swarmkeep `, which is reserved for
    /// {admitDevice} and {acceptRecovery}.
    error InvalidMember(address account, bytes32 operator);
    /// @notice `account` is not the candidate of an operator: it is unknown, has withdrawn, or was removed.
    error NotCandidate(address account);
    /// @notice `operator` already has a candidate, `account`.
    error OperatorTaken(bytes32 operator, address account);
    /// @notice The draw has room for `capacity` candidates, including former ones, and is full: the mesh must move to
    /// new contracts.
    error TooManyCandidates(uint256 capacity);
    /// @notice The BLS key with this hash was registered before: make a new one.
    error BlsKeyTaken(bytes32 keyHash);
    /// @notice The TLS key with this pin was registered before: make a new one.
    error TlsPinTaken(bytes32 tlsPin);
    /// @notice The proof of possession is not valid for this key, account and registry, or a point is outside its
    /// group.
    error InvalidPossession(address account, bytes32 keyHash);
    /// @notice The signature by the TLS key with this pin is not valid for this account and registry, or s is in the
    /// upper half.
    error InvalidTlsPossession(address account, bytes32 tlsPin);
    /// @notice A stake of `amount` wei is below the minimum, `minimum`, or needs more than 96 bits.
    error InvalidStake(uint256 amount, uint256 minimum);
    /// @notice The owner of the key, `account`, has no stake to lose (zero: nobody registered the key).
    error NothingAtStake(address account);
    /// @notice The caller can leave the jail from `until` on (0: it is not jailed); it is `time`.
    error NotReleased(uint64 until, uint256 time);
    /// @notice The stake can be withdrawn from `withdrawable` on; it is `time`.
    error StillBonded(uint64 withdrawable, uint256 time);
    /// @notice A seat binds `account`: in the committee, in the previous one during a probation, or in a running
    /// ceremony, from the invitation on. Withdraw once another committee has passed its probation.
    error InOffice(address account);
    /// @notice `account` did not accept the payment of `amount`.
    error TransferFailed(address account, uint256 amount);

    /// @notice Admits the first candidates, in order. Only the anchor may call it, at genesis.
    function acceptGenesis(ITrustAnchor.Member[] calldata members) external;

    /// @notice Copies the next `count` candidates of the predecessor, in its order: those that are admitted, active or
    /// in office there and were not removed, with their operators and jail terms. They register here themselves, with a
    /// new stake; the proofs of possession are the same.
    function adopt(uint256 count) external;

    /// @notice Copies later changes to these accounts from the predecessor: jail terms, removals, and committee members
    /// that are unknown here. Anyone may call it. The move itself does this for the committee and the first 64
    /// candidates; afterwards the call reverts.
    function adoptAgain(address[] calldata accounts) external;

    /// @notice Admits the members of a recovery that are not known yet. If the keys are disabled, it also reinstates
    /// removed members, and makes devices ordinary candidates. Only the {IRecovery} may call it. If the given operator
    /// already has a candidate, or is not one that {admit} accepts, the member's operator is `swarmkeep of` in ASCII
    /// (12 bytes) and the account. So no admission, removal, revocation or hold by a thief of the keys bars a member.
    function acceptRecovery(ITrustAnchor.Member[] calldata members) external;

    /// @notice Undoes what stolen keys may have done with the candidates at positions [first, end) of {candidates}: it
    /// removes them, as {remove} does. With open admission it instead reinstates those that were removed and still
    /// have a stake. Only the {IRecovery} may call it.
    function undoChanges(uint256 first, uint256 end) external;

    /// @notice Admits a candidate, authorised by the swarm's single-use Admission statement. Anyone may submit it.
    function admit(address account, bytes32 operator, uint64 expiry, BLS12381.G2Point calldata signature) external;

    /// @notice Removes a candidate by the swarm's Removal statement (order-free), and frees its operator. Anyone may
    /// submit it. An active account exits as by {exit}: it keeps its seat until the next committee takes office, and
    /// only it can withdraw its stake.
    /// @param replacement Admitted for the same operator as by {admit}; zero for none.
    function remove(address account, address replacement, uint64 expiry, BLS12381.G2Point calldata signature) external;

    /// @notice Admits the caller as the candidate of a device, by the swarm's DeviceAdmission statement (order-free).
    /// Members sign it for a gateway-class device that shows its certificate. The device's grant limits the number of
    /// candidates. A statement that was used at the predecessor is refused.
    /// @param batch The batch that contains the device, as in its {IFleetRegistry.BatchAppended} event.
    function admitDevice(
        IFleetRegistry.Batch calldata batch,
        uint64 index,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) external;

    /// @notice Registers the caller, an admitted account, with the sent stake. With open admission, an unknown account
    /// is admitted in the same call, once there are group keys, for the operator keccak256(abi.encode(account)).
    function register(Registration calldata registration) external payable;

    /// @notice Changes the TLS key, endpoint or scope of the caller, an active or exiting account. Pass the current
    /// value for each field that should not change.
    function update(TlsKey calldata tlsKey, string calldata endpoint, string calldata scope) external;

    /// @notice Adds the sent wei to the stake of the caller, an active account.
    function addStake() external payable;

    /// @notice Removes the caller, an active account, from all future draws. Unbonding starts at once, unless a seat
    /// locks the stake ({IGroupKeys-isBound}): the stake must remain slashable until evidence about the account's time
    /// in that seat has expired.
    function exit() external;

    /// @notice Pays out the remaining stake of the caller after unbonding. If unbonding has not started, because a seat
    /// bound the account at its exit, the call starts it and pays nothing. Reverts with {InOffice} while a seat binds
    /// the account.
    function withdraw() external;

    /// @notice Burns part of a stake. Only the key ceremony may call it. Without effect on an account without stake,
    /// and for a missing dealing once the mesh is dissolved or has moved on.
    /// @return burnt Wei burnt: `slashBps` of the stake, or a twentieth of that for {Offence.MissingDealing}.
    function slash(address account, Offence offence) external returns (uint256 burnt);

    /// @notice Slashes the account that signed two contradicting votes by `slashBps` of its stake, and jails it for
    /// `unbondingSeconds`. Anyone may report them. The reporter is paid from the slashed stake, at most its gas at the
    /// base fee: a contract for the call, an account for its whole transaction. The rest is burnt.
    /// @return burnt Wei burnt.
    function reportEquivocation(Equivocation calldata shown) external returns (uint256 burnt);

    /// @notice Releases the caller, an active account, from jail after its term.
    function unjail() external;

    /// @notice Which of the first 256 accounts may get a seat, as a bitmap with the bit `1 << i` for `accounts[i]`:
    /// active, not jailed, with at least half of the minimum stake and, if it is a device, neither revoked nor held.
    function eligibleAmong(address[] calldata accounts) external view returns (uint256 eligible);
    /// @notice Candidate number `position`, and the stake in wei that counts in the draw: 0 if it is not eligible.
    function stakeAt(uint256 position) external view returns (address account, uint256 stake);
    /// @notice The record of `account`.
    function validator(address account) external view returns (Validator memory);
    /// @notice All accounts ever admitted, in order. Those of the genesis come first, in the order of the genesis
    /// document.
    function candidates() external view returns (address[] memory);
    /// @notice Number of accounts ever admitted.
    function candidateCount() external view returns (uint256);
    /// @notice The candidates at these positions of {candidates}, from 0.
    function candidatesAt(uint16[] calldata positions) external view returns (address[] memory);
    /// @notice The candidate of `operator`; zero if there is none.
    function candidateOf(bytes32 operator) external view returns (address);
    /// @notice The account that registered the TLS key with this pin, even if it has replaced the key; zero if there is
    /// none.
    function tlsPinOwner(bytes32 tlsPin) external view returns (address);
    /// @notice Wei staked by all validators.
    function totalStake() external view returns (uint256);
    /// @notice Wei burnt so far. It stays in this contract, where nobody can withdraw it.
    function totalBurnt() external view returns (uint256);
}
