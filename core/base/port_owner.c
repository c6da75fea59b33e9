#include "base/port_owner.h"

#include <ctype.h>
#include <dirent.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <netinet/in.h>

#define TCP_LISTEN 0x0a

enum { NAME_SIZE = 64, LISTENERS_MAX = 32 };

/* An IPv4 address has the first word only. The words are in network order, as in /proc. */
struct endpoint {
    bool is_v6;
    uint32_t words[4];
    unsigned port;
};

struct listener {
    struct endpoint at;
    char link[48]; /* This is how /proc/PID/fd shows the socket. */
    unsigned uid;
};

struct listeners {
    struct listener items[LISTENERS_MAX];
    size_t count;
};

static struct endpoint endpoint_of(const struct sockaddr *sa)
{
    const struct sockaddr_in6 *v6 = (const void *)sa;
    const struct sockaddr_in *v4 = (const void *)sa;
    struct endpoint at = {.is_v6 = sa->sa_family == AF_INET6};

    at.port = ntohs(at.is_v6 ? v6->sin6_port : v4->sin_port);
    if (at.is_v6)
        memcpy(at.words, &v6->sin6_addr, sizeof(at.words));
    else
        at.words[0] = v4->sin_addr.s_addr;
    return at;
}

static bool is_any(const struct endpoint *at)
{
    return (at->words[0] | at->words[1] | at->words[2] | at->words[3]) == 0;
}

static bool has_same_address(const struct endpoint *a, const struct endpoint *b)
{
    /* Java listens on ::ffff:127.0.0.1 when it is given 127.0.0.1. */
    if (a->is_v6 && !b->is_v6)
        return a->words[2] == htonl(0xffff) && a->words[3] == b->words[0];
    return memcmp(a->words, b->words, sizeof(a->words)) == 0;
}

static bool parse_listener(const char *line, struct listener *out)
{
    uint32_t *words = out->at.words;
    unsigned long inode;
    unsigned state;
    char hex[33];

    *out = (struct listener){0};
    if (sscanf(line, " %*d: %32[0-9A-Fa-f]:%x %*[0-9A-Fa-f]:%*x %x %*x:%*x %*x:%*x %*x %u %*d %lu",
               hex, &out->at.port, &state, &out->uid, &inode) != 5)
        return false;
    out->at.is_v6 = sscanf(hex, "%8x%8x%8x%8x", &words[0], &words[1], &words[2], &words[3]) == 4;
    snprintf(out->link, sizeof(out->link), "socket:[%lu]", inode);
    return state == TCP_LISTEN;
}

/* Sockets that share an address have one owner, so the first stands for all. */
static void add_listener(struct listeners *found, const struct listener *one)
{
    for (size_t i = 0; i < found->count; i++) {
        if (has_same_address(&found->items[i].at, &one->at))
            return;
    }
    if (found->count < LISTENERS_MAX)
        found->items[found->count++] = *one;
}

static void read_table(const char *table, const struct endpoint *at, struct listeners *found)
{
    FILE *file = fopen(table, "re");
    struct listener one;
    char line[512];

    if (file == NULL)
        return;
    while (fgets(line, sizeof(line), file) != NULL) {
        if (parse_listener(line, &one) && one.at.port == at->port &&
            (is_any(at) || is_any(&one.at) || has_same_address(&one.at, at)))
            add_listener(found, &one);
    }
    fclose(file);
}

/* /proc does not say whether an IPv6 socket takes IPv4 too, so those are the second choice. */
static void find_listeners(const struct sockaddr *sa, struct listeners *found_out)
{
    struct endpoint at = endpoint_of(sa);

    found_out->count = 0;
    if (!at.is_v6)
        read_table("/proc/net/tcp", &at, found_out);
    if (found_out->count == 0)
        read_table("/proc/net/tcp6", &at, found_out);
}

static bool has_descriptor(const char *pid, const char *wanted)
{
    char path[300], target[64];
    struct dirent *entry;
    bool found = false;
    DIR *dir;

    snprintf(path, sizeof(path), "/proc/%s/fd", pid);
    dir = opendir(path);
    if (dir == NULL)
        return false;
    while (!found && (entry = readdir(dir)) != NULL) {
        ssize_t len = readlinkat(dirfd(dir), entry->d_name, target, sizeof(target) - 1);

        if (len > 0) {
            target[len] = '\0';
            found = strcmp(target, wanted) == 0;
        }
    }
    closedir(dir);
    return found;
}

static void read_name(const char *pid, char name_out[NAME_SIZE])
{
    char path[300];
    FILE *file;

    strcpy(name_out, "?");
    snprintf(path, sizeof(path), "/proc/%s/comm", pid);
    file = fopen(path, "re");
    if (file == NULL)
        return;
    if (fgets(name_out, NAME_SIZE, file) != NULL)
        name_out[strcspn(name_out, "\n")] = '\0';
    fclose(file);
}

static void name_process(const char *pid, char *out, size_t size)
{
    char name[NAME_SIZE];

    read_name(pid, name);
    snprintf(out, size, "process %.16s (%.32s)", pid, name);
}

/* The program that asks may be a renamed copy, and the other's name may end in its version. */
static bool is_dkvd(const char *pid)
{
    char own[NAME_SIZE], name[NAME_SIZE];

    read_name("self", own);
    read_name(pid, name);
    return strcmp(name, own) == 0 || strncmp(name, "dkvd", strlen("dkvd")) == 0;
}

/* A dkvd shows its descriptors to root alone, because it may not be dumped.  Then its name has to do. */
static bool is_closed_twin(const char *pid, unsigned uid)
{
    char path[300];
    struct stat st;

    snprintf(path, sizeof(path), "/proc/%s", pid);
    if (stat(path, &st) != 0 || st.st_uid != uid || atol(pid) == (long)getpid())
        return false;
    snprintf(path, sizeof(path), "/proc/%s/fd", pid);
    return access(path, R_OK) != 0 && is_dkvd(pid);
}

/* Gives the next process of an open /proc, or NULL. */
static const char *next_pid(DIR *proc)
{
    const struct dirent *entry;

    while (proc != NULL && (entry = readdir(proc)) != NULL) {
        if (isdigit((unsigned char)entry->d_name[0]))
            return entry->d_name;
    }
    return NULL;
}

/* False if no process has it, or none that we may look into. */
static bool find_process(const struct listener *listener, char *out, size_t size)
{
    DIR *proc = opendir("/proc");
    char twin[32] = "";
    unsigned twins = 0;
    const char *pid;
    bool found = false;

    while (!found && (pid = next_pid(proc)) != NULL) {
        found = has_descriptor(pid, listener->link);
        if (found) {
            name_process(pid, out, size);
        } else if (is_closed_twin(pid, listener->uid)) {
            snprintf(twin, sizeof(twin), "%.31s", pid);
            twins++;
        }
    }
    if (proc != NULL)
        closedir(proc);
    if (!found && twins == 1)
        name_process(twin, out, size);
    return found || twins == 1;
}

void port_owner_find(const struct sockaddr *sa, char *out, size_t size)
{
    struct listeners found;

    out[0] = '\0';
    find_listeners(sa, &found);
    if (found.count > 0 && !find_process(&found.items[0], out, size))
        snprintf(out, size, "a process of user %u", found.items[0].uid);
}

static bool may_be_wanted(const struct listener *listener, port_owner_wanted_fn *is_wanted,
                          const void *ctx)
{
    DIR *proc = opendir("/proc");
    bool is_found = false, has_twin = false, may_be = false;
    const char *pid;

    while (!is_found && (pid = next_pid(proc)) != NULL) {
        is_found = has_descriptor(pid, listener->link);
        if (is_found) {
            may_be = is_dkvd(pid) && is_wanted(atoi(pid), ctx);
        } else if (listener->uid == geteuid() && is_closed_twin(pid, listener->uid)) {
            has_twin = true;
            may_be = may_be || is_wanted(atoi(pid), ctx);
        }
    }
    if (proc != NULL)
        closedir(proc);
    return is_found || has_twin ? may_be : listener->uid == geteuid();
}

enum port_owner_match port_owner_match(const struct sockaddr *sa, port_owner_wanted_fn *is_wanted,
                                       const void *ctx)
{
    struct listeners found;

    find_listeners(sa, &found);
    for (size_t i = 0; i < found.count; i++) {
        if (!may_be_wanted(&found.items[i], is_wanted, ctx))
            return PORT_OWNER_OTHER;
    }
    return found.count == 0 ? PORT_OWNER_NONE : PORT_OWNER_WANTED;
}
