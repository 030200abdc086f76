// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {SwarmGoverned} from "./SwarmStatements.sol";
import {IAdoption} from "./interfaces/IAdoption.sol";

/// @title Base of contracts that copy the records of their predecessor when a mesh moves
abstract contract Adoption is SwarmGoverned {
    /// @dev Reverts unless records may be copied: the predecessor has named this deployment as its successor, and the
    /// move is not complete yet.
    function _requireAdopting() internal {
        anchor.permitCopy();
    }

    function _requireSuccessor() internal view {
        if (!anchor.isSuccessor()) revert IAdoption.NotSuccessor();
    }

    /// @dev Registrars cannot write before the move: the copy could otherwise differ from the original.
    function _requireMoved() internal view {
        if (_predecessor != address(0) && !_hasOffice()) revert IAdoption.MovePending();
    }

    function _hasOffice() internal view returns (bool) {
        return groupKeys.epoch() != 0;
    }
}
