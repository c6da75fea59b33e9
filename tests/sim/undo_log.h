/* The invariants of the history's files.  They do nothing unless the plan sets history_bytes. */
#ifndef SIM_UNDO_LOG_H
#define SIM_UNDO_LOG_H

#include "world.h"

void undo_log_check(struct node *n); /* after a job of the storage */
void undo_log_note_end(struct node *n, enum node_end how);
void undo_log_check_start(struct node *n);
void undo_log_check_end(struct world *w); /* long after the last fault */
void undo_log_rot(struct node *n);

#endif
