// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {IMeasurement} from "./IMeasurement.sol";

/// @title Reputation: how well members performed their duties in office
/// @notice Each settled round of {IMeasurement} rates how much of its duties each member performed: dealings,
/// acknowledgements, signatures and answers to probes. The score moves half of the way towards this rating, once per
/// epoch. New accounts start in the middle, and accounts out of office keep their score. The events have the history.
interface IReputation {
    /// @notice The record of an account.
    /// @param score 0 to 15.
    /// @param epochs Number of epochs in office that were credited.
    /// @param points Sum of the classes in those epochs.
    /// @param lastEpoch The last credited epoch; 0 before the first.
    struct Record {
        uint8 score;
        uint32 epochs;
        uint64 points;
        uint64 lastEpoch;
    }

    /// @notice `account` was credited with class `participated` for `epoch`. Its new score is `score`.
    event Credited(address indexed account, uint64 indexed epoch, uint8 participated, uint8 score);
    /// @notice The mesh is moving here: every account is in the middle, unless a {ScoreAdopted} follows for it.
    event ScoresReset();
    /// @notice The move to these contracts copied the score of `account`.
    event ScoreAdopted(address indexed account, uint8 score);

    /// @notice Epochs are processed in ascending order: `epoch` is not after the last one, `lastEpoch`.
    error NotTheNext(uint64 epoch, uint64 lastEpoch);
    /// @notice The round of `epoch` is not settled, or had too few reports.
    error NotMeasured(uint64 epoch);
    /// @notice These accounts are not the committee of `epoch`, whose hash is `expected`.
    error WrongCommittee(uint64 epoch, bytes32 expected);

    /// @notice Credits the members of a settled epoch. Anyone may call it. If the previous epoch was measured, it must
    /// be credited first: see {IMeasurement-requireNoneBefore}.
    /// @param committee Accounts of that epoch's committee, in seat order.
    function credit(uint64 epoch, address[] calldata committee) external;

    /// @notice Copies scores from the predecessor. Only the rotation may call it, in the transaction of a move, for the
    /// committee and the first 64 candidates. Other accounts start in the middle again.
    function adopt(address[] calldata candidates, address[] calldata committee) external;

    /// @notice Score of `account`, 0 to 15.
    function scoreOf(address account) external view returns (uint256);
    /// @notice The record of `account`.
    function recordOf(address account) external view returns (Record memory);
    /// @notice The last epoch that was credited.
    function lastEpoch() external view returns (uint64);
    /// @notice The contract that measures participation.
    function measurement() external view returns (IMeasurement);
}
