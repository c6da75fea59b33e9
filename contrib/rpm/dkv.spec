# Build from the tarball of `make dist`: rpmbuild -tb dkv-VERSION.tar.xz
# The macros of systemd are optional, so that an rpmbuild without them works too.
%{!?_unitdir: %global _unitdir %{_prefix}/lib/systemd/system}
# `--without rocksdb` leaves that package out.
%bcond_without rocksdb

Name:           dkv
Version:        0.11.0
Release:        1%{?dist}
Summary:        Replicated key-value store with Raft and a REST API
License:        Apache-2.0
Source0:        %{name}-%{version}.tar.xz
ExclusiveArch:  x86_64 aarch64 ppc64le riscv64

BuildRequires:  findutils gcc gzip make protobuf-c-compiler systemd-rpm-macros
BuildRequires:  pkgconfig(libxcrypt)
BuildRequires:  pkgconfig(hiredis) pkgconfig(jansson) pkgconfig(libcurl) pkgconfig(libevent_core)
BuildRequires:  pkgconfig(libssl) pkgconfig(libxxhash) pkgconfig(lmdb) pkgconfig(libzstd) pkgconfig(expat)
BuildRequires:  pkgconfig(libnghttp2) pkgconfig(libprotobuf-c) pkgconfig(zlib)
%if %{with rocksdb}
BuildRequires:  pkgconfig(rocksdb) >= 7.8
%endif
Requires(post): systemd

%description
dkv keeps keys on several machines and replicates every write with Raft. It
offers linearizable reads, transactions, leases, locks and watches over HTTP,
and stores its data in LMDB, in memory or in Redis. It also serves the v3 API
of etcd, and a web UI.

%package -n dkvctl
Summary:        Command-line client of the key-value store dkv

%description -n dkvctl
Only the client dkvctl, for workstations and the hosts of applications. It
starts no service.

%package devel
Summary:        Files for the development of dkv plugins
Requires:       %{name}%{?_isa} = %{version}-%{release}

%description devel
The headers of dkv's plugin ABI, and the conformance suite dkv-plugin-check.

%if %{with rocksdb}
%package rocksdb
Summary:        RocksDB storage plugin for dkv
Requires:       %{name}%{?_isa} = %{version}-%{release}

%description rocksdb
The storage plugin rocksdb, for stores with millions of small keys or with more
data than memory.
%endif

%prep
%setup -q

%build
%configure --docdir=%{_datadir}/doc/dkv --with-storage-redis --with-systemdsystemunitdir=%{_unitdir} \
    --with%{!?with_rocksdb:out}-storage-rocksdb
%make_build

%install
%make_install
# The port is not 2379, so that the service also starts beside an etcd.
sed -i '/^\[etcd\]/,/^\[/s/^#listen = .*/listen = 127.0.0.1:8379/' %{buildroot}%{_sysconfdir}/dkv/dkv.conf

%post
systemd-sysusers dkv.conf && systemd-tmpfiles --create dkv.conf || :
%{?systemd_post:%systemd_post dkvd.service}

%preun
%{?systemd_preun:%systemd_preun dkvd.service}

%postun
%{?systemd_postun:%systemd_postun dkvd.service}
if [ "$1" = 0 ] && [ -e %{_sysconfdir}/dkv/installed.bundle ]; then
    echo "dkv: The tokens and private keys stay in %{_sysconfdir}/dkv."
fi

%posttrans
# A restart would end a node that this release refuses to start. The unit's reload runs the new
# dkvd --check-config with the service's own user, options and credentials.
systemctl is-active --quiet dkvd 2>/dev/null || exit 0
systemctl daemon-reload
if ! systemctl reload dkvd; then
    echo 'dkv: This release refuses the configuration, so the running node was not restarted.' >&2
    echo 'dkv: Correct what "journalctl -u dkvd" names, and run: systemctl restart dkvd' >&2
    exit 1
fi
systemctl try-restart dkvd

# /var/lib/dkv belongs to no package, so that a removal keeps the data.
%files
%license LICENSE
%doc %{_datadir}/doc/dkv
%dir %{_sysconfdir}/dkv
%dir %{_sysconfdir}/dkv/conf.d
%config(noreplace) %{_sysconfdir}/dkv/dkv.conf
%{_bindir}/dkv-make-certs
%{_bindir}/dkv-pod
%{_bindir}/dkvctl
%{_sbindir}/dkvd
%{_libdir}/dkv
%if %{with rocksdb}
%exclude %{_libdir}/dkv/plugins/rocksdb.so
%endif
%{_unitdir}/dkvd.service
%{_prefix}/lib/sysusers.d/dkv.conf
%{_prefix}/lib/tmpfiles.d/dkv.conf
%{_datadir}/bash-completion
%{_datadir}/fish
%{_datadir}/zsh
%{_mandir}/man1/dkv-make-certs.1*
%{_mandir}/man1/dkv-pod.1*
%{_mandir}/man1/dkvctl.1*
%{_mandir}/man5/dkv.conf.5*
%{_mandir}/man8/dkvd.8*

# The package dkv has these too, so that it installs from one file. Packages may share files that are equal.
%files -n dkvctl
%license LICENSE
%{_bindir}/dkvctl
%{_datadir}/bash-completion
%{_datadir}/fish
%{_datadir}/zsh
%{_mandir}/man1/dkvctl.1*

%files devel
%{_bindir}/dkv-plugin-check
%{_includedir}/dkv
%{_libdir}/pkgconfig/dkv-plugin.pc
%{_mandir}/man1/dkv-plugin-check.1*

%if %{with rocksdb}
%files rocksdb
%{_libdir}/dkv/plugins/rocksdb.so
%endif

%changelog
* Fri Jan 08 2027 dkv maintainers <dkv@example.org> - 0.11.0-1
- See NEWS.md for the changes of this release.

* Tue Jan 05 2027 dkv maintainers <dkv@example.org> - 0.10.0-1
- See NEWS.md for the changes of this release.

* Mon Jan 04 2027 dkv maintainers <dkv@example.org> - 0.9.0-1
- See NEWS.md for the changes of this release.

* Sun Jan 03 2027 dkv maintainers <dkv@example.org> - 0.8.0-1
- See NEWS.md for the changes of this release.

* Sat Jan 02 2027 dkv maintainers <dkv@example.org> - 0.7.0-1
- See NEWS.md for the changes of this release.

* Thu Dec 31 2026 dkv maintainers <dkv@example.org> - 0.6.0-1
- See NEWS.md for the changes of this release.

* Wed Dec 30 2026 dkv maintainers <dkv@example.org> - 0.5.0-1
- See NEWS.md for the changes of this release.

* Mon Dec 28 2026 dkv maintainers <dkv@example.org> - 0.4.0-1
- See NEWS.md for the changes of this release.
