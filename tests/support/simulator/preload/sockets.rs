//! Turns non-blocking TCP sockets, ARP sockets and rtnetlink into Unix sockets that lead to the simulator. Nothing reaches a real network.

use crate::connection::{HOST, NAMESPACE, call, or_exit};
use crate::fail;
use libc::{c_int, c_void, sockaddr, sockaddr_in, sockaddr_un, socklen_t};
use rustix::net::sockopt::{set_socket_send_buffer_size, socket_acceptconn};
use rustix::net::{SocketFlags, SocketType};
use simulator::protocol::{CONNECT_PADDING, Call, Device, SEND_BUFFER, unix_socket};
use std::net::SocketAddrV4;
use std::os::fd::{BorrowedFd, IntoRawFd};

#[unsafe(no_mangle)]
unsafe extern "C" fn socket(family: c_int, kind: c_int, _protocol: c_int) -> c_int {
    let is_tcp = family == libc::AF_INET && kind & !(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC) == libc::SOCK_STREAM;
    match family {
        libc::AF_NETLINK => open_device(Device::Netlink),
        libc::AF_PACKET => open_device(Device::Arp),
        _ if is_tcp || family == libc::AF_UNIX => real!(socket(libc::AF_UNIX, kind, 0)),
        _ => fail(libc::EAFNOSUPPORT),
    }
}

unsafe fn open_device(device: Device) -> c_int {
    let socket = or_exit(unix_socket(SocketType::SEQPACKET, SocketFlags::empty()));
    or_exit(rustix::net::connect(&socket, &or_exit(NAMESPACE.devices())));
    call(Call::Open(device));
    socket.into_raw_fd()
}

unsafe fn is_device(address: *const sockaddr) -> bool {
    [libc::AF_NETLINK, libc::AF_PACKET].contains(&(*address).sa_family.into())
}

/// Only a reader of rtnetlink asks for the length of the next message.
#[unsafe(no_mangle)]
unsafe extern "C" fn recvfrom(
    fd: c_int,
    buffer: *mut c_void,
    size: usize,
    flags: c_int,
    address: *mut sockaddr,
    length: *mut socklen_t,
) -> isize {
    if flags == libc::MSG_PEEK | libc::MSG_TRUNC {
        call(Call::Netlink);
    }
    real!(recvfrom(fd, buffer, size, flags, address, length))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getifaddrs(list: *mut *mut c_void) -> c_int {
    list.write(std::ptr::null_mut());
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn bind(fd: c_int, address: *const sockaddr, length: socklen_t) -> c_int {
    if is_device(address) {
        return 0;
    }
    let Some(address) = internet(address) else { return real!(bind(fd, address, length)) };
    // The simulator chooses the source address of a connection.
    if address.port() == 0 {
        return 0;
    }
    if let Err(error) = rustix::net::bind(BorrowedFd::borrow_raw(fd), &or_exit(NAMESPACE.tcp(*HOST, address))) {
        return fail(error.raw_os_error());
    }
    call(Call::Listen(address));
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn shutdown(fd: c_int, how: c_int) -> c_int {
    let socket = BorrowedFd::borrow_raw(fd);
    if socket_acceptconn(socket) == Ok(true)
        && let Ok(address) = rustix::net::getsockname(socket).and_then(SocketAddrV4::try_from)
    {
        call(Call::StopListening(address));
        // Unlike a TCP listener, a Unix one would then be ready for ever, and accept nothing.
        return 0;
    }
    real!(shutdown(fd, how))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn connect(fd: c_int, address: *const sockaddr, length: socklen_t) -> c_int {
    if is_device(address) {
        return 0;
    }
    let Some(address) = internet(address) else { return real!(connect(fd, address, length)) };
    let socket = BorrowedFd::borrow_raw(fd);
    or_exit(rustix::net::connect(socket, &or_exit(NAMESPACE.switch())));
    or_exit(set_socket_send_buffer_size(socket, CONNECT_PADDING));
    or_exit(rustix::io::write(socket, &[0; CONNECT_PADDING]));
    call(Call::Connect(address));
    fail(libc::EINPROGRESS)
}

/// A caller reads `SO_ERROR` to complete its `connect`.
#[unsafe(no_mangle)]
unsafe extern "C" fn getsockopt(
    fd: c_int,
    level: c_int,
    name: c_int,
    value: *mut c_int,
    length: *mut socklen_t,
) -> c_int {
    let result = real!(getsockopt(fd, level, name, value, length));
    if result == 0 && level == libc::SOL_SOCKET && name == libc::SO_ERROR {
        or_exit(set_socket_send_buffer_size(BorrowedFd::borrow_raw(fd), SEND_BUFFER));
        // The simulator has closed its end without reading the padding.
        if *value == libc::ECONNRESET {
            *value = libc::ECONNREFUSED;
        }
    }
    // A run must not depend on its user.
    if result == 0 && level == libc::SOL_SOCKET && name == libc::SO_PEERCRED {
        value.cast::<libc::ucred>().write(libc::ucred { pid: 1, uid: 0, gid: 0 });
    }
    result
}

#[unsafe(no_mangle)]
unsafe extern "C" fn setsockopt(
    fd: c_int,
    level: c_int,
    name: c_int,
    value: *const c_void,
    length: socklen_t,
) -> c_int {
    if level == libc::SOL_SOCKET && name != libc::SO_REUSEPORT {
        real!(setsockopt(fd, level, name, value, length))
    } else {
        0
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn accept4(fd: c_int, address: *mut sockaddr, length: *mut socklen_t, flags: c_int) -> c_int {
    let accepted = with_internet_name(address, length, || real!(accept4(fd, address, length, flags)));
    if accepted >= 0 {
        or_exit(set_socket_send_buffer_size(BorrowedFd::borrow_raw(accepted), SEND_BUFFER));
    }
    accepted
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getsockname(fd: c_int, address: *mut sockaddr, length: *mut socklen_t) -> c_int {
    if *length as usize == size_of::<libc::sockaddr_nl>() {
        return 0;
    }
    with_internet_name(address, length, || real!(getsockname(fd, address, length)))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getpeername(fd: c_int, address: *mut sockaddr, length: *mut socklen_t) -> c_int {
    with_internet_name(address, length, || real!(getpeername(fd, address, length)))
}

unsafe fn internet(address: *const sockaddr) -> Option<SocketAddrV4> {
    let address = (c_int::from((*address).sa_family) == libc::AF_INET).then(|| *address.cast::<sockaddr_in>())?;
    Some(SocketAddrV4::new(u32::from_be(address.sin_addr.s_addr).into(), u16::from_be(address.sin_port)))
}

/// Runs a call that writes a socket's name, and replaces the name of a simulated socket with its TCP address.
unsafe fn with_internet_name(address: *mut sockaddr, length: *mut socklen_t, call: impl FnOnce() -> c_int) -> c_int {
    const NAME_OFFSET: usize = std::mem::offset_of!(sockaddr_un, sun_path) + 1;
    let has_room = !address.is_null() && *length as usize > size_of::<sockaddr_un>();
    let result = call();
    if result >= 0
        && has_room
        && let Some(name) = std::slice::from_raw_parts(address.cast::<u8>(), *length as usize).get(NAME_OFFSET..)
        && let Some(simulated) = NAMESPACE.tcp_address(name)
    {
        address.cast::<sockaddr_in>().write(sockaddr_in {
            sin_family: libc::AF_INET as libc::sa_family_t,
            sin_port: simulated.port().to_be(),
            sin_addr: libc::in_addr { s_addr: simulated.ip().to_bits().to_be() },
            sin_zero: [0; 8],
        });
        *length = size_of::<sockaddr_in>() as socklen_t;
    }
    result
}
