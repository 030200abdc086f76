// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {IGroupKeys} from "./IGroupKeys.sol";
import {IValidatorRegistry} from "./IValidatorRegistry.sol";

/// @title Measurement of candidates and members: connectivity, resources and participation
/// @notice There is one round per epoch (docs/protocol/committee.md, section 3). Members of the committee probe a
/// sample of candidates at times that they choose, commit to their reports in the first phase, and reveal them in the
/// second. Then anyone settles the round. Each candidate gets the median of all reports except its own, which f faulty
/// members cannot move beyond what honest members measured. Reports pack classes in 4 bits, from 0 (never answered) to
/// 15 (best). A failed round changes nothing.
interface IMeasurement {
    /// @notice None: nobody has committed, or the round of a later epoch began before this one was settled. The others
    /// follow one another by time. Settled is final.
    enum Phase {
        None,
        Commit,
        Reveal,
        Settle,
        Settled
    }

    /// @notice The round of an epoch.
    /// @param commitDeadline Last second in which commitments are accepted; 0 before the first one.
    /// @param revealDeadline Last second in which reports are accepted.
    /// @param first Number of the first candidate in the sample, a multiple of 64. The others follow in order.
    /// @param sampled Number of candidates in the sample, at most 64.
    /// @param seats Number of seats of the committee.
    /// @param commitments Seats that committed, bit 1 << seat.
    /// @param reports Seats that revealed.
    /// @param settled Whether the round is over.
    /// @param isMeasured Whether there were enough reports, n - f.
    struct Round {
        uint64 commitDeadline;
        uint64 revealDeadline;
        uint16 first;
        uint8 sampled;
        uint8 seats;
        uint40 commitments;
        uint40 reports;
        bool settled;
        bool isMeasured;
    }

    /// @notice The round of `epoch` began. Commitments are accepted until `commitDeadline`, reports until
    /// `revealDeadline`.
    event RoundOpened(uint64 indexed epoch, uint64 commitDeadline, uint64 revealDeadline, uint16 first, uint8 sampled);
    /// @notice The member at `seat` committed to a report.
    event ReportCommitted(uint64 indexed epoch, uint8 indexed seat, bytes32 commitment);
    /// @notice The member at `seat` revealed its report.
    event ReportRevealed(uint64 indexed epoch, uint8 indexed seat, uint256 qualities, uint128 participation);
    /// @notice The round is over, with the reports of the seats `reports`. If it `isMeasured`, `qualities` has the new
    /// classes of the sample and `participation` the medians by seat, both packed as in a report. Otherwise both are 0
    /// and nothing changed.
    event RoundSettled(uint64 indexed epoch, uint40 reports, bool isMeasured, uint256 qualities, uint128 participation);

    /// @notice The round of `epoch` is in phase `phase`; this call belongs to phase `expected`.
    error WrongPhase(uint64 epoch, Phase phase, Phase expected);
    /// @notice The current epoch is `current`, not `epoch`.
    error NotThisEpoch(uint64 epoch, uint64 current);
    /// @notice The round of `epoch` can begin from `from` on: the first quarter of the epoch is for probing.
    error TooEarly(uint64 epoch, uint64 from);
    /// @notice `account` has no seat in the committee in office.
    error NotInOffice(address account);
    /// @notice The member at `seat` has already committed or revealed.
    error AlreadyDone(uint64 epoch, uint8 seat);
    /// @notice The report is not the one that the member at `seat` committed to.
    error WrongReport(uint64 epoch, uint8 seat, bytes32 commitment);
    /// @notice These accounts are not the committee of `epoch`, whose hash is `expected`.
    error WrongCommittee(uint64 epoch, bytes32 expected);
    /// @notice Epoch `earlier` was measured too, and must be credited or paid before `epoch`.
    error EarlierFirst(uint64 epoch, uint64 earlier);

    /// @notice Accepts a commitment of the calling member. The first one of an epoch opens its round, after a quarter
    /// of the epoch at the earliest: commitments are accepted for `phaseSeconds`, or until all seats have committed;
    /// then reports for as long.
    /// @param commitment keccak256(abi.encode(epoch, account, qualities, participation, salt)).
    function commitReport(uint64 epoch, bytes32 commitment) external;

    /// @notice Accepts the report that the calling member committed to.
    /// @param qualities Class of the sample's i-th candidate in bits 4i to 4i + 3.
    /// @param participation Class of the member at seat s in bits 4(s - 1) to 4(s - 1) + 3: how much of its duties in
    /// the last epoch this member saw it perform.
    /// @param salt As random as a key, because the classes alone can be guessed.
    function revealReport(uint64 epoch, uint256 qualities, uint128 participation, bytes32 salt) external;

    /// @notice Settles the round of `epoch` after its last deadline, or once all committed reports are revealed. Anyone
    /// may call it until the next round begins, even after the committee left office.
    /// @param committee Accounts of that epoch's committee in seat order, as in OfficeTaken.
    function settle(uint64 epoch, address[] calldata committee) external;

    /// @notice Returns the range of candidates that an epoch's round measures: at most 64, starting at `first`, a
    /// multiple of 64. Before the current epoch's round opens, the result can still change as candidates join.
    function sampleOf(uint64 epoch) external view returns (uint256 first, uint256 sampled);
    /// @notice Class of candidate number `rank`, 0 to 15; 0 until it is measured.
    function qualityOf(uint256 rank) external view returns (uint256);
    /// @notice The round of an epoch.
    function round(uint64 epoch) external view returns (Round memory);
    /// @notice Phase of the round of an epoch.
    function phaseOf(uint64 epoch) external view returns (Phase);
    /// @notice Whether the round of an epoch was settled with enough reports, the medians by seat, and
    /// keccak256(abi.encode(committee)) of its committee.
    function participation(
        uint64 epoch
    ) external view returns (bool isMeasured, uint128 classes, bytes32 committeeHash);
    /// @notice Reverts with {EarlierFirst} if `epoch` is in office, and the epoch before it was measured and is later
    /// than `done`, the last one credited or paid. Otherwise anyone could deprive the members of the earlier epoch by
    /// processing the later one first. Once `epoch` has ended, the earlier one can be skipped.
    function requireNoneBefore(uint64 epoch, uint64 done) external view;
    /// @notice The group keys, with the committee in office.
    function groupKeys() external view returns (IGroupKeys);
    /// @notice The registry of candidates.
    function registry() external view returns (IValidatorRegistry);
}
