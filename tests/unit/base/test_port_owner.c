#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <cmocka.h>
#include <netinet/in.h>

#include "base/port_owner.h"

enum { NOBODY = 65534 };

/* As dkvd: its descriptors are for root to see. */
static _Noreturn void hold(int fd, int ready)
{
    if (prctl(PR_SET_DUMPABLE, 0UL, 0UL, 0UL, 0UL) != 0 || listen(fd, 1) != 0 ||
        write(ready, "x", 1) != 1)
        _exit(99);
    for (;;)
        (void)pause();
}

static bool is_process(pid_t pid, const void *wanted)
{
    return pid == *(const pid_t *)wanted;
}

static void test_a_process_that_hides_its_descriptors_is_named(void **state)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(address);
    char told[96], wanted[96], byte;
    int fd, ready[2];
    enum port_owner_match as_wanted, as_other;
    pid_t owner;

    (void)state;
    /* Root sees everything, so who asks is somebody else. */
    assert_true(getuid() != 0 || setuid(NOBODY) == 0);
    fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &len), 0);
    assert_int_equal(pipe(ready), 0);
    owner = fork();
    assert_true(owner >= 0);
    if (owner == 0)
        hold(fd, ready[1]);
    assert_int_equal(close(fd), 0);
    assert_int_equal(read(ready[0], &byte, 1), 1);

    port_owner_find((struct sockaddr *)&address, told, sizeof(told));
    as_wanted = port_owner_match((struct sockaddr *)&address, is_process, &owner);
    as_other = port_owner_match((struct sockaddr *)&address, is_process, &(pid_t){0});
    (void)kill(owner, SIGKILL);
    assert_int_equal(waitpid(owner, NULL, 0), owner);
    (void)snprintf(wanted, sizeof(wanted), "process %d (test_port_owner)", (int)owner);
    assert_string_equal(told, wanted);
    assert_int_equal(as_wanted, PORT_OWNER_WANTED);
    assert_int_equal(as_other, PORT_OWNER_OTHER);
    assert_int_equal(port_owner_match((struct sockaddr *)&address, is_process, &owner),
                     PORT_OWNER_NONE);
    port_owner_find((struct sockaddr *)&address, told, sizeof(told));
    assert_string_equal(told, "");
    (void)close(ready[0]);
    (void)close(ready[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_process_that_hides_its_descriptors_is_named),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
