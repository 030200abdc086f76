// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";
import {IGroupKeys} from "./IGroupKeys.sol";
import {IRotation} from "./IRotation.sol";
import {IValidatorRegistry} from "./IValidatorRegistry.sol";

/// @title The key ceremony: a committee makes or takes over two keys that nobody holds as a whole
/// @notice The ledger is the broadcast channel and the judge: it orders keys, dealings and complaints, slashes members
/// that cheat or are silent, and accepts the outcome with one swarm signature by the new shares. Formats:
/// docs/protocol/committee.md, section 1.
///
/// A ceremony consists of attempts. An attempt goes through these phases, and fails where the condition is not met.
/// Anyone may call {advance}, so nobody can block a ceremony.
///
///   phase        what happens                                   condition for the next phase
///   Accept       candidates accept; absent ones are replaced    n - f acceptances
///   Deal         dealers post their dealings                    `dealersNeeded` dealings
///   Complain     receivers complain, or acknowledge             `dealersNeeded` good dealings
///   Acknowledge  the remaining receivers acknowledge            n - f acknowledgements and {activate}
///   Active       the committee is in office
///
///   kind            started by         receivers                dealers              keys       failed attempt
///   KeyGeneration   anyone, once       genesis members          the receivers        first      next attempt
///   Resharing       anyone, per draw   drawn candidates         committee in office  unchanged  next attempt
///   KeyReplacement  {IGenerations}     members that it names    the receivers        new        Abandoned
///
/// Seats. During Accept, `seat` is a place in the list of invited accounts, 1..n. After that, those who accepted have
/// the seats 1..accepted in ascending order of account, and further seats are empty; the seat is the Shamir index of
/// both keys.
///
/// Bitmaps have the bit `1 << seat`. Each call names ceremony and attempt, so that a late call is refused instead of
/// counting for another attempt. Calls are accepted until the deadline of their phase (block timestamp <= deadline).
interface IKeyCeremony {
    enum Kind {
        /// The first keys: dealers and receivers are the same members, and the sum of their constants is the new key.
        KeyGeneration,
        /// A handover: the committee in office deals its own shares, and the group keys stay.
        Resharing,
        /// New keys in place of those in office, by a planned re-key or a recovery.
        KeyReplacement
    }

    enum Phase {
        /// There is no ceremony yet.
        None,
        /// Invited candidates post their one-time receiving keys.
        Accept,
        /// Dealers post their dealings.
        Deal,
        /// Receivers complain about bad shares, or acknowledge the outcome.
        Complain,
        /// The set of dealings is final. The remaining receivers acknowledge the outcome; then anyone may activate it.
        Acknowledge,
        /// Final: the committee is in office.
        Active,
        /// Final: a key replacement whose attempt failed, or a ceremony that a recovery or a re-key replaced. The
        /// previous committee and its keys stay in office.
        Abandoned
    }

    /// @notice The key whose share or commitment is bad.
    enum Defect {
        G1,
        Ed25519
    }

    /// @notice State of a ceremony.
    /// @dev One storage word has everything that dealings, upheld complaints and acknowledgements change.
    struct Status {
        /// Ceremony number, from 1.
        uint24 ceremony;
        Kind kind;
        Phase phase;
        /// Attempt number within the ceremony, from 1.
        uint24 attempt;
        /// Last second of the phase, Unix time.
        uint40 deadline;
        /// n, the number of receivers' seats.
        uint8 seats;
        /// t, the number of coefficients in each dealing, and of shares in each signature.
        uint8 threshold;
        /// Number of dealers' seats, and how many dealings are combined.
        uint8 dealers;
        uint8 dealersNeeded;
        /// Dealers whose dealing was accepted.
        uint40 dealt;
        /// Dealers whose dealing was proved bad.
        uint40 disqualified;
        /// Receivers that acknowledged an outcome since the last disqualification.
        uint40 acknowledged;
        /// During Accept, the invitations that were accepted. In later phases, the occupied seats, which are the lowest
        /// seats.
        uint40 accepted;
        /// Receivers whose complaint was refuted.
        uint40 refuted;
        /// From Acknowledge on: the dealers whose dealings are combined, the `dealersNeeded` lowest good seats.
        uint40 counted;
        /// Length of each phase in this attempt. It starts at the genesis parameter and doubles in attempts 2 to 4; 0
        /// before the first ceremony. It also keeps this storage word non-zero, which makes each attempt's writes
        /// cheaper.
        uint32 phaseSeconds;
    }

    /// @notice The data with which a receiver lets the contract decrypt and check its share.
    struct Opening {
        /// E, the dealing's one-time key.
        BLS12381.G1Point ephemeralKey;
        /// K, the receiver's one-time key.
        BLS12381.G1Point receivingKey;
        /// S = k * E = e * K.
        BLS12381.G1Point sharedPoint;
        /// Proof (c, s) that K and S have the same logarithm to the bases G and E.
        uint256 challenge;
        uint256 response;
        /// Commitments of the key in question: t * 48 bytes (g1) or t * 32 bytes (ed25519).
        bytes commitments;
        /// keccak256 of the other key's commitments.
        bytes32 otherCommitments;
        /// The 64 sealed bytes and their Merkle path, siblings bottom-up, without one where the node is promoted.
        bytes sealedShare;
        bytes32[] path;
        /// g1: y of C_1 .. C_(t-1), 48 bytes each, big-endian, zeros for infinity ((t - 1) * 48 bytes; C_0 needs none).
        /// ed25519: x of C_0 .. C_(t-1), 32 bytes each, big-endian (t * 32 bytes).
        bytes hints;
    }

    /// @notice A commitment that does not decode, and the proof.
    struct Malformation {
        /// keccak256 of the 128 bytes of E.
        bytes32 ephemeralHash;
        /// The dealing's commitments for the key (G1 or Ed25519) that has the malformed commitment.
        bytes commitments;
        /// keccak256 of the other key's commitments.
        bytes32 otherCommitments;
        bytes32 sealedRoot;
        /// Number of the commitment, from 0.
        uint8 index;
        /// Empty where the bytes alone show it: wrong flags, a coordinate not below the field's prime, or (ed25519) x =
        /// 0 with the sign set. Else: g1, 48 bytes y: y^2 = -(x^3 + 4), so x is not on the curve; or y^2 = x^3 + 4, and
        /// the point is outside the subgroup. ed25519, 32 bytes w, big-endian: w^2 = 2 (y^2 - 1) (d y^2 + 1), so there
        /// is no x for this y.
        bytes witness;
    }

    /// @notice The result of a ceremony.
    struct Outcome {
        /// Merkle root over both verification keys of each seat.
        bytes32 verificationRoot;
        BLS12381.G1Point blsKey;
        /// The Ed25519 group key, encoded as in RFC 8032.
        bytes32 edKey;
    }

    // ---------------------------------------------------------------- events

    /// @notice A ceremony started. {Invited} follows.
    event CeremonyStarted(uint64 indexed ceremony, Kind kind, uint8 seats, uint8 threshold);

    /// @notice A window to accept opened: at the start of an attempt, and when absent candidates are replaced or
    /// invited again.
    /// @param accounts By place, 1..n; zero if there is no candidate. Those who accepted in this attempt keep their
    /// places.
    event Invited(uint64 indexed ceremony, uint32 indexed attempt, address[] accounts, uint64 deadline);

    /// @notice `account` accepted, with its one-time receiving key K.
    event Accepted(uint64 indexed ceremony, uint32 indexed attempt, address indexed account, BLS12381.G1Point key);

    /// @notice Accept ended and Deal began.
    /// @param accounts Accounts at the seats 1..accounts.length. Further seats are empty.
    event Seated(uint64 indexed ceremony, uint32 indexed attempt, address[] accounts, uint64 deadline);

    /// @notice A dealing was accepted. Its bytes are the argument `dealing` in the transaction's input.
    event Dealt(
        uint64 indexed ceremony,
        uint32 indexed attempt,
        uint8 indexed dealer,
        bytes32 ephemeralHash,
        bytes32 g1Hash,
        bytes32 edHash,
        bytes32 sealedRoot
    );

    /// @notice Deal ended and Complain began.
    event Dealings(uint64 indexed ceremony, uint32 indexed attempt, uint40 dealt, uint64 deadline);

    /// @notice A share from `dealer` to `receiver` is bad: the dealer is slashed and its dealing is disqualified.
    event ComplaintUpheld(
        uint64 indexed ceremony,
        uint32 indexed attempt,
        uint8 indexed dealer,
        uint8 receiver,
        Defect defect
    );

    /// @notice The share is good: the receiver is slashed.
    event ComplaintRefuted(
        uint64 indexed ceremony,
        uint32 indexed attempt,
        uint8 indexed dealer,
        uint8 receiver,
        Defect defect
    );

    /// @notice Commitment `index` of `dealer` does not decode: the dealer is slashed and its dealing is disqualified.
    event CommitmentMalformed(
        uint64 indexed ceremony,
        uint32 indexed attempt,
        uint8 indexed dealer,
        Defect defect,
        uint8 index
    );

    /// @notice Complain ended and Acknowledge began.
    event Closed(
        uint64 indexed ceremony,
        uint32 indexed attempt,
        uint40 counted,
        bytes32 qualifiedHash,
        uint64 deadline
    );

    /// @notice `receiver` has stored both shares of the outcome with this hash on disk, and has no complaint. The
    /// disqualification of a dealing voids it.
    event Acknowledged(uint64 indexed ceremony, uint32 indexed attempt, uint8 indexed receiver, bytes32 outcomeHash);

    /// @notice The attempt failed in `phase`. {Invited} of the next attempt follows, unless the ceremony is abandoned.
    event AttemptFailed(uint64 indexed ceremony, uint32 indexed attempt, Phase phase);

    /// @notice The committee took office.
    event Activated(
        uint64 indexed ceremony,
        uint32 indexed attempt,
        uint64 generation,
        uint64 epoch,
        bytes32 outcomeHash,
        Outcome outcome
    );

    // ---------------------------------------------------------------- errors

    /// @notice Ceremony `running` is not finished: take part in that one.
    error CeremonyRunning(uint64 running);

    /// @notice The mesh already has keys, of generation `generation`: resharing hands them to new committees.
    error KeysExist(uint64 generation);

    /// @notice Only `eligible` of the `needed` members are registered and eligible: wait for the others. Reserves join
    /// the first committee only when {startKeyGeneration} admits them.
    error TooFewCandidates(uint256 eligible, uint256 needed);

    /// @notice Ceremony `given` is not the newest one, which is `newest` (0: there was none).
    error WrongCeremony(uint64 given, uint64 newest);

    /// @notice The call is for attempt `given`, but ceremony `ceremony` is at attempt `actual`.
    error WrongAttempt(uint64 ceremony, uint32 given, uint32 actual);

    /// @notice The ceremony is in phase `actual`; this call belongs to phase `expected`.
    error WrongPhase(Phase actual, Phase expected);

    /// @notice The phase ended at `deadline`: call advance.
    error PhaseOver(uint64 deadline);

    /// @notice Not everyone has acted, and the phase lasts until `deadline`: call advance after that.
    error PhaseLasts(uint64 deadline);

    /// @notice `account` does not have seat `seat`, or has kept it in a move and has to stake here before it deals.
    error NotSeated(address account, uint8 seat);

    /// @notice Seat `seat` has already done this in this attempt.
    error AlreadyDone(uint8 seat);

    /// @notice The receiving key is not a point of the subgroup, or is infinity.
    error InvalidReceivingKey();

    /// @notice A dealing must be posted directly, by an account without code, so that its bytes are in the
    /// transaction's input.
    error IndirectCall(address sender);

    /// @notice The format requires `expected` bytes, not `actual`.
    error InvalidLength(uint256 actual, uint256 expected);

    /// @notice The one-time key with this hash was used before: make a new dealing with another key.
    error EphemeralKeyUsed(bytes32 ephemeralHash);

    /// @notice The first commitment of a dealing for new keys does not match C_0 of the proof: x, y or flags differ.
    error ConstantMismatch();

    /// @notice The dealing's proof of knowledge is not valid for this mesh, ceremony, attempt and dealer.
    error InvalidDealingProof();

    /// @notice The two C_0 are not the verification keys of `dealer` under `verificationRoot`.
    error NotTheDealersShare(uint8 dealer, bytes32 verificationRoot);

    /// @notice `dealer` has no valid dealing: none was accepted, or it was already proved bad.
    error NoDealing(uint8 dealer);

    /// @notice One-time key, commitments, sealed share or path do not match the dealing of `dealer`.
    error DealingMismatch(uint8 dealer);

    /// @notice This is not the receiving key with which `receiver` accepted.
    error ReceivingKeyMismatch(uint8 receiver);

    /// @notice The proof that S = k * E is not valid.
    error InvalidOpeningProof();

    /// @notice The hint does not match commitment `index`. If no hint does, report the commitment as malformed.
    error InvalidHint(uint256 index);

    /// @notice Commitment `index` decodes, or the witness does not prove the contrary.
    error NotMalformed(uint256 index);

    /// @notice The outcome is for the dealings `given`, but the good dealings are `good`.
    error DealingsChanged(uint40 given, uint40 good);

    /// @notice `actual` receivers acknowledged this outcome; `needed` are required.
    error TooFewAcknowledgements(uint256 actual, uint256 needed);

    // ---------------------------------------------------------------- calls

    /// @notice Starts the first key generation. Anyone may call it once the first `committeeSize` members of the
    /// genesis list are registered and eligible; these are invited. The others are reserves: they replace absent
    /// members, in list order, from `certificatePeriodSeconds` after the genesis on. So nobody gets the keys by
    /// registering first.
    /// @return ceremony Number of the ceremony, from 1.
    function startKeyGeneration() external returns (uint64 ceremony);

    /// @notice Starts the resharing to the committee that {IRotation} drew. Anyone may call it once the beacon of the
    /// turn is posted. The committee in office deals. A drawn candidate that does not accept is replaced by the next
    /// one of the same permutation.
    /// @return ceremony Number of the ceremony.
    function startResharing() external returns (uint64 ceremony);

    /// @notice Starts a key replacement. Only {generations} may call it, after verifying that the swarm or the root CA
    /// authorised it. Only the members that {generations} names are invited, n - f of them are enough, and there is one
    /// attempt.
    /// @param abandons Whether to abandon a running ceremony.
    /// @return ceremony Number of the ceremony.
    function startRekey(bool abandons) external returns (uint64 ceremony);

    /// @notice Accepts the invitation at position `seat`, and publishes the one-time key to which shares are encrypted.
    function accept(uint64 ceremony, uint32 attempt, uint8 seat, BLS12381.G1Point calldata key) external;

    /// @notice Posts the dealing of seat `seat`, packed, integers big-endian: E.x 48 | E.y 48 | c 32 | s_E 32 | for new
    /// keys C_0.y 48 | s_0 32 | t * 48 G1 commitments | t * 32 Ed25519 commitments | n * 64 sealed shares in seat
    /// order, zeros for an empty seat.
    /// @param opening Resharing: Merkle path of the dealer's verification keys, which must be its two C_0. Otherwise
    ///   empty.
    function deal(
        uint64 ceremony,
        uint32 attempt,
        uint8 seat,
        bytes calldata dealing,
        bytes32[] calldata opening
    ) external;

    /// @notice Opens the share from `dealer` to the caller, at seat `receiver`, and judges it: a bad share slashes the
    /// dealer (BadDealing), a good one the caller (BadComplaint). Reverts if the opening itself is not valid.
    /// @dev A G1 share is good iff it is below r and share * G = sum of receiver^k C_k; an Ed25519 share iff it is
    /// below L and 8 * share * B = 8 * sum of receiver^k C_k.
    function complain(
        uint64 ceremony,
        uint32 attempt,
        uint8 dealer,
        uint8 receiver,
        Defect defect,
        Opening calldata opening
    ) external;

    /// @notice Proves that a commitment of `dealer` does not decode, which slashes the dealer (BadDealing). Anyone may
    /// call it. A G1 commitment decodes iff it is the canonical encoding of a point of the subgroup (infinity
    /// included); an Ed25519 commitment iff RFC 8032, section 5.1.3 decodes it (y below the prime; points of small
    /// order are allowed, because the cofactor clears them).
    function malformed(
        uint64 ceremony,
        uint32 attempt,
        uint8 dealer,
        Defect defect,
        Malformation calldata malformation
    ) external;

    /// @notice Confirms that the caller, at seat `receiver`, has stored both combined shares of this outcome on disk,
    /// and has no complaint. During Complain, the outcome is that of the `dealersNeeded` lowest dealings that are good
    /// so far, and a disqualification voids every acknowledgement. Complain ends early when all receivers have
    /// acknowledged.
    /// @param dealings Dealers whose dealing is good as far as the caller knows. Reverts with {DealingsChanged} if
    /// another was disqualified meanwhile: the acknowledgement would be void, and the caller could not give another.
    /// @param outcomeHash keccak256(abi.encode(qualifiedHash, verificationRoot, keccak256(blsKey), edKey)).
    function acknowledge(
        uint64 ceremony,
        uint32 attempt,
        uint8 receiver,
        uint40 dealings,
        bytes32 outcomeHash
    ) external;

    /// @notice Puts the committee into office. Anyone may call it with n - f acknowledgements of this outcome, and the
    /// swarm signature by the new shares over the statement Activation; otherwise it reverts with
    /// InvalidSwarmSignature(digest) of {ISwarmStatements}. Only {generations} may activate a key replacement, after
    /// its own checks.
    function activate(
        uint64 ceremony,
        uint32 attempt,
        Outcome calldata outcome,
        BLS12381.G2Point calldata signature
    ) external;

    /// @notice Ends the current phase: after its deadline, or at once when everyone has acted (all invited accepted;
    /// all dealt; all receivers acknowledged). Anyone may call it. Acknowledge ends with {activate}, or here, as a
    /// failure.
    /// - Accept: the next candidates replace absent ones. When none is left, those that missed their window are invited
    ///   again, in the same order, if they are still eligible. After that n - f acceptances are enough, except in a key
    ///   generation whose reserves still have to wait.
    /// - Deal: dealers without a dealing are slashed (MissingDealing), once per ceremony.
    function advance(uint64 ceremony) external;

    // ---------------------------------------------------------------- views

    /// @notice The contract that puts the committee and its keys into office.
    function groupKeys() external view returns (IGroupKeys);

    /// @notice The registry of candidates, which slashes offenders.
    function registry() external view returns (IValidatorRegistry);

    /// @notice The contract that draws the committee for a resharing.
    function rotation() external view returns (IRotation);

    /// @notice The {IGenerations} contract. This contract deployed it with nonce 1, so its address can be derived.
    function generations() external view returns (address);

    /// @notice Number of the newest ceremony; 0 before the first.
    function current() external view returns (uint64 ceremony);

    /// @notice Whether `account` accepted a seat in the current attempt of a ceremony that is running.
    function isSeated(address account) external view returns (bool);

    /// @notice Whether the newest ceremony is in Accept, has run out of candidates, and has invited the absent ones
    /// again.
    function isSecondRound() external view returns (bool);

    /// @notice State of the newest ceremony. This view and those below revert with {WrongCeremony} for any other.
    function statusOf(uint64 ceremony) external view returns (Status memory);

    /// @notice During Accept: the invited accounts by place, 1..n, zero if there is no candidate. Later: the seated
    /// accounts.
    function receiversOf(uint64 ceremony) external view returns (address[] memory accounts);

    /// @notice keccak256 of the 128-byte key with which `seat` (during Accept: a place) was accepted; zero if it was
    /// not.
    function receivingKeyHash(uint64 ceremony, uint8 seat) external view returns (bytes32);
}
