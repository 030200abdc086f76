// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {Generations} from "./Generations.sol";
import {IGenerations} from "./interfaces/IGenerations.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {IKeyCeremony} from "./interfaces/IKeyCeremony.sol";
import {IRotation} from "./interfaces/IRotation.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {IValidatorRegistry} from "./interfaces/IValidatorRegistry.sol";
import {Quorum} from "./libraries/Quorum.sol";
import {Seats} from "./libraries/Seats.sol";
import {MeshContract} from "./MeshContract.sol";

/// @title Invitations, replacements and seats of a key ceremony
/// @notice Candidates are invited in this order:
/// - key generation: the genesis list, at first without its reserve candidates;
/// - resharing: the order drawn for this rotation, then the candidates without a weight;
/// - key replacement: only the members that {IGenerations} names.
///
/// Candidates that made an attempt fail are invited last in all later attempts.
abstract contract CeremonyInvitations is MeshContract, IKeyCeremony {
    using Seats for uint40;

    /// @dev Only one ceremony runs at a time, and it reuses the storage of the last one: overwriting costs a quarter of
    /// new storage. Values of earlier ceremonies and attempts remain, and only `status` says which are valid. Receivers
    /// above `status.seats` belong to a larger, earlier ceremony.
    struct Ceremony {
        Status status;
        /// Two bitmaps of candidates, indexed by rank (position in the invitation order). The first marks candidates
        /// invited in this attempt, so that none is invited twice while others wait. The second marks candidates that
        /// made an earlier attempt fail.
        uint256 invitedRanks;
        uint256 failedRanks;
        /// Dealers slashed for a missing dealing in this ceremony, as bits: by seat in a resharing, otherwise by rank.
        uint256 slashedDealers;
        /// The attempt ({_attemptId}) in which candidates are invited for the second time.
        uint256 secondRound;
        mapping(uint256 seat => Receiver) receivers;
        /// Hashes of the one-time receiving keys, indexed by {Receiver-place}.
        mapping(uint256 place => bytes32 keyHash) receivingKeys;
    }

    /// @dev `place` is the position in the invitation list that the account accepted. It does not change when the final
    /// seat numbers are assigned.
    struct Receiver {
        address account;
        uint8 rank;
        uint8 place;
    }

    /// @dev Only this many candidates can be invited, because their ranks are stored in 256-bit bitmaps.
    uint256 private constant MAXIMUM_CANDIDATES = 256;
    /// @dev {_findEligible} reads candidates in ranges that grow by this factor.
    uint256 private constant RANGE_GROWTH = 8;

    /// @inheritdoc IKeyCeremony
    IGroupKeys public immutable groupKeys;
    /// @inheritdoc IKeyCeremony
    IValidatorRegistry public immutable registry;
    /// @inheritdoc IKeyCeremony
    IRotation public immutable rotation;
    /// @inheritdoc IKeyCeremony
    address public immutable generations;

    /// @dev A successor starts its ceremony numbers this far above the predecessor's, where ceremonies continue during
    /// a move. Numbers must not repeat, because members store their shares by ceremony number.
    uint24 private constant NUMBERS_SKIPPED = 10_000;

    /// @dev The last attempt that doubles the length of phases, to eight times that of the first attempt.
    uint256 private constant LAST_DOUBLING = 4;

    Ceremony internal _ceremony;

    /// @dev Deploys {Generations} first, so its address can be derived from this contract's address and the genesis
    /// need not list it.
    constructor(
        ITrustAnchor anchor_,
        IGroupKeys groupKeys_,
        IValidatorRegistry registry_,
        IRotation rotation_
    ) MeshContract(anchor_, anchor_.meshId(), anchor_.predecessor()) {
        groupKeys = groupKeys_;
        registry = registry_;
        rotation = rotation_;
        generations = address(new Generations(anchor_, groupKeys_, this, registry_));
        if (_predecessor == address(0)) return;
        _ceremony.status.ceremony = uint24(IKeyCeremony(_predecessor).current()) + NUMBERS_SKIPPED;
    }

    function _counterpart(ITrustAnchor otherAnchor) internal view override returns (address) {
        return otherAnchor.ceremony();
    }

    /// @inheritdoc IKeyCeremony
    function current() external view returns (uint64) {
        return _ceremony.status.ceremony;
    }

    /// @inheritdoc IKeyCeremony
    function statusOf(uint64 ceremony) external view returns (Status memory) {
        return _requireNewest(ceremony).status;
    }

    /// @inheritdoc IKeyCeremony
    function receiversOf(uint64 ceremony) external view returns (address[] memory) {
        return _receiverAccounts(_requireNewest(ceremony));
    }

    /// @inheritdoc IKeyCeremony
    function receivingKeyHash(uint64 ceremony, uint8 seat) external view returns (bytes32) {
        Ceremony storage c = _requireNewest(ceremony);
        return c.status.accepted.has(seat) ? c.receivingKeys[c.receivers[seat].place] : bytes32(0);
    }

    /// @inheritdoc IKeyCeremony
    function isSeated(address account) external view returns (bool) {
        Status memory status = _ceremony.status;
        if (!_isUnderWay(status.phase)) return false;
        for (uint256 seat = 1; seat <= status.seats; seat++) {
            if (status.accepted.has(seat) && _ceremony.receivers[seat].account == account) return true;
        }
        return false;
    }

    /// @inheritdoc IKeyCeremony
    function isSecondRound() public view returns (bool) {
        return _ceremony.status.phase == Phase.Accept && _ceremony.secondRound == _attemptId();
    }

    /// @dev Identifies the newest attempt among those of all ceremonies.
    function _attemptId() internal view returns (uint256) {
        return (uint256(_ceremony.status.ceremony) << 24) | _ceremony.status.attempt;
    }

    /// @dev Reverts unless `ceremony` is the newest ceremony. Earlier ceremonies are available only from events.
    function _requireNewest(uint64 ceremony) internal view returns (Ceremony storage) {
        uint64 newest = _ceremony.status.ceremony;
        if (ceremony != newest || ceremony == 0) revert WrongCeremony(ceremony, newest);
        return _ceremony;
    }

    /// @return invited Number of candidates invited.
    function _startAttempt(Ceremony storage c, uint64 ceremony) internal returns (uint256 invited) {
        Status storage status = c.status;
        uint32 attempt = ++status.attempt;
        // A network or machine that was too slow for one attempt gets more time in the next.
        if (attempt > 1 && attempt <= LAST_DOUBLING) status.phaseSeconds *= 2;
        (status.accepted, status.dealers) = (0, 0);
        (status.dealt, status.disqualified, status.acknowledged) = (0, 0, 0);
        (status.refuted, status.counted) = (0, 0);
        c.invitedRanks = 0;
        invited = _inviteNext(c, true);
        uint64 deadline = _enterPhase(c, Phase.Accept);
        emit Invited(ceremony, attempt, _receiverAccounts(c), deadline);
    }

    /// @dev Invites the next candidates, by rank, to the seats that nobody has accepted. Candidates that made an
    /// attempt fail come last.
    /// @param isNew True at the start of an attempt or of a further round. The open seats then still contain accounts
    /// that are not in `invitedRanks`. All are replaced or erased, because such an account may get another seat.
    /// @return invited Number of newly invited candidates.
    function _inviteNext(Ceremony storage c, bool isNew) internal returns (uint256 invited) {
        (uint256 invitedRanks, uint256 failedRanks) = (c.invitedRanks, c.failedRanks);
        uint256 seats = c.status.seats;
        uint40 accepted = c.status.accepted;
        Kind kind = c.status.kind;
        Receiver[] memory next = new Receiver[](seats - accepted.count());
        uint256 found = _findEligible(next, 0, kind, ~(invitedRanks | failedRanks));
        if (found < next.length) found = _findEligible(next, found, kind, failedRanks & ~invitedRanks);

        for (uint256 seat = 1; seat <= seats; seat++) {
            if (accepted.has(seat)) continue;
            Receiver memory holder = c.receivers[seat];
            if (invited == found) {
                if (!isNew) break;
                if (holder.account != address(0)) delete c.receivers[seat];
                continue;
            }

            if (!isNew && holder.account != address(0)) failedRanks |= 1 << holder.rank;
            Receiver memory receiver = next[invited++];
            receiver.place = uint8(seat);
            c.receivers[seat] = receiver;
            invitedRanks |= 1 << receiver.rank;
        }
        (c.invitedRanks, c.failedRanks) = (invitedRanks, failedRanks);
    }

    /// @dev Marks the receivers to be invited last after an attempt that was not activated. Those that did not
    /// acknowledge are at fault if acknowledgements are missing. Otherwise some receivers have acknowledged a wrong
    /// outcome or withheld their signatures, and the contract cannot tell which: the first attempts then replace all
    /// receivers. Later attempts replace one at a time, so that every run of consecutive candidates gets its turn. One
    /// of these runs has at most f faulty candidates if fewer than a third of all are faulty.
    function _blameReceivers(Ceremony storage c, Status memory status) internal {
        bool isUnexplained = status.acknowledged.count() >= Quorum.acknowledgements(status.seats);
        uint256 blamed = _ranksOf(c, isUnexplained ? status.accepted : status.accepted.without(status.acknowledged));
        uint256 failed = c.failedRanks;
        // Forget earlier failures if they would lead to the same invitations again.
        if (blamed & ~failed == 0) failed = 0;
        blamed &= ~failed;
        unchecked {
            // Keeps the lowest bit.
            if (isUnexplained && status.attempt > LAST_DOUBLING) blamed &= ~(blamed - 1);
        }
        c.failedRanks = failed | blamed;
    }

    /// @dev Appends eligible candidates to `next`, from position `found` on, among those whose ranks are in the bitmap
    /// `ranks`. Reads ranges of growing length, so that the cost stays linear where few are eligible.
    function _findEligible(
        Receiver[] memory next,
        uint256 found,
        Kind kind,
        uint256 ranks
    ) private view returns (uint256) {
        uint256 rank = 0;
        for (uint256 step = next.length; found < next.length; step *= RANGE_GROWTH) {
            while (rank < MAXIMUM_CANDIDATES && (ranks >> rank) & 1 == 0) rank++;
            if (rank == MAXIMUM_CANDIDATES) break;
            address[] memory range = _candidatesFrom(kind, rank, step);
            if (range.length == 0) break;
            // The zero address is never eligible, so the registry skips candidates outside `ranks`.
            for (uint256 i = 0; i < range.length; i++) if ((ranks >> (rank + i)) & 1 == 0) range[i] = address(0);
            uint256 eligible = registry.eligibleAmong(range);
            for (uint256 i = 0; i < range.length && found < next.length; i++) {
                if ((eligible >> i) & 1 == 1) next[found++] = Receiver(range[i], uint8(rank + i), 0);
            }
            rank += range.length;
        }
        return found;
    }

    /// @dev Up to `count` candidates from `rank` on in the order of invitation; empty at its end.
    function _candidatesFrom(Kind kind, uint256 rank, uint256 count) private view returns (address[] memory range) {
        if (rank + count > MAXIMUM_CANDIDATES) count = MAXIMUM_CANDIDATES - rank;
        if (kind == Kind.Resharing) {
            range = rotation.drawn(rank, count);
            if (range.length != 0) return range;
            // After the drawn candidates come the undrawn candidates, such as accounts admitted since the weights were
            // frozen. A mesh that lost most drawn candidates can then still fill its seats.
            rank -= rotation.drawn(0, rank).length;
            range = rotation.undrawn(rank + count);
        } else {
            range = kind == Kind.KeyReplacement ? _replacementMembers() : registry.candidates();
        }
        // At first only the first `committeeSize` genesis members are invited, even if reserve candidates registered
        // earlier.
        uint256 length =
            kind == Kind.KeyGeneration && _mustReservesWait() ? anchor.parameters().committeeSize : range.length;
        if (rank > length) rank = length;
        if (count > length - rank) count = length - rank;
        // Drops the first `rank` elements in place: the new length overwrites the element before, which is not read
        // again.
        assembly ("memory-safe") {
            range := add(range, shl(5, rank))
            mstore(range, count)
        }
    }

    /// @dev Whether it is too early to invite the reserves: the genesis members after the first `committeeSize`.
    function _mustReservesWait() internal view returns (bool) {
        return block.timestamp <= anchor.start() + anchor.parameters().certificatePeriodSeconds;
    }

    /// @dev Moves those who accepted to the first seats, in ascending order of account, and empties the other seats.
    function _assignSeats(Ceremony storage c, Status memory status) internal returns (address[] memory accounts) {
        uint256 count = status.accepted.count();
        accounts = new address[](count);
        Receiver[] memory sorted = new Receiver[](count);
        uint256 filled = 0;
        for (uint256 seat = 1; seat <= status.seats; seat++) {
            if (!status.accepted.has(seat)) continue;
            Receiver memory receiver = c.receivers[seat];
            uint256 place = filled++;
            for (; place > 0 && sorted[place - 1].account > receiver.account; place--) {
                sorted[place] = sorted[place - 1];
            }
            sorted[place] = receiver;
        }
        for (uint256 seat = 1; seat <= status.seats; seat++) {
            if (seat <= filled) {
                c.receivers[seat] = sorted[seat - 1];
                accounts[seat - 1] = sorted[seat - 1].account;
            } else {
                delete c.receivers[seat];
            }
        }
        c.status.accepted = Seats.firstOf(count);
    }

    /// @dev Enters a phase, or restarts it.
    function _enterPhase(Ceremony storage c, Phase phase) internal returns (uint64 deadline) {
        deadline = uint64(block.timestamp) + c.status.phaseSeconds;
        (c.status.phase, c.status.deadline) = (phase, uint40(deadline));
    }

    function _isUnderWay(Phase phase) internal pure returns (bool) {
        return phase != Phase.None && phase < Phase.Active;
    }

    /// @dev The account invited to `seat`, or seated there; zero if there is none.
    function _receiverAt(Ceremony storage c, uint256 seat) internal view returns (address) {
        return seat > c.status.seats ? address(0) : c.receivers[seat].account;
    }

    /// @dev The dealer at `seat`, zero if there is none: a member in office in a resharing, otherwise a receiver.
    function _dealerAt(Ceremony storage c, bool isResharing, uint8 seat) internal view returns (address) {
        return isResharing ? groupKeys.dealerAt(seat) : _receiverAt(c, seat);
    }

    /// @dev Seats of the committee in office. The call is made in one place to keep the contract below the code size
    /// limit.
    function _seatsInOffice() internal view returns (uint256) {
        return groupKeys.seats();
    }

    /// @dev The members that a key replacement invites.
    function _replacementMembers() internal view returns (address[] memory) {
        return IGenerations(generations).members();
    }

    /// @dev Returns the bitmap of occupied dealer seats. In a resharing the current committee may have empty seats,
    /// which are looked up only if dealings are missing.
    function _dealerSeats(Status memory status) internal view returns (uint40 dealers) {
        uint40 all = Seats.firstOf(status.dealers);
        if (status.kind != Kind.Resharing || status.dealt == all) return all;
        address[] memory committee = groupKeys.committee();
        for (uint256 i = 0; i < committee.length; i++) if (committee[i] != address(0)) dealers = dealers.with(i + 1);
    }

    /// @dev Ranks of the receivers at `seats`, as a bitmap.
    function _ranksOf(Ceremony storage c, uint40 seats) internal view returns (uint256 ranks) {
        for (uint256 seat = 1; seat <= c.status.seats; seat++) {
            if (seats.has(seat) && c.receivers[seat].account != address(0)) ranks |= 1 << c.receivers[seat].rank;
        }
    }

    /// @dev Accounts by seat; zero for an empty seat.
    function _receiverAccounts(Ceremony storage c) internal view returns (address[] memory accounts) {
        accounts = new address[](c.status.seats);
        for (uint256 i = 0; i < accounts.length; i++) accounts[i] = c.receivers[i + 1].account;
    }
}
