// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {IAdopter} from "./IAdoption.sol";
import {IMeasurement} from "./IMeasurement.sol";

/// @title Rewards for committee members, from payments by registrars
/// @notice Each measured epoch gets the part rewardBps (a parameter of the genesis) of the unallotted wei, divided by
/// the participation of its members. What a member loses by low participation stays in the pool. Without payments
/// there are no rewards. The unallotted rest follows the mesh to its next contracts, or goes to the beneficiary of its
/// dissolution.
interface IRewardPool is IAdopter {
    /// @notice `payer` paid in `amount` for a grant. `unallotted` is now in the pool.
    event PaidIn(address indexed payer, uint64 indexed grantId, uint256 amount, uint256 unallotted);
    /// @notice `account` earned `amount` for `epoch`.
    event Earned(address indexed account, uint64 indexed epoch, uint256 amount);
    /// @notice `account` claimed its rewards.
    event Claimed(address indexed account, uint256 amount);
    /// @notice The unallotted rest of the pool, `amount`, is owed to `heir`.
    event PoolClosed(address indexed heir, uint256 amount);

    /// @notice Rewards are off: the genesis has 0 for the parameter rewardBps, epochSeconds or probesPerEpoch.
    error RewardsOff();
    /// @notice No wei was sent.
    error NothingPaid();
    /// @notice The mesh still uses this pool: it is closed by a move or a dissolution.
    error PoolInUse();
    /// @notice `account` is owed nothing.
    error NothingOwed(address account);
    /// @notice Epochs are processed in ascending order: `epoch` is not after the last one, `lastEpoch`.
    error NotTheNext(uint64 epoch, uint64 lastEpoch);
    /// @notice Only the epoch in office, `current`, and the previous one are paid, not `epoch`.
    error TooLate(uint64 epoch, uint64 current);
    /// @notice The round of `epoch` is not settled, or had too few reports.
    error NotMeasured(uint64 epoch);
    /// @notice These accounts are not the committee of `epoch`, whose hash is `expected`.
    error WrongCommittee(uint64 epoch, bytes32 expected);
    /// @notice `account` did not accept the payment of `amount`.
    error TransferFailed(address account, uint256 amount);

    /// @notice Pays the sent wei into the pool. `grantId` is only logged: any account may pay for any grant.
    function payIn(uint64 grantId) external payable;

    /// @notice Allots a settled epoch's part of the pool to its members, unless the pool is empty. It must be the epoch
    /// in office or the previous one. Anyone may call it. If the previous epoch was measured, it must be paid first:
    /// see {IMeasurement-requireNoneBefore}.
    /// @param committee Accounts of that epoch's committee, in seat order.
    function allot(uint64 epoch, address[] calldata committee) external;

    /// @notice Allots the rest of the pool to the pool of the successor that has taken over, or to the beneficiary of
    /// the dissolution. Both the move and the dissolution call it.
    function close() external;

    /// @notice Pays the caller its rewards.
    function claim() external;

    /// @notice Wei that `account` may claim.
    function owed(address account) external view returns (uint256);
    /// @notice Wei that is not allotted to an epoch yet.
    function unallotted() external view returns (uint256);
    /// @notice Wei owed to all accounts together.
    function totalOwed() external view returns (uint256);
    /// @notice The last epoch that was paid.
    function lastEpoch() external view returns (uint64);
    /// @notice The contract that measures participation.
    function measurement() external view returns (IMeasurement);
}
