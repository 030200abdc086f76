// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {ITrustAnchor} from "swarmkeep/contracts/interfaces/ITrustAnchor.sol";
import {Scope} from "swarmkeep/contracts/libraries/Scope.sol";
import {DeviceMessages, TestMesh} from "swarmkeep/testing/TestMesh.sol";

interface IVm {
    function expectPartialRevert(bytes4 selector) external;
    function warp(uint256 timestamp) external;
}

contract Receiver {
    function verify(ITrustAnchor anchor, DeviceMessages.Message calldata message) external view returns (uint64) {
        return DeviceMessages.verify(anchor, "grp:plant", message);
    }

    function check(ITrustAnchor anchor, DeviceMessages.Certificate calldata certificate) external view {
        DeviceMessages.verifyCertificate(anchor, certificate.scope, certificate);
    }
}

/// @dev Tests of the Solidity helper. solidity-helper.slow.test.ts runs them in a project with default settings.
contract TestMeshChecks {
    IVm private constant VM = IVm(address(uint160(uint256(keccak256("hevm cheat code")))));

    TestMesh private mesh = new TestMesh();
    Receiver private receiver = new Receiver();
    ITrustAnchor private anchor = mesh.anchor();
    uint64 private device = mesh.addDevice("grp:plant");

    function testFuzzAnyDeviceIsAcceptedAtAnyTime(uint40 time, uint8 deviceClass, bytes memory content) public {
        VM.warp(time);
        uint64 added = mesh.addDevice("grp:plant", deviceClass, 60);
        DeviceMessages.Message memory message = mesh.sign(added, address(receiver), content);
        assert(added == 1 && receiver.verify(anchor, message) == added);
        assert(message.certificate.deviceClass == deviceClass && message.signedAt == time);
    }

    function testManyDevicesAndLongValuesAreAccepted() public {
        for (uint256 i = 0; i < 25; i++) device = mesh.addDevice("grp:plant/a-line-with-a-long-name/meters");
        receiver.check(anchor, mesh.certificateOf(device));
        receiver.verify(anchor, mesh.sign(0, address(receiver), new bytes(70_000)));
    }

    function testIdsDifferUnlessGiven() public {
        assert(_signed().id != _signed().id);
        DeviceMessages.Message memory message = mesh.sign(device, address(receiver), "", 30, "id");
        assert(message.signedAt == 30 && message.id == "id" && receiver.verify(anchor, message) == device);
    }

    function testChangedMessagesAreRefused() public {
        DeviceMessages.Message memory message = _signed();
        message.content = "other";
        _expect(DeviceMessages.MessageNotSigned.selector, message);
        message = _signed();
        message.certificate.deviceClass = 2;
        _expect(DeviceMessages.DeviceNotCertified.selector, message);
        _expect(DeviceMessages.MessageNotSigned.selector, mesh.sign(device, address(this), ""));
    }

    function testAnotherMeshIsRefused() public {
        TestMesh other = new TestMesh();
        uint64 stranger = other.addDevice("grp:plant");
        _expect(DeviceMessages.DeviceNotCertified.selector, other.sign(stranger, address(receiver), ""));
    }

    function testAHoldEndsButARevocationDoesNot() public {
        uint64 neighbour = mesh.addDevice("grp:plant");
        mesh.hold(device);
        _expect(DeviceMessages.DeviceRevoked.selector, _signed());
        mesh.release(device);
        receiver.verify(anchor, _signed());
        mesh.revoke(device);
        mesh.release(device);
        _expect(DeviceMessages.DeviceRevoked.selector, _signed());
        receiver.verify(anchor, mesh.sign(neighbour, address(receiver), ""));
    }

    function testACertificateExpiresUntilItIsRenewed() public {
        device = mesh.addDevice("grp:plant", 0, 1 hours);
        VM.warp(mesh.certificateOf(device).expires);
        _expect(DeviceMessages.CertificateNotInForce.selector, _signed());
        mesh.renew(device);
        receiver.verify(anchor, _signed());
        assert(mesh.certificateOf(device).expires == block.timestamp + 1 hours);
    }

    function testInvalidArgumentsAreRefused() public {
        VM.expectPartialRevert(Scope.InvalidScope.selector);
        mesh.addDevice("plant");
        VM.expectPartialRevert(TestMesh.InvalidTestLifetime.selector);
        mesh.addDevice("grp:plant", 0, 59);
        VM.expectPartialRevert(TestMesh.InvalidTestLifetime.selector);
        mesh.addDevice("grp:plant", 0, 366 days + 1);
        VM.expectPartialRevert(TestMesh.UnknownTestDevice.selector);
        mesh.revoke(1);
        VM.expectPartialRevert(TestMesh.UnknownTestDevice.selector);
        mesh.sign(1, address(receiver), "");
    }

    function _signed() private returns (DeviceMessages.Message memory) {
        return mesh.sign(device, address(receiver), "reading");
    }

    function _expect(bytes4 refusal, DeviceMessages.Message memory message) private {
        VM.expectPartialRevert(refusal);
        receiver.verify(anchor, message);
    }
}
