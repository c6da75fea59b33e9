#include "base/shown_conf.h"

#include <pthread.h>
#include <stdlib.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static char *shown;

void shown_conf_set(char *text)
{
    pthread_mutex_lock(&mutex);
    free(shown);
    shown = text;
    pthread_mutex_unlock(&mutex);
}

void shown_conf_read(struct buf *to)
{
    pthread_mutex_lock(&mutex);
    if (shown != NULL)
        buf_add_text(to, shown);
    pthread_mutex_unlock(&mutex);
}
