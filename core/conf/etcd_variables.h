/* Refuses the variables of an etcd server without which a node would be unsafe.
 *
 * On the thread that owns the conf. */
#ifndef CONF_ETCD_VARIABLES_H
#define CONF_ETCD_VARIABLES_H

#include "conf/conf.h"

/* Adds an error for each whose equivalent is not set.  It is for a node that is to run. */
void conf_check_etcd_variables(struct conf *conf, bool is_auth_enabled);

#endif
