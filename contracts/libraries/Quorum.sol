// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title Committee sizes and thresholds, computed and never configured
/// @notice Same as `src/base/statements/quorum.ts`. Any two quorums share an honest member, and the honest members
/// alone can sign.
library Quorum {
    /// @dev The smallest committee that tolerates a fault.
    uint256 internal constant MINIMUM_COMMITTEE = 4;
    /// @dev The smallest committee for open admission. With daily epochs, an attacker with a fifth of the weight gets a
    /// threshold of seats within a year with a probability below 1e-5 (`npm run simulate -- sybil`).
    uint256 internal constant MINIMUM_OPEN_COMMITTEE = 31;
    /// @dev The largest committee whose dealings fit into a transaction at a reasonable price.
    uint256 internal constant MAXIMUM_COMMITTEE = 32;

    /// @dev Value of the parameter `admission` for open admission: any account that stakes is a candidate.
    uint8 internal constant OPEN_ADMISSION = 1;

    /// @notice Whether a committee may have n seats with this kind of admission. With open admission, an attacker would
    /// capture a smaller one sooner or later.
    function isSizeFor(uint8 admission, uint256 n) internal pure returns (bool) {
        return isSize(n) && (admission != OPEN_ADMISSION || n >= MINIMUM_OPEN_COMMITTEE);
    }

    /// @notice Whether a committee may have n seats.
    function isSize(uint256 n) internal pure returns (bool) {
        return n >= MINIMUM_COMMITTEE && n <= MAXIMUM_COMMITTEE;
    }

    /// @notice f, the members of n that may be faulty.
    function faults(uint256 n) internal pure returns (uint256) {
        return (n - 1) / 3;
    }

    /// @notice t, the shares that make a signature.
    function threshold(uint256 n) internal pure returns (uint256) {
        return (n + faults(n)) / 2 + 1;
    }

    /// @notice n - f, the acknowledgements that put a committee into office.
    function acknowledgements(uint256 n) internal pure returns (uint256) {
        return n - faults(n);
    }
}
