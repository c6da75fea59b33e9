check_PROGRAMS += tests/unit/cli/test_args tests/unit/cli/test_import tests/unit/cli/test_output
check_PROGRAMS += tests/unit/cli/test_file_name
tests_unit_cli_test_args_SOURCES = tests/unit/cli/test_args.c tests/unit/cli/cli_test.h
tests_unit_cli_test_args_CPPFLAGS = $(cli_cppflags)
tests_unit_cli_test_args_LDADD = $(CLI_LIBS) $(CMOCKA_LIBS)
tests_unit_cli_test_file_name_SOURCES = tests/unit/cli/test_file_name.c tests/unit/cli/cli_test.h \
    tests/unit/cli/import_test.h
tests_unit_cli_test_file_name_CPPFLAGS = $(cli_cppflags)
tests_unit_cli_test_file_name_LDADD = $(CLI_LIBS) $(CMOCKA_LIBS)
tests_unit_cli_test_import_SOURCES = tests/unit/cli/test_import.c tests/unit/cli/cli_test.h \
    tests/unit/cli/import_test.h
tests_unit_cli_test_import_CPPFLAGS = $(cli_cppflags)
tests_unit_cli_test_import_LDADD = $(CLI_LIBS) $(CMOCKA_LIBS)
tests_unit_cli_test_output_SOURCES = tests/unit/cli/test_output.c tests/unit/cli/cli_test.h
tests_unit_cli_test_output_CPPFLAGS = $(cli_cppflags)
tests_unit_cli_test_output_LDADD = $(CLI_LIBS) $(CMOCKA_LIBS)
