//! Restricts the addresses to which a registry may redirect requests.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs};

use url::{Host, Url};

/// The network to which an address belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NetworkScope {
    /// This machine.
    Loopback,
    /// The local network: private, carrier-grade or unique-local addresses.
    Private,
    /// Link-local addresses, where clouds have their metadata services, and addresses that no server can
    /// have.
    LinkLocalOrReserved,
    /// The internet.
    Global,
}

impl NetworkScope {
    pub(crate) fn from_address(address: IpAddr) -> Self {
        match address {
            IpAddr::V4(v4) => Self::from_ipv4(v4),
            IpAddr::V6(v6) => Self::from_ipv6(v6),
        }
    }

    fn from_ipv4(address: Ipv4Addr) -> Self {
        let [a, b, ..] = address.octets();
        if address.is_loopback() {
            Self::Loopback
        } else if address.is_private() || (a == 100 && (64..128).contains(&b)) {
            Self::Private
        } else if address.is_link_local()
            || a == 0
            || address.is_multicast()
            || a >= 240
            || (a == 192 && b == 0 && address.octets()[2] == 0)
        {
            Self::LinkLocalOrReserved
        } else {
            Self::Global
        }
    }

    fn from_ipv6(address: Ipv6Addr) -> Self {
        if let Some(v4) = address.to_ipv4_mapped() {
            return Self::from_ipv4(v4);
        }

        let segments = address.segments();
        if address.is_loopback() {
            Self::Loopback
        } else if segments[0] & 0xfe00 == 0xfc00 {
            Self::Private
        } else if segments[0] & 0xffc0 == 0xfe80 || address.is_multicast() || address.is_unspecified() {
            Self::LinkLocalOrReserved
        } else if segments[..6] == [0x64, 0xff9b, 0, 0, 0, 0] || segments[0] == 0x2002 {
            // NAT64 and 6to4 addresses contain the IPv4 address to which packets are sent.
            let (high, low) =
                if segments[0] == 0x2002 { (segments[1], segments[2]) } else { (segments[6], segments[7]) };
            let [a, b] = high.to_be_bytes();
            let [c, d] = low.to_be_bytes();
            Self::from_ipv4(Ipv4Addr::new(a, b, c, d))
        } else {
            Self::Global
        }
    }

    /// The most internal of all addresses of the URL's host. It queries DNS, and may block. A name that does
    /// not resolve counts as `Global`; the connection fails later.
    pub(crate) fn resolve_host(url: &Url) -> Self {
        match url.host() {
            Some(Host::Ipv4(address)) => Self::from_ipv4(address),
            Some(Host::Ipv6(address)) => Self::from_ipv6(address),
            Some(Host::Domain(name)) => {
                let port = url.port_or_known_default().unwrap_or(443);
                let scopes: Vec<Self> = (name, port)
                    .to_socket_addrs()
                    .map_or_default(|addresses| addresses.map(|a| Self::from_address(a.ip())).collect());
                [Self::LinkLocalOrReserved, Self::Loopback, Self::Private]
                    .into_iter()
                    .find(|scope| scopes.contains(scope))
                    .unwrap_or(Self::Global)
            }
            None => Self::Global,
        }
    }

    /// Whether a registry in network `self` may redirect to `target`: only to the internet or to its own
    /// network.
    pub(crate) fn can_redirect_to(self, target: Self) -> bool {
        target == Self::Global || target == self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn internal_addresses_are_recognised_in_every_notation() {
        for (address, scope) in [
            ("127.0.0.1", NetworkScope::Loopback),
            ("::1", NetworkScope::Loopback),
            ("::ffff:127.0.0.1", NetworkScope::Loopback),
            ("10.1.2.3", NetworkScope::Private),
            ("100.64.0.1", NetworkScope::Private),
            ("fd00::1", NetworkScope::Private),
            ("64:ff9b::a00:1", NetworkScope::Private),
            ("169.254.169.254", NetworkScope::LinkLocalOrReserved),
            ("::ffff:169.254.169.254", NetworkScope::LinkLocalOrReserved),
            ("2002:a9fe:a9fe::1", NetworkScope::LinkLocalOrReserved),
            ("fe80::1", NetworkScope::LinkLocalOrReserved),
            ("0.0.0.0", NetworkScope::LinkLocalOrReserved),
            ("::", NetworkScope::LinkLocalOrReserved),
            ("255.255.255.255", NetworkScope::LinkLocalOrReserved),
            ("140.82.112.1", NetworkScope::Global),
            ("2606:50c0::1", NetworkScope::Global),
        ] {
            assert_eq!(NetworkScope::from_address(address.parse().unwrap()), scope, "{address}");
        }
    }

    #[test]
    fn a_registry_cannot_redirect_to_a_more_internal_network() {
        assert!(NetworkScope::Private.can_redirect_to(NetworkScope::Private));
        assert!(NetworkScope::Private.can_redirect_to(NetworkScope::Global));
        assert!(!NetworkScope::Private.can_redirect_to(NetworkScope::LinkLocalOrReserved));
        assert!(!NetworkScope::Global.can_redirect_to(NetworkScope::Private));
        assert!(!NetworkScope::Global.can_redirect_to(NetworkScope::Loopback));

        // An address in a URL needs no DNS query.
        for target in ["http://169.254.169.254/latest/meta-data", "http://10.0.0.1/", "http://[fd00::1]/"] {
            let scope = NetworkScope::resolve_host(&target.parse().unwrap());
            assert!(!NetworkScope::Loopback.can_redirect_to(scope), "{target}");
            assert!(!NetworkScope::Global.can_redirect_to(scope), "{target}");
        }
    }
}
