/* A cluster's directory: cluster.json, the CA and the secrets, and all that is generated from them.
 * It holds no absolute path, so it may be moved.
 *
 * Functions that return an int return the exit code, and have said what failed. */
#ifndef CLI_INIT_DIRECTORY_H
#define CLI_INIT_DIRECTORY_H

#include "cli/certs/ca.h"
#include "cli/init/commands.h"
#include "cli/init/topology.h"

#define DIRECTORY_PLAN        "cluster.json"
#define DIRECTORY_ADMIN       "admin.conf"
#define DIRECTORY_TOKEN       "root.token"
#define DIRECTORY_ARCHIVE_KEY "archive.key"
#define DIRECTORY_CREDENTIALS "archive.credentials"
#define DIRECTORY_GITIGNORE   "# This directory holds secrets.\n*\n"

/* The nodes warn from then on too. */
enum { DIRECTORY_CA_WARNING_DAYS = 180 };
enum { DIRECTORY_INPUT_BYTES_MAX = 16 << 20 };

struct directory {
    struct path path;
    json_t *topology;
    struct ca ca;
    int lock;
    struct file_set files;
    struct dkv_error err;
};

typedef int directory_change_fn(struct ctl *ctl, struct directory *d);

/* Gives the directory of --dir, and touches nothing. */
struct directory *directory_new(const struct ctl *ctl);
struct directory *directory_new_at(const char *path);
void directory_free(struct directory *d);
/* Locks and reads an existing directory, even if the CA's key is lost. */
int directory_open(struct directory *d);
/* Locks and reads an existing directory, and runs `change` on it. */
int directory_run(struct ctl *ctl, directory_change_fn *change);
/* The same, even if the CA's key is lost. */
int directory_run_keyless(struct ctl *ctl, directory_change_fn *change);
/* Makes the directory from the nodes' files that the operands name.  One that exists gets their
 * newer secrets. */
int directory_rebuild(const struct ctl *ctl);

struct path directory_path(const struct directory *d, const char *name);
/* The generated file that has a node's secrets, relative to the directory. */
struct path directory_bundle_name(const struct directory *d, const char *node);
/* Prints d->err unless the status is DKV_OK. */
int directory_report(const struct directory *d, int status);

/* These leave a failure in d->files.status.  The first then gives an empty text. */
char *directory_read(struct directory *d, const char *name);
/* Takes the text. */
void directory_stage(struct directory *d, const char *name, char *text, mode_t mode);
void directory_stage_topology(struct directory *d);
/* Adds the topology's Compose project, if it has one, to the file .env. */
void directory_stage_project(struct directory *d);

/* Each gives the text of its file, or NULL without random numbers. */
char *directory_make_token(void);
char *directory_make_archive_key(void);
/* Puts --namespace and --cluster-domain into the topology.  It returns a status, with d->err. */
int directory_set_namespace(struct directory *d, const struct args *args);
/* Puts the --archive flags into the topology of an open directory, and writes their secrets. */
int directory_set_archive(struct directory *d, const struct args *args);

struct ca_order directory_ca_order(const struct directory *d);
/* Issues the certificate of one of the topology's nodes or clients. */
int directory_issue(struct directory *d, const json_t *holder);
/* Issues all certificates, or only those that are missing, revoked or expired. */
int directory_issue_all(struct directory *d, bool renews);

/* Completes the certificates, and writes the topology and all generated files together. */
int directory_publish(struct directory *d);
/* Warns of hosts that can work, but are more often a mistake. */
void directory_warn_of_hosts(const struct directory *d);
/* Prints the commands that bring a node's files into use, or those of all nodes for NULL. */
void directory_print_install(const struct directory *d, const char *node, bool is_running);
/* The command line of a command such as "bundle renew" for this directory. */
struct path directory_bundle_command(const struct directory *d, const char *name);
/* The pipeline that takes the Secrets of a release into its directory. */
struct path directory_sync_command(const struct directory *d);
/* Gives a dkvctl command that asks this cluster, as target_command does; or prints it. */
char *directory_command(const struct directory *d, const char *name, const char *const *words);
void directory_print_command(const struct directory *d, const char *name, const char *const *words);

#endif
