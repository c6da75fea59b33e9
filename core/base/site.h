/* Named places at which a test can end or pause a real daemon (docs/internals/testing.md).
 *
 * In dkvd a site does nothing.  The black box links the same objects with another site_pass(), and
 * finds the names by searching the source: write each as a literal, "area.what_has_happened".  A
 * site costs a call, so it belongs where a batch passes, and not in a loop over requests.
 *
 * Any thread. */
#ifndef BASE_SITE_H
#define BASE_SITE_H

void site_pass(const char *name);

#endif
