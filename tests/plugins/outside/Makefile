# Builds the plugins with what `make install` of dkv has put in place and nothing else.
# A dkv that is not in a standard place: PKG_CONFIG_PATH=/opt/dkv/lib/pkgconfig make
PKG_CONFIG ?= pkg-config
PLUGINS_DIR ?= $(shell $(PKG_CONFIG) --variable=pluginsdir dkv-plugin)
CFLAGS ?= -O2 -g -Wall -Wextra
DKV_CFLAGS := $(shell $(PKG_CONFIG) --cflags dkv-plugin)
DKV_LIBS := $(shell $(PKG_CONFIG) --libs dkv-plugin)
PLUGINS = $(patsubst %.c,%.so,$(wildcard *.c))

# NAME_PACKAGES names the libraries of NAME.c for pkg-config, and LDLIBS adds others for all plugins.
durable_PACKAGES = lmdb

ifneq ($(shell $(PKG_CONFIG) --exists $(durable_PACKAGES) && echo yes),yes)
$(info durable.so is left out: it needs liblmdb-dev or lmdb-devel)
PLUGINS := $(filter-out durable.so,$(PLUGINS))
endif

all: $(PLUGINS)

# dkv loads no plugin that others can write to.
%.so: %.c
	umask go-w && $(CC) -std=c11 -fPIC -fvisibility=hidden $(DKV_CFLAGS) $(CPPFLAGS) $(CFLAGS) \
	    -shared -Wl,-z,defs $(LDFLAGS) -o $@ $< $(DKV_LIBS) -pthread \
	    $(if $($*_PACKAGES),$(shell $(PKG_CONFIG) --cflags --libs $($*_PACKAGES))) $(LDLIBS)

install: all
	install -d $(DESTDIR)$(PLUGINS_DIR)
	install -m 755 $(PLUGINS) $(DESTDIR)$(PLUGINS_DIR)/

clean:
	rm -f $(PLUGINS)

.PHONY: all install clean
