libdkvcore_a_SOURCES += \
    core/access/board.h core/access/board.c \
    core/access/bounds.h core/access/bounds.c \
    core/access/change.h core/access/change.c \
    core/access/document.h core/access/document.c \
    core/access/edit.h core/access/edit.c \
    core/access/item.h core/access/item.c \
    core/access/list.h core/access/list.c \
    core/access/jwt.h core/access/jwt.c \
    core/access/logins.h core/access/logins.c \
    core/access/password.h core/access/password.c \
    core/access/role.h core/access/role.c \
    core/access/users.h core/access/users.c \
    core/access/writers.h core/access/writers.c \
    core/access/guard.h core/access/guard.c \
    core/access/rule.h core/access/rule.c \
    core/access/fingerprint.h core/access/fingerprint.c \
    core/access/secret.h core/access/secret.c \
    core/access/table.h core/access/table.c core/access/table_json.h \
    core/access/timestamp.h core/access/timestamp.c plugins/common/rfc3339.h \
    core/access/typo.h core/access/typo.c
