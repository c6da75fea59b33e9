/* jansson reads and writes every name and value.  This file handles only the punctuation of the two
 * objects and the three lists that enclose the items. */
#include "access/document.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"

static json_t *empty_frame(void)
{
    return json_pack("{s:i,s:[]}", "version", ACCESS_VERSION_FIRST, "tokens");
}

/* The list that a member of the root or of "auth" holds, or ACCESS_KINDS. */
static enum access_kind kind_of_member(bool is_root, const char *name)
{
    if (is_root)
        return strcmp(name, "tokens") == 0 ? ACCESS_TOKENS : ACCESS_KINDS;
    if (strcmp(name, "users") == 0)
        return ACCESS_USERS;
    return strcmp(name, "roles") == 0 ? ACCESS_ROLES : ACCESS_KINDS;
}

static const char *brackets_of(enum access_kind kind)
{
    return kind == ACCESS_TOKENS ? "[]" : "{}";
}

/* --- reading --- */

struct reader {
    const char *at, *end;
    const struct access_document *base;
    struct access_document *document;
    struct dkv_error *err;
    bool has_bad_item; /* `err` says why. */
};

static void skip_space(struct reader *r)
{
    while (r->at < r->end && (*r->at == ' ' || *r->at == '\n' || *r->at == '\r' || *r->at == '\t'))
        r->at++;
}

static bool take(struct reader *r, char wanted)
{
    skip_space(r);
    if (r->at == r->end || *r->at != wanted)
        return false;
    r->at++;
    return true;
}

/* Gives NULL if it is malformed. */
static json_t *take_value(struct reader *r)
{
    json_error_t error;
    json_t *value =
        json_loadb(r->at, (size_t)(r->end - r->at),
                   JSON_REJECT_DUPLICATES | JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK, &error);

    if (value != NULL)
        r->at += error.position;
    return value;
}

/* Gives the name of a member, and takes its colon too; or NULL. */
static json_t *take_name(struct reader *r)
{
    json_t *name = take_value(r);

    if (json_is_string(name) && take(r, ':'))
        return name;
    json_decref(name);
    return NULL;
}

/* Gives NULL if it is malformed. */
static struct access_item *parse_item(struct reader *r, enum access_kind kind)
{
    const char *start = r->at, *name;
    json_t *member = kind != ACCESS_TOKENS ? take_name(r) : NULL;
    json_t *json = kind == ACCESS_TOKENS || member != NULL ? take_value(r) : NULL;
    struct access_item *item = NULL;

    name = json_string_value(kind == ACCESS_TOKENS ? json_object_get(json, "name") : member);
    if (json != NULL)
        item = access_item_new(kind, name != NULL ? name : "", json,
                               (struct dkv_slice){start, (size_t)(r->at - start)});
    json_decref(member);
    return item;
}

/* A valid item ends with a bracket, so no longer one begins with its text. */
static bool take_known(struct reader *r, const struct access_item *item)
{
    if (item->text.len > (size_t)(r->end - r->at) ||
        memcmp(r->at, item->text.data, item->text.len) != 0)
        return false;
    r->at += item->text.len;
    return true;
}

struct list_reader {
    enum access_kind kind;
    struct access_list *list;
    const struct access_list *base;
    uint32_t *moves;
    uint32_t expected; /* the position in the base of the item that probably comes next */
};

static bool take_item(struct reader *r, struct list_reader *l)
{
    const struct access_place *namesake;
    struct access_item *item;

    skip_space(r);
    if (l->expected < l->base->items.count && take_known(r, l->base->items.at[l->expected])) {
        l->moves[l->expected] = l->list->items.count;
        ARRAY_PUSH(&l->list->items, access_item_ref(l->base->items.at[l->expected++]));
        return true;
    }
    item = parse_item(r, l->kind);
    if (item == NULL)
        return false;
    ARRAY_PUSH(&l->list->items, item);
    /* The item has changed, or those before it are gone.  The base goes on after it. */
    namesake = access_list_find(l->base, item->name);
    if (namesake != NULL && namesake->position >= l->expected)
        l->expected = namesake->position + 1;
    r->has_bad_item = access_item_read(item, l->list->items.count, r->err) != DKV_OK;
    return !r->has_bad_item;
}

/* The opening bracket is taken already. */
static bool take_items(struct reader *r, struct list_reader *l)
{
    char closing = brackets_of(l->kind)[1];

    if (take(r, closing))
        return true;
    do {
        if (!take_item(r, l))
            return false;
    } while (take(r, ','));
    return take(r, closing);
}

static bool has_unique_names(const struct access_list *list)
{
    const struct access_place *view = list->by_name;

    for (size_t i = 1; i < list->items.count; i++) {
        if (strcmp(view[i - 1].item->name, view[i].item->name) == 0)
            return false;
    }
    return true;
}

static bool take_list(struct reader *r, enum access_kind kind)
{
    struct list_reader l = {
        .kind = kind, .list = &r->document->lists[kind], .base = &r->base->lists[kind]};
    bool is_good;

    l.moves = xreallocarray(NULL, l.base->items.count + 1, sizeof(l.moves[0]));
    for (size_t i = 0; i < l.base->items.count; i++)
        l.moves[i] = ACCESS_NOWHERE;
    is_good = take_items(r, &l);
    if (is_good)
        access_list_sort(l.list, l.base, l.moves);
    free(l.moves);
    return is_good && (kind == ACCESS_TOKENS || has_unique_names(l.list));
}

static bool take_members(struct reader *r, json_t *object);

static bool take_member(struct reader *r, json_t *object, const char *name)
{
    bool is_root = object == r->document->frame;
    enum access_kind kind = kind_of_member(is_root, name);

    if (json_object_get(object, name) != NULL)
        return false;
    if (kind != ACCESS_KINDS && take(r, brackets_of(kind)[0])) {
        json_object_set_new(object, name, kind == ACCESS_TOKENS ? json_array() : json_object());
        return take_list(r, kind);
    }
    if (is_root && strcmp(name, "auth") == 0 && take(r, '{')) {
        json_object_set_new(object, name, json_object());
        return take_members(r, json_object_get(object, name));
    }
    return json_object_set_new(object, name, take_value(r)) == 0;
}

/* The opening brace is taken already. */
static bool take_members(struct reader *r, json_t *object)
{
    if (take(r, '}'))
        return true;
    do {
        json_t *name = take_name(r);
        bool is_good = name != NULL && take_member(r, object, json_string_value(name));

        json_decref(name);
        if (!is_good)
            return false;
    } while (take(r, ','));
    return take(r, '}');
}

static bool take_document(struct reader *r)
{
    if (!take(r, '{') || !take_members(r, r->document->frame))
        return false;
    skip_space(r);
    return r->at == r->end;
}

static json_int_t version_of(const struct access_document *document)
{
    return json_integer_value(json_object_get(document->frame, "version"));
}

int access_document_read(struct dkv_slice text, const struct access_document *base,
                         struct access_document *document_out, struct dkv_error *err)
{
    static const struct access_document none;
    struct dkv_error item_err = {0};
    struct reader r = {.base = base != NULL ? base : &none, .document = document_out};
    const json_t *auth;
    bool is_whole;

    *document_out = (struct access_document){.frame = text.len > 0 ? json_object() : empty_frame()};
    if (text.len == 0)
        return DKV_OK;
    r.at = text.data;
    r.end = r.at + text.len;
    r.err = &item_err;
    is_whole = take_document(&r);
    if (r.has_bad_item && version_of(document_out) <= ACCESS_VERSION_NEWEST)
        return dkv_error_set(err, DKV_EINVAL, "%s", item_err.text);
    if (!is_whole || version_of(document_out) < ACCESS_VERSION_FIRST ||
        version_of(document_out) > ACCESS_VERSION_NEWEST ||
        !json_is_array(json_object_get(document_out->frame, "tokens")))
        return dkv_error_set(err, DKV_EINVAL, "it is no table of tokens that this version knows");
    auth = json_object_get(document_out->frame, "auth");
    if (auth != NULL && (!json_is_object(json_object_get(auth, "users")) ||
                         !json_is_object(json_object_get(auth, "roles"))))
        return dkv_error_set(err, DKV_EINVAL, "its users or roles are missing");
    return DKV_OK;
}

/* --- drafts --- */

void access_document_copy(const struct access_document *from, struct access_document *copy_out)
{
    *copy_out = (struct access_document){.frame = from != NULL ? json_deep_copy(from->frame)
                                                               : empty_frame()};
    for (size_t kind = 0; from != NULL && kind < ACCESS_KINDS; kind++) {
        const struct access_list *list = &from->lists[kind];

        for (size_t i = 0; i < list->items.count; i++)
            ARRAY_PUSH(&copy_out->lists[kind].items, access_item_ref(list->items.at[i]));
    }
}

void access_document_upgrade(struct access_document *document, enum access_version at_least)
{
    if (version_of(document) < at_least)
        json_object_set_new(document->frame, "version", json_integer(at_least));
}

void access_document_fini(struct access_document *document)
{
    for (size_t kind = 0; kind < ACCESS_KINDS; kind++)
        access_list_fini(&document->lists[kind]);
    json_decref(document->frame);
}

/* --- writing --- */

static int add_text(const char *text, size_t len, void *to)
{
    buf_add(to, text, len);
    return 0;
}

static void write_value(const json_t *value, struct buf *to)
{
    int failed = json_dump_callback(value, add_text, to, JSON_COMPACT | JSON_ENCODE_ANY);

    dkv_assert(failed == 0);
}

static void write_name(const char *name, struct buf *to)
{
    json_t *text = json_string(name);

    write_value(text, to);
    buf_add_u8(to, ':');
    json_decref(text);
}

static void write_item(const struct access_item *item, struct buf *to)
{
    if (item->text.len > 0) {
        buf_add(to, item->text.data, item->text.len);
        return;
    }
    if (item->kind != ACCESS_TOKENS)
        write_name(item->name, to);
    write_value(item->json, to);
}

static void write_list(const struct access_list *list, const char *brackets, struct buf *to)
{
    buf_add(to, &brackets[0], 1);
    for (size_t i = 0; i < list->items.count; i++) {
        if (i > 0)
            buf_add_u8(to, ',');
        write_item(list->items.at[i], to);
    }
    buf_add(to, &brackets[1], 1);
}

static void write_object(const struct access_document *document, json_t *object, struct buf *to)
{
    bool is_root = object == document->frame;

    buf_add_u8(to, '{');
    for (void *at = json_object_iter(object); at != NULL; at = json_object_iter_next(object, at)) {
        const char *name = json_object_iter_key(at);
        enum access_kind kind = kind_of_member(is_root, name);

        if (at != json_object_iter(object))
            buf_add_u8(to, ',');
        write_name(name, to);
        if (kind != ACCESS_KINDS)
            write_list(&document->lists[kind], brackets_of(kind), to);
        else if (is_root && strcmp(name, "auth") == 0)
            write_object(document, json_object_iter_value(at), to);
        else
            write_value(json_object_iter_value(at), to);
    }
    buf_add_u8(to, '}');
}

void access_document_write(const struct access_document *document, struct buf *text_out)
{
    write_object(document, document->frame, text_out);
}
