/* Keeps dkvctl's own descriptors from the commands that it starts.  libcurl opens socket pairs
 * without FD_CLOEXEC, and does not tell their numbers. */
#ifndef CLI_FILES_DESCRIPTORS_H
#define CLI_FILES_DESCRIPTORS_H

/* Call it before an exec.  The descriptors that dkvctl has inherited are still passed on. */
void descriptors_close_on_exec(void);

#endif
