// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {MeshContract} from "./MeshContract.sol";
import {IAdopter, IAdoption} from "./interfaces/IAdoption.sol";
import {IMeasurement} from "./interfaces/IMeasurement.sol";
import {IRewardPool} from "./interfaces/IRewardPool.sol";
import {IRotation} from "./interfaces/IRotation.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {Classes} from "./libraries/Classes.sol";
import {Successors} from "./libraries/Successors.sol";

/// @title Implements {IRewardPool}
contract RewardPool is IRewardPool, MeshContract {
    using Classes for uint256;

    uint256 private constant BASIS_POINTS = 10_000;

    /// @inheritdoc IRewardPool
    IMeasurement public immutable measurement;
    /// @inheritdoc IRewardPool
    uint64 public lastEpoch;
    /// @inheritdoc IRewardPool
    uint256 public unallotted;
    /// @inheritdoc IRewardPool
    uint256 public totalOwed;
    /// @inheritdoc IRewardPool
    mapping(address account => uint256 amount) public owed;

    constructor(
        ITrustAnchor anchor_,
        IMeasurement measurement_
    ) MeshContract(anchor_, anchor_.meshId(), anchor_.predecessor()) {
        measurement = measurement_;
    }

    /// @dev Receives the rest of the predecessor's pool, which {closeAdoption} claims.
    // solhint-disable-next-line no-complex-fallback
    receive() external payable {
        _requireCaller(_predecessor);

        _addPayment(0);
    }

    /// @inheritdoc IRewardPool
    function payIn(uint64 grantId) external payable {
        _requireBps();
        if (anchor.isClosed()) revert MeshClosed();
        // The move may never complete, and nobody could then claim the payment.
        if (_predecessor != address(0) && measurement.groupKeys().epoch() == 0) revert IAdoption.MovePending();
        if (msg.value == 0) revert NothingPaid();

        _addPayment(grantId);
    }

    /// @inheritdoc IRewardPool
    function close() external {
        address heir = anchor.beneficiary();
        if (heir == address(0)) {
            if (!anchor.hasMovedOn()) revert PoolInUse();
            heir = _counterpart(ITrustAnchor(anchor.successor().anchor));
        }
        uint256 amount = unallotted;
        if (amount == 0) return;

        unallotted = 0;
        owed[heir] += amount;
        totalOwed += amount;
        emit PoolClosed(heir, amount);
    }

    /// @inheritdoc IAdopter
    function closeAdoption() external {
        _requireCaller(anchor.rotation());
        // The pools of earlier releases cannot pay anyone but members.
        if (Successors.releaseOf(anchor.predecessor()) < 5) return;

        IRewardPool former = IRewardPool(_predecessor);
        former.close();
        if (former.owed(address(this)) != 0) former.claim();
    }

    /// @inheritdoc IRewardPool
    function allot(uint64 epoch, address[] calldata committee) external {
        uint256 bps = _requireBps();
        if (epoch <= lastEpoch) revert NotTheNext(epoch, lastEpoch);
        // Epochs that passed while the pool was empty are not paid from later payments.
        uint64 current = measurement.groupKeys().epoch();
        if (epoch + 1 < current) revert TooLate(epoch, current);
        measurement.requireNoneBefore(epoch, lastEpoch);
        (bool isMeasured, uint256 classes, bytes32 committeeHash) = measurement.participation(epoch);
        if (!isMeasured) revert NotMeasured(epoch);
        if (keccak256(abi.encode(committee)) != committeeHash) revert WrongCommittee(epoch, committeeHash);

        uint256 budget = (unallotted * bps) / BASIS_POINTS;
        // Do not mark the epoch as paid, because funds may still arrive.
        if (budget == 0) return;
        uint256 allotted = 0;
        for (uint256 i = 0; i < committee.length; i++) {
            uint256 amount = (budget * classes.classAt(i)) / (Classes.BEST * committee.length);
            if (amount == 0 || committee[i] == address(0)) continue;
            owed[committee[i]] += amount;
            allotted += amount;
            emit Earned(committee[i], epoch, amount);
        }
        lastEpoch = epoch;
        unallotted -= allotted;
        totalOwed += allotted;
    }

    /// @inheritdoc IRewardPool
    function claim() external {
        uint256 amount = owed[msg.sender];
        if (amount == 0) revert NothingOwed(msg.sender);

        owed[msg.sender] = 0;
        totalOwed -= amount;
        emit Claimed(msg.sender, amount);

        (bool success, ) = msg.sender.call{value: amount}("");
        if (!success) revert TransferFailed(msg.sender, amount);
    }

    function _counterpart(ITrustAnchor otherAnchor) internal view override returns (address) {
        return address(IRotation(otherAnchor.rotation()).rewards());
    }

    function _addPayment(uint64 grantId) private {
        unallotted += msg.value;
        emit PaidIn(msg.sender, grantId, msg.value, unallotted);
    }

    /// @dev Returns the parameter rewardBps. Reverts if rewards are off, since nobody could ever claim a payment.
    function _requireBps() private view returns (uint256 bps) {
        ITrustAnchor.Parameters memory parameters = anchor.parameters();
        bps = parameters.rewardBps;
        if (bps == 0 || parameters.epochSeconds == 0 || parameters.probesPerEpoch == 0) revert RewardsOff();
    }
}
