package serving

import (
	"encoding/binary"
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"
)

// socketID, socketQuery and socketAnswer are the messages of sock_diag(7).
type (
	socketID struct {
		LocalPort, RemotePort [2]byte // big-endian
		Local, Remote         [16]byte
		Interface             uint32
		Cookie                uint64
	}
	socketQuery struct {
		Header                 unix.NlMsghdr
		Family, Protocol, _, _ uint8
		States                 uint32
		ID                     socketID
	}
	socketAnswer struct {
		Header     unix.NlMsghdr
		_          [4]uint8
		ID         socketID
		_          [3]uint32
		UID, Inode uint32
	}
)

var errNoOwner = errors.New("no process of this machine has the connection")

// ownerOf returns the user whose socket at one address is connected to another.
func ownerOf(local, remote netip.AddrPort) (uid int, err error) {
	const anyCookie = 1<<64 - 1
	q := socketQuery{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, ID: socketID{Cookie: anyCookie}}
	q.Header = unix.NlMsghdr{Len: uint32(binary.Size(q)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	if local.Addr().Is4() {
		q.Family = unix.AF_INET
	}
	binary.BigEndian.PutUint16(q.ID.LocalPort[:], local.Port())
	binary.BigEndian.PutUint16(q.ID.RemotePort[:], remote.Port())
	copy(q.ID.Local[:], local.Addr().AsSlice())
	copy(q.ID.Remote[:], remote.Addr().AsSlice())
	a, err := askKernel(q)
	if err != nil {
		return 0, err
	}
	// The kernel may answer with a listener at the address, and reports a socket that was closed as root's.
	if a.Header.Type != unix.SOCK_DIAG_BY_FAMILY || a.ID.RemotePort != q.ID.RemotePort || a.Inode == 0 {
		return 0, errNoOwner
	}
	return int(a.UID), nil
}

// askKernel does not block: the kernel answers within the write.
func askKernel(q socketQuery) (a socketAnswer, err error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return a, err
	}
	defer func() { _ = unix.Close(fd) }()
	message, _ := binary.Append(nil, binary.NativeEndian, q) // its size is fixed
	if _, err := unix.Write(fd, message); err != nil {
		return a, err
	}
	message = make([]byte, binary.Size(a))
	if _, err := unix.Read(fd, message); err != nil {
		return a, err
	}
	_, err = binary.Decode(message, binary.NativeEndian, &a)
	return a, err
}
