check_PROGRAMS += tests/unit/net/test_frame
tests_unit_net_test_frame_SOURCES = tests/unit/net/test_frame.c
tests_unit_net_test_frame_LDADD = $(UNIT_LIBS) $(LIBEVENT_LIBS)

check_PROGRAMS += tests/unit/net/test_inbound
tests_unit_net_test_inbound_SOURCES = tests/unit/net/test_inbound.c tests/unit/net/net_fixture.c tests/unit/net/net_fixture.h
tests_unit_net_test_inbound_LDADD = $(UNIT_LIBS) $(LIBEVENT_LIBS)

check_PROGRAMS += tests/unit/net/test_link
tests_unit_net_test_link_SOURCES = tests/unit/net/test_link.c tests/unit/net/net_fixture.c tests/unit/net/net_fixture.h
tests_unit_net_test_link_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_net_test_link_LDADD = $(UNIT_LIBS) $(LIBEVENT_LIBS)

check_PROGRAMS += tests/unit/net/test_links
tests_unit_net_test_links_SOURCES = tests/unit/net/test_links.c tests/unit/net/net_fixture.c tests/unit/net/net_fixture.h
tests_unit_net_test_links_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_net_test_links_LDADD = $(UNIT_LIBS) $(LIBEVENT_LIBS)

check_PROGRAMS += tests/unit/net/test_names
tests_unit_net_test_names_SOURCES = tests/unit/net/test_names.c tests/unit/net/net_fixture.c tests/unit/net/net_fixture.h
tests_unit_net_test_names_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_net_test_names_LDADD = $(UNIT_LIBS) $(LIBEVENT_LIBS)

check_PROGRAMS += tests/unit/net/test_lines
tests_unit_net_test_lines_SOURCES = tests/unit/net/test_lines.c tests/unit/net/net_fixture.c tests/unit/net/net_fixture.h
tests_unit_net_test_lines_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_net_test_lines_LDADD = $(UNIT_LIBS) $(LIBEVENT_LIBS)
