// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {CeremonyInvitations} from "./CeremonyInvitations.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {IKeyCeremony} from "./interfaces/IKeyCeremony.sol";
import {IRotation} from "./interfaces/IRotation.sol";
import {ISwarmStatements} from "./interfaces/ISwarmStatements.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {IValidatorRegistry} from "./interfaces/IValidatorRegistry.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {CeremonyJudge} from "./libraries/CeremonyJudge.sol";
import {Dealing} from "./libraries/Dealing.sol";
import {Quorum} from "./libraries/Quorum.sol";
import {Seats} from "./libraries/Seats.sol";
import {Statements} from "./libraries/Statements.sol";

/// @title Implements {IKeyCeremony}: accepts keys, dealings, complaints and acknowledgements, and changes phases
/// @dev Loops run over seats (at most 32) and candidates (at most 256), so that every phase fits into one transaction.
/// Only precompiles and contracts of the mesh are called, so no member can make a call fail.
contract KeyCeremony is CeremonyInvitations {
    using Seats for uint40;

    /// @dev Mask of the count in {_firstOutcome}.
    uint256 private constant MAXIMUM_COUNT = 0xff;

    /// @dev {Dealing-record} of each dealing, indexed by the hash of its one-time key. A single storage word prevents
    /// reuse of the key and commits to the dealer and the contents.
    mapping(bytes32 ephemeralHash => bytes32 record) private _dealings;
    /// @dev Counts acknowledgements of the first outcome acknowledged since the last disqualification, normally the
    /// only outcome. The upper 248 bits are from its {_acknowledgementKey}, and the lower 8 are the count. Reusing this
    /// slot costs a quarter of new storage.
    uint256 private _firstOutcome;
    /// @dev Acknowledgements of all other outcomes.
    mapping(bytes32 key => uint256 count) private _otherOutcomes;

    constructor(
        ITrustAnchor anchor_,
        IGroupKeys groupKeys_,
        IValidatorRegistry registry_,
        IRotation rotation_
    ) CeremonyInvitations(anchor_, groupKeys_, registry_, rotation_) {}

    // ---------------------------------------------------------------- start and accept

    /// @inheritdoc IKeyCeremony
    function startKeyGeneration() external returns (uint64 ceremony) {
        if (anchor.start() == 0) revert ITrustAnchor.GenesisMissing();
        uint64 generation = groupKeys.generation();
        if (generation != 0) revert KeysExist(generation);
        uint8 seats = anchor.parameters().committeeSize;
        uint256 invited;
        (ceremony, invited) = _start(Kind.KeyGeneration, seats, seats);
        if (invited < seats) revert TooFewCandidates(invited, seats);
    }

    /// @inheritdoc IKeyCeremony
    function startResharing() external returns (uint64 ceremony) {
        (, uint8 seats) = rotation.due();
        (ceremony, ) = _start(Kind.Resharing, seats, _seatsInOffice());
    }

    /// @inheritdoc IKeyCeremony
    function startRekey(bool abandons) external returns (uint64 ceremony) {
        _requireGenerations();
        Status storage status = _ceremony.status;
        if (abandons && _isUnderWay(status.phase)) {
            emit AttemptFailed(status.ceremony, status.attempt, status.phase);
            status.phase = Phase.Abandoned;
        }
        uint256 seats = _replacementMembers().length;
        (ceremony, ) = _start(Kind.KeyReplacement, uint8(seats), seats);
    }

    /// @dev Starts a ceremony, unless one is running.
    function _start(Kind kind, uint8 seats, uint256 dealers) private returns (uint64 ceremony, uint256 invited) {
        Ceremony storage c = _ceremony;
        Status storage status = c.status;
        if (_isUnderWay(status.phase)) revert CeremonyRunning(status.ceremony);

        ceremony = ++status.ceremony;
        // Reset the phase length, which is unset or was doubled by retries of the previous ceremony.
        if (status.attempt != 1) status.phaseSeconds = anchor.parameters().phaseSeconds;
        (status.attempt, c.failedRanks, c.slashedDealers) = (0, 0, 0);
        (status.kind, status.seats) = (kind, seats);
        status.threshold = uint8(Quorum.threshold(seats));
        status.dealersNeeded = uint8(Quorum.threshold(dealers));
        emit CeremonyStarted(ceremony, kind, seats, status.threshold);
        invited = _startAttempt(c, ceremony);
    }

    /// @inheritdoc IKeyCeremony
    function accept(uint64 ceremony, uint32 attempt, uint8 seat, BLS12381.G1Point calldata key) external {
        Ceremony storage c = _requireRunning(ceremony, attempt, Phase.Accept);
        _requireReceiver(c, seat);
        if (c.status.accepted.has(seat)) revert AlreadyDone(seat);
        if (!BLS12381.isValidPublicKey(key)) revert InvalidReceivingKey();

        c.receivingKeys[seat] = keccak256(abi.encode(key));
        c.status.accepted = c.status.accepted.with(seat);
        emit Accepted(ceremony, attempt, msg.sender, key);
    }

    // ---------------------------------------------------------------- deal

    /// @inheritdoc IKeyCeremony
    function deal(
        uint64 ceremony,
        uint32 attempt,
        uint8 seat,
        bytes calldata dealing,
        bytes32[] calldata opening
    ) external {
        Ceremony storage c = _requireRunning(ceremony, attempt, Phase.Deal);
        Status storage status = c.status;
        // Cache these fields, which the compiler would otherwise reload from storage after each external call.
        (uint256 seats, uint256 threshold, uint256 dealers, bool isResharing) = (
            status.seats,
            status.threshold,
            status.dealers,
            status.kind == Kind.Resharing
        );
        if (_dealerAt(c, isResharing, seat) != msg.sender) revert NotSeated(msg.sender, seat);
        if (status.dealt.has(seat)) revert AlreadyDone(seat);
        // Require a direct call: the dealing is not stored, so members must be able to read it from the transaction's
        // input.
        if (msg.sender != tx.origin || msg.sender.code.length != 0) revert IndirectCall(msg.sender);

        Dealing.Digest memory digest = Dealing.check(
            dealing,
            _meshId,
            abi.encodePacked(address(this), ceremony, attempt, seat),
            threshold,
            seats,
            isResharing
        );
        if (isResharing) _requireOwnShare(dealing, threshold, seat, dealers, opening);
        else if (opening.length != 0) revert InvalidLength(opening.length, 0);
        if (_dealings[digest.ephemeralHash] != 0) revert EphemeralKeyUsed(digest.ephemeralHash);

        _dealings[digest.ephemeralHash] = Dealing.record(
            ceremony,
            attempt,
            seat,
            digest.g1Hash,
            digest.edHash,
            digest.sealedRoot
        );
        status.dealt = status.dealt.with(seat);
        emit Dealt(ceremony, attempt, seat, digest.ephemeralHash, digest.g1Hash, digest.edHash, digest.sealedRoot);
    }

    // ---------------------------------------------------------------- complain

    /// @inheritdoc IKeyCeremony
    function complain(
        uint64 ceremony,
        uint32 attempt,
        uint8 dealer,
        uint8 receiver,
        Defect defect,
        Opening calldata opening
    ) external {
        Ceremony storage c = _requireRunning(ceremony, attempt, Phase.Complain);
        _requireReceiver(c, receiver);
        CeremonyJudge.Case memory subject = _caseOf(
            c,
            ceremony,
            attempt,
            dealer,
            defect,
            keccak256(abi.encode(opening.ephemeralKey))
        );
        subject.receiver = receiver;
        subject.receivingKeyHash = c.receivingKeys[c.receivers[receiver].place];

        if (CeremonyJudge.isShareGood(subject, opening)) {
            c.status.refuted = c.status.refuted.with(receiver);
            emit ComplaintRefuted(ceremony, attempt, dealer, receiver, defect);
            _slash(msg.sender, IValidatorRegistry.Offence.BadComplaint);
        } else {
            emit ComplaintUpheld(ceremony, attempt, dealer, receiver, defect);
            _disqualify(c, dealer);
        }
    }

    /// @inheritdoc IKeyCeremony
    function malformed(
        uint64 ceremony,
        uint32 attempt,
        uint8 dealer,
        Defect defect,
        Malformation calldata malformation
    ) external {
        Ceremony storage c = _requireRunning(ceremony, attempt, Phase.Complain);
        CeremonyJudge.expectMalformed(
            _caseOf(c, ceremony, attempt, dealer, defect, malformation.ephemeralHash),
            malformation
        );

        emit CommitmentMalformed(ceremony, attempt, dealer, defect, malformation.index);
        _disqualify(c, dealer);
    }

    // ---------------------------------------------------------------- acknowledge and activate

    /// @inheritdoc IKeyCeremony
    function acknowledge(
        uint64 ceremony,
        uint32 attempt,
        uint8 receiver,
        uint40 dealings,
        bytes32 outcomeHash
    ) external {
        // Receivers may acknowledge in both phases.
        Phase phase = _ceremony.status.phase == Phase.Complain ? Phase.Complain : Phase.Acknowledge;
        Ceremony storage c = _requireRunning(ceremony, attempt, phase);
        _requireReceiver(c, receiver);
        if (c.status.acknowledged.has(receiver)) revert AlreadyDone(receiver);
        uint40 good = _goodDealings();
        if (dealings != good) revert DealingsChanged(dealings, good);

        _countAcknowledgement(_acknowledgementKey(ceremony, attempt, good, outcomeHash), c.status.acknowledged == 0);
        c.status.acknowledged = c.status.acknowledged.with(receiver);
        emit Acknowledged(ceremony, attempt, receiver, outcomeHash);
    }

    /// @inheritdoc IKeyCeremony
    function activate(
        uint64 ceremony,
        uint32 attempt,
        Outcome calldata outcome,
        BLS12381.G2Point calldata signature
    ) external {
        Ceremony storage c = _requireRunning(ceremony, attempt, Phase.Acknowledge);
        bytes32 qualifiedHash = _qualifiedHash(ceremony, c.status);
        bytes32 blsKeyHash = keccak256(abi.encode(outcome.blsKey));
        bytes32 outcomeHash = keccak256(abi.encode(qualifiedHash, outcome.verificationRoot, blsKeyHash, outcome.edKey));
        uint256 count = _acknowledgementsOf(_acknowledgementKey(ceremony, attempt, _goodDealings(), outcomeHash));
        uint256 needed = Quorum.acknowledgements(c.status.seats);
        if (count < needed) revert TooFewAcknowledgements(count, needed);

        Kind kind = c.status.kind;
        // {IGenerations} has checked what a re-key or a recovery requires.
        if (kind == Kind.KeyReplacement) _requireGenerations();
        uint64 generation = groupKeys.generation() + (kind == Kind.Resharing ? 0 : 1);
        uint64 epoch = groupKeys.epoch() + 1;
        bytes32 digest = _digest(
            Statements.activation(generation, epoch, qualifiedHash, outcome.verificationRoot, blsKeyHash, outcome.edKey)
        );
        if (!CeremonyJudge.isSigned(outcome.blsKey, digest, signature)) {
            revert ISwarmStatements.InvalidSwarmSignature(digest);
        }

        c.status.phase = Phase.Active;
        emit Activated(ceremony, attempt, generation, epoch, outcomeHash, outcome);
        groupKeys.setOffice(
            IGroupKeys.Office({
                generation: generation,
                epoch: epoch,
                ceremony: ceremony,
                blsKey: outcome.blsKey,
                edKey: outcome.edKey,
                verificationRoot: outcome.verificationRoot,
                committee: _receiverAccounts(c)
            })
        );
    }

    // ---------------------------------------------------------------- progress

    /// @inheritdoc IKeyCeremony
    function advance(uint64 ceremony) external {
        Ceremony storage c = _requireNewest(ceremony);
        Phase phase = c.status.phase;
        if (phase == Phase.Accept) _endAccept(c, ceremony);
        else if (phase == Phase.Deal) _endDeal(c, ceremony);
        else if (phase == Phase.Complain) _endComplain(c, ceremony);
        else if (phase == Phase.Acknowledge) _endAcknowledge(c, ceremony);
        else revert WrongPhase(phase, Phase.Accept);
    }

    function _endAccept(Ceremony storage c, uint64 ceremony) private {
        Status memory status = c.status;
        uint256 accepted = status.accepted.count();
        if (accepted < status.seats) {
            _requirePhaseOver(status);
            // An empty seat stays empty for the whole epoch, so wait until the reserve candidates may be invited.
            bool mustReservesWait =
                status.kind == Kind.KeyGeneration && registry.candidateCount() > status.seats && _mustReservesWait();
            bool isEnough = !mustReservesWait && accepted >= Quorum.acknowledgements(status.seats);
            bool isAgain = isSecondRound();
            if (!isEnough || !isAgain) {
                if (_inviteNext(c, false) == 0) {
                    if (isAgain && status.kind == Kind.KeyReplacement) {
                        return _failAttempt(c, ceremony, status, 0);
                    }
                    // No candidate is left. An absence of seconds must not leave a seat empty for a whole epoch, so
                    // candidates that missed their window are invited again, in the same order.
                    if (!mustReservesWait) c.secondRound = _attemptId();
                    c.failedRanks |= _ranksOf(c, Seats.firstOf(status.seats).without(status.accepted));
                    c.invitedRanks = _ranksOf(c, status.accepted);
                    _inviteNext(c, true);
                }
                uint64 window = _enterPhase(c, Phase.Accept);
                emit Invited(ceremony, status.attempt, _receiverAccounts(c), window);
                return;
            }
        }

        address[] memory accounts = _assignSeats(c, status);
        c.status.dealers = uint8(status.kind == Kind.Resharing ? _seatsInOffice() : accepted);
        uint64 deadline = _enterPhase(c, Phase.Deal);
        emit Seated(ceremony, status.attempt, accounts, deadline);
    }

    function _endDeal(Ceremony storage c, uint64 ceremony) private {
        Status memory status = c.status;
        uint40 missing = _dealerSeats(status).without(status.dealt);
        if (missing != 0) {
            _requirePhaseOver(status);
            _slashMissingDealers(c, status, missing);
        }
        if (status.dealt.count() < status.dealersNeeded) return _failAttempt(c, ceremony, status, missing);

        uint64 deadline = _enterPhase(c, Phase.Complain);
        emit Dealings(ceremony, status.attempt, status.dealt, deadline);
    }

    /// @dev Slashes the dealers at `missing` that were not yet slashed in this ceremony: an outage costs the same
    /// however many attempts it spans.
    function _slashMissingDealers(Ceremony storage c, Status memory status, uint40 missing) private {
        bool isResharing = status.kind == Kind.Resharing;
        uint256 slashed = c.slashedDealers;
        for (uint8 seat = 1; seat <= status.dealers; seat++) {
            if (!missing.has(seat)) continue;
            // Dealers of a resharing are members in office, who keep their seats. Receivers get new seats in each
            // attempt.
            uint256 bit = 1 << (isResharing ? seat : c.receivers[seat].rank);
            if (slashed & bit != 0) continue;
            slashed |= bit;
            _slash(_dealerAt(c, isResharing, seat), IValidatorRegistry.Offence.MissingDealing);
        }
        c.slashedDealers = slashed;
    }

    function _endComplain(Ceremony storage c, uint64 ceremony) private {
        Status memory status = c.status;
        if (status.acknowledged != status.accepted) _requirePhaseOver(status);
        uint40 good = _goodDealings();
        if (good.count() < status.dealersNeeded) {
            return _failAttempt(c, ceremony, status, Seats.firstOf(status.dealers).without(good));
        }

        status.counted = good.lowest(status.dealersNeeded);
        c.status.counted = status.counted;
        uint64 deadline = _enterPhase(c, Phase.Acknowledge);
        emit Closed(ceremony, status.attempt, status.counted, _qualifiedHash(ceremony, status), deadline);
    }

    function _endAcknowledge(Ceremony storage c, uint64 ceremony) private {
        Status memory status = c.status;
        _requirePhaseOver(status);
        _blameReceivers(c, status);
        _failAttempt(c, ceremony, status, 0);
    }

    /// @dev Ends a failed attempt. A key replacement is abandoned, so that it does not delay a rotation. Other
    /// ceremonies start the next attempt, in which the candidates at fault are invited last. This does not apply to the
    /// dealers of a resharing, who are current members and need no invitation.
    /// @param dealers Seats of dealers at fault.
    function _failAttempt(Ceremony storage c, uint64 ceremony, Status memory status, uint40 dealers) private {
        uint40 by = status.refuted;
        if (status.kind != Kind.Resharing) by |= dealers | status.disqualified;
        c.failedRanks |= _ranksOf(c, by);
        emit AttemptFailed(ceremony, status.attempt, status.phase);
        if (status.kind == Kind.KeyReplacement) c.status.phase = Phase.Abandoned;
        else _startAttempt(c, ceremony);
    }

    // ---------------------------------------------------------------- checks and parts

    /// @dev Returns the ceremony. Reverts unless it is in this attempt and phase, and before the deadline.
    function _requireRunning(uint64 ceremony, uint32 attempt, Phase phase) private view returns (Ceremony storage c) {
        c = _requireNewest(ceremony);
        Status storage status = c.status;
        if (status.attempt != attempt || attempt == 0) revert WrongAttempt(ceremony, attempt, status.attempt);
        if (status.phase != phase) revert WrongPhase(status.phase, phase);
        if (block.timestamp > status.deadline) revert PhaseOver(status.deadline);
    }

    function _requireGenerations() private view {
        if (msg.sender != generations) revert WrongCaller(msg.sender, generations);
    }

    function _requirePhaseOver(Status memory status) private view {
        if (block.timestamp <= status.deadline) revert PhaseLasts(status.deadline);
    }

    function _requireReceiver(Ceremony storage c, uint8 seat) private view {
        if (_receiverAt(c, seat) != msg.sender) revert NotSeated(msg.sender, seat);
    }

    /// @dev Reverts unless the dealer deals its own share (resharing).
    function _requireOwnShare(
        bytes calldata dealing,
        uint256 threshold,
        uint8 seat,
        uint256 dealers,
        bytes32[] calldata opening
    ) private view {
        bytes32 root = groupKeys.verificationRoot();
        if (!Dealing.dealsVerifiedShare(dealing, threshold, seat, dealers, opening, root)) {
            revert NotTheDealersShare(seat, root);
        }
    }

    /// @dev Collects the stored data that {CeremonyJudge} needs about a dealing. Reverts if the dealing is missing or
    /// disqualified.
    function _caseOf(
        Ceremony storage c,
        uint64 ceremony,
        uint32 attempt,
        uint8 dealer,
        Defect defect,
        bytes32 ephemeralHash
    ) private view returns (CeremonyJudge.Case memory subject) {
        if (!_goodDealings().has(dealer)) revert NoDealing(dealer);
        subject.meshId = _meshId;
        (subject.ceremony, subject.attempt, subject.dealer) = (ceremony, attempt, dealer);
        (subject.seats, subject.threshold) = (c.status.seats, c.status.threshold);
        subject.isEd25519 = defect == Defect.Ed25519;
        subject.recorded = _dealings[ephemeralHash];
    }

    /// @dev Voids all acknowledgements so far, because their outcome includes the disqualified dealing.
    function _disqualify(Ceremony storage c, uint8 dealer) private {
        c.status.disqualified = c.status.disqualified.with(dealer);
        c.status.acknowledged = 0;
        _slash(_dealerAt(c, c.status.kind == Kind.Resharing, dealer), IValidatorRegistry.Offence.BadDealing);
    }

    function _slash(address account, IValidatorRegistry.Offence offence) private {
        registry.slash(account, offence);
    }

    /// @dev Dealers whose dealing was accepted and not proved bad.
    function _goodDealings() private view returns (uint40) {
        return _ceremony.status.dealt.without(_ceremony.status.disqualified);
    }

    /// @dev An acknowledgement is valid only for the dealings that were good at that time. Otherwise a member that
    /// acknowledges again after a disqualification would be counted twice.
    function _acknowledgementKey(
        uint64 ceremony,
        uint32 attempt,
        uint40 good,
        bytes32 outcomeHash
    ) private pure returns (bytes32) {
        return keccak256(abi.encode(ceremony, attempt, good, outcomeHash));
    }

    function _countAcknowledgement(bytes32 key, bool isFirst) private {
        if (isFirst) _firstOutcome = (uint256(key) & ~MAXIMUM_COUNT) | 1;
        else if (_isFirstOutcome(key)) _firstOutcome++;
        else _otherOutcomes[key]++;
    }

    function _acknowledgementsOf(bytes32 key) private view returns (uint256) {
        return _isFirstOutcome(key) ? _firstOutcome & MAXIMUM_COUNT : _otherOutcomes[key];
    }

    function _isFirstOutcome(bytes32 key) private view returns (bool) {
        return (_firstOutcome ^ uint256(key)) <= MAXIMUM_COUNT;
    }

    function _qualifiedHash(uint64 ceremony, Status memory status) private pure returns (bytes32) {
        return keccak256(abi.encode(ceremony, status.attempt, uint256(status.counted)));
    }
}
