/* What dkvd --check-config looks at besides the text of the configuration: whether what it names is
 * there, and can be used by the user who asks.  Changes nothing, opens no data. */
#ifndef TOOLS_CHECK_CONFIG_H
#define TOOLS_CHECK_CONFIG_H

#include "conf/conf.h"

/* Adds what would keep a start from succeeding to the conf's errors.  Names and addresses are warnings, because
 * they may be right by then.  The conf may have failed since it was loaded, and not before. */
void check_config_places(struct conf *conf);

#endif
