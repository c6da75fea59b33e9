check_PROGRAMS += tests/unit/http/test_parser
tests_unit_http_test_parser_SOURCES = tests/unit/http/test_parser.c
tests_unit_http_test_parser_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/http/test_connection
tests_unit_http_test_connection_SOURCES = tests/unit/http/test_connection.c \
    tests/unit/http/fixture.h tests/unit/http/fixture.c
tests_unit_http_test_connection_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/http/test_server
tests_unit_http_test_server_SOURCES = tests/unit/http/test_server.c \
    tests/unit/http/fixture.h tests/unit/http/fixture.c
tests_unit_http_test_server_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/http/test_timeouts
tests_unit_http_test_timeouts_SOURCES = tests/unit/http/test_timeouts.c \
    tests/unit/http/fixture.h tests/unit/http/fixture.c
tests_unit_http_test_timeouts_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/http/test_unread
tests_unit_http_test_unread_SOURCES = tests/unit/http/test_unread.c \
    tests/unit/http/fixture.h tests/unit/http/fixture.c
tests_unit_http_test_unread_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/http/test_drain
tests_unit_http_test_drain_SOURCES = tests/unit/http/test_drain.c \
    tests/unit/http/fixture.h tests/unit/http/fixture.c
tests_unit_http_test_drain_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/http/test_turns
tests_unit_http_test_turns_SOURCES = tests/unit/http/test_turns.c \
    tests/unit/http/fixture.h tests/unit/http/fixture.c
tests_unit_http_test_turns_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/http/test_encrypted
tests_unit_http_test_encrypted_SOURCES = tests/unit/http/test_encrypted.c \
    tests/unit/http/fixture.h tests/unit/http/fixture.c
tests_unit_http_test_encrypted_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/http/test_parked
tests_unit_http_test_parked_SOURCES = tests/unit/http/test_parked.c \
    tests/unit/http/fixture.h tests/unit/http/fixture.c
tests_unit_http_test_parked_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/http/test_tunnel
tests_unit_http_test_tunnel_SOURCES = tests/unit/http/test_tunnel.c \
    tests/unit/http/fixture.h tests/unit/http/fixture.c
tests_unit_http_test_tunnel_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/http/test_bodies
tests_unit_http_test_bodies_SOURCES = tests/unit/http/test_bodies.c \
    tests/unit/http/fixture.h tests/unit/http/fixture.c
tests_unit_http_test_bodies_LDADD = $(UNIT_LIBS)
