// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {ITrustAnchor} from "../../contracts/interfaces/ITrustAnchor.sol";
import {DeviceMessages} from "../../contracts/libraries/DeviceMessages.sol";
import {Scope} from "../../contracts/libraries/Scope.sol";
import {TestAnchor} from "./TestAnchor.sol";
import {TestEncoding} from "./TestEncoding.sol";
import {TestKeys} from "./TestKeys.sol";

/// @title Certified devices for tests in Solidity (docs/begin/testing.md)
/// @notice Certificates and messages have real signatures, which {DeviceMessages} verifies as usual. All keys are
/// derived from this contract's address, so anyone can compute them. Devices need the test runner's cheatcodes.
contract TestMesh {
    /// @dev The range of certificate lifetimes that the FleetRegistry accepts.
    uint64 private constant SHORTEST_LIFETIME = 60;
    uint64 private constant LONGEST_LIFETIME = 366 days;

    TestAnchor private immutable _anchor;
    DeviceMessages.Certificate[] private _certificates;
    uint256 private _nonce;

    /// @notice This mesh has no device `device`: pass a result of {addDevice}.
    error UnknownTestDevice(uint64 device);
    /// @notice A certificate cannot last `lifetime` seconds: give 60 seconds to 366 days.
    error InvalidTestLifetime(uint64 lifetime);

    constructor() {
        _anchor = new TestAnchor(TestKeys.groupKey(_groupSecret()));
    }

    /// @notice The anchor that your contract passes to {DeviceMessages}. It has only the getters that this library calls.
    function anchor() external view returns (ITrustAnchor) {
        return ITrustAnchor(address(_anchor));
    }

    /// @notice Certifies a new device of class 0 for 366 days.
    /// @return device Its index: 0 for the first, then 1 and so on.
    function addDevice(string calldata scope) external returns (uint64 device) {
        return addDevice(scope, 0, LONGEST_LIFETIME);
    }

    /// @notice Certifies a new device for `lifetime` seconds from the block's time.
    function addDevice(string calldata scope, uint8 deviceClass, uint64 lifetime) public returns (uint64 device) {
        Scope.requireValid(scope);
        if (lifetime < SHORTEST_LIFETIME || lifetime > LONGEST_LIFETIME) revert InvalidTestLifetime(lifetime);
        device = uint64(_certificates.length);
        DeviceMessages.Certificate memory certificate;
        (certificate.x, certificate.y) = TestKeys.deviceKey(_deviceSecret(device));
        certificate.scope = scope;
        certificate.generation = _anchor.generation();
        certificate.device = device;
        certificate.deviceClass = deviceClass;
        _certificates.push(_certified(certificate, lifetime));
    }

    /// @notice Gives a device a new certificate with the same lifetime, from the block's time.
    function renew(uint64 device) external {
        DeviceMessages.Certificate memory certificate = certificateOf(device);
        _certificates[device] = _certified(certificate, certificate.expires - certificate.notBefore);
    }

    /// @notice Revokes a device permanently.
    function revoke(uint64 device) external {
        _requireKnown(device);
        _anchor.revoke(device);
    }

    /// @notice Suspends a device until {release}.
    function hold(uint64 device) external {
        _requireKnown(device);
        _anchor.setHeld(device, true);
    }

    /// @notice Ends a suspension. A revoked device stays revoked.
    function release(uint64 device) external {
        _requireKnown(device);
        _anchor.setHeld(device, false);
    }

    /// @notice Signs the argument of {DeviceMessages-verify} at the block's time, with a new id. A revoked, held or
    /// expired device still signs.
    /// @param receiver The contract that verifies the message.
    function sign(
        uint64 device,
        address receiver,
        bytes memory content
    ) external returns (DeviceMessages.Message memory) {
        return sign(device, receiver, content, uint64(block.timestamp), _unique());
    }

    /// @notice Signs a message with the given time and id.
    function sign(
        uint64 device,
        address receiver,
        bytes memory content,
        uint64 signedAt,
        bytes16 id
    ) public view returns (DeviceMessages.Message memory message) {
        message = DeviceMessages.Message(certificateOf(device), signedAt, id, content, 0, 0);
        bytes memory signed = TestEncoding.messageToSign(message, receiver, _anchor.domainSeparator());
        (message.r, message.s) = TestKeys.deviceSignature(_deviceSecret(device), signed);
    }

    /// @notice The device's newest certificate, which is the argument of {DeviceMessages-verifyCertificate}.
    function certificateOf(uint64 device) public view returns (DeviceMessages.Certificate memory) {
        _requireKnown(device);
        return _certificates[device];
    }

    function _certified(
        DeviceMessages.Certificate memory certificate,
        uint64 lifetime
    ) private returns (DeviceMessages.Certificate memory) {
        certificate.notBefore = uint64(block.timestamp);
        certificate.expires = certificate.notBefore + lifetime;
        certificate.serial = _unique();
        bytes memory signed = TestEncoding.certificateToSign(certificate, _anchor.domainSeparator());
        certificate.signature = TestKeys.groupSignature(_groupSecret(), signed);
        return certificate;
    }

    function _requireKnown(uint64 device) private view {
        if (device >= _certificates.length) revert UnknownTestDevice(device);
    }

    function _unique() private returns (bytes16) {
        return bytes16(keccak256(abi.encode(this, _nonce++)));
    }

    function _groupSecret() private view returns (uint256) {
        return TestKeys.secretOf(abi.encode("group", this));
    }

    function _deviceSecret(uint64 device) private view returns (uint256) {
        return TestKeys.secretOf(abi.encode("device", this, device));
    }
}
