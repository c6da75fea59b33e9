libdkvcore_a_SOURCES += \
    core/base/address.h core/base/address.c core/base/address_parse.c \
    core/base/array.h core/base/assert.h core/base/panic.c \
    core/base/blob.h \
    core/base/block_cache.h core/base/block_cache.c \
    core/base/budget.h core/base/small_buf.h core/base/buf.h core/base/buf.c core/base/buf_text.h \
    core/base/clock.h core/base/clock.c \
    core/base/cluster_identity.h core/base/cluster_identity.c \
    core/base/codec.h \
    core/base/env.h core/base/fs.h core/base/fs_posix.c core/base/fd_write.h core/base/fd_write.c \
    core/base/fd_remove.h core/base/fd_remove.c \
    core/base/compress.c core/base/compress.h \
    core/base/error.h core/base/error.c \
    core/base/exit_codes.h core/base/exit_codes.c \
    core/base/file.h core/base/file.c \
    core/base/histogram.h \
    core/base/human.h core/base/human.c \
    core/base/exposure.h \
    core/base/job_thread.h core/base/job_thread.c \
    core/base/json_scan.h core/base/json_scan.c \
    core/base/list.h core/base/name.h plugins/common/scratch.h \
    core/base/log.h core/base/log.c \
    core/base/limits.h \
    core/base/log_keys.h core/base/log_keys.c \
    core/base/log_line.h core/base/log_line.c \
    core/base/log_request.h \
    core/base/log_writer.h core/base/log_writer.c \
    core/base/mailbox.h core/base/mailbox.c \
    core/base/mem.h core/base/mem.c \
    core/base/mountinfo.h core/base/mountinfo.c \
    core/base/port_owner.h core/base/port_owner.c \
    core/base/recent.h core/base/recent.c \
    core/base/redact.h core/base/redact.c \
    core/base/refusals.h core/base/refusals.c \
    core/base/rng.h core/base/rng.c \
    core/base/shell.h core/base/shell.c \
    core/base/shown_conf.h core/base/shown_conf.c \
    core/base/siphash.h plugins/common/siphash.h \
    core/base/site.h core/base/site.c \
    core/base/slowlog.h core/base/slowlog.c \
    core/base/status.h \
    core/base/table.h core/base/table.c \
    core/base/hex.h core/base/minmax.h core/base/slice.h core/base/text.h core/base/text.c \
    core/base/thread.h core/base/thread.c \
    core/base/typed.h core/base/typed.c \
    core/base/utf8.h core/base/utf8.c \
    core/base/varint.h core/base/word.h \
    core/base/xxh3.h plugins/common/xxh3.h
