# Every .html, .css, .js and .svg file below web/ is compiled into dkvd, without being listed here.
EXTRA_DIST += web
nodist_libdkvcore_a_SOURCES += page_files.c
CLEANFILES += page_files.c

# The recipe always runs, because make does not know the files.  A removal shows in its directory.
.PHONY: page-files-check
page_files.c: page-files-check
	@if test ! -f $@ || test -n "$$(find $(srcdir)/web $(srcdir)/core/api/embed.sh -newer $@)"; then \
	    $(SHELL) $(srcdir)/core/api/embed.sh --gzip embedded_page $(srcdir)/web $$(cd $(srcdir)/web && \
	        find . -type f ! -path '*/.*' | sed 's|^\./||' | grep -E '\.(html|css|js|svg)$$' | LC_ALL=C sort) \
	        >$@.tmp && mv $@.tmp $@; \
	fi
