libdkvcore_a_SOURCES += core/api/etcd/module.h
