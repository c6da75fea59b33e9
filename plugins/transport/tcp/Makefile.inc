nobase_dist_doc_DATA += plugins/transport/tcp/README.md

if PLUGIN_TRANSPORT_TCP
plugins_PROGRAMS += plugins/transport/tcp/tcp.so
plugins_transport_tcp_tcp_so_SOURCES = plugins/transport/tcp/tcp.c plugins/common/socket.h
plugins_transport_tcp_tcp_so_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/plugins
plugins_transport_tcp_tcp_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_transport_tcp_tcp_so_LDFLAGS = $(PLUGIN_LINK)
plugins_transport_tcp_tcp_so_LDADD = $(LIBEVENT_LIBS)
endif
