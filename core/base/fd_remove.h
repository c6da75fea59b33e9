/* Removes a large file without holding up the other users of its disk. It blocks. */
#ifndef BASE_FD_REMOVE_H
#define BASE_FD_REMOVE_H

/* Gigabytes take many seconds, so only a thread that has called this frees them in steps. */
void fd_remove_allow_pauses(void);

/* Acts as unlinkat() without flags. A file that has another name, or that is open anywhere,
 * keeps its content. */
int fd_remove_gradually(int root, const char *path);

#endif
