#include "cli/export/json_tree.h"

#include <string.h>

#include "base/slice.h"
#include "base/text.h"
#include "cli/import/json_value.h"

static void begin_line(const struct export_tree *tree, struct buf *to)
{
    buf_addf(to, "\n%*s", 2 * (int)(tree->depth + 1), "");
}

static void close_folders(struct export_tree *tree, struct buf *to, size_t depth)
{
    while (tree->depth > depth) {
        tree->depth--;
        begin_line(tree, to);
        buf_add_u8(to, '}');
    }
}

static size_t common_len(const struct buf *last, struct dkv_slice name)
{
    const uint8_t *bytes = name.data;
    size_t len = 0;

    while (len < last->len && len < name.len && last->data[len] == bytes[len])
        len++;
    return len;
}

/* Other names may sort between a key and its folder, as a.b does between a and a/b. */
static bool find_key_that_is_folder(const struct export_tree *tree, struct dkv_slice name,
                                    size_t common, size_t *len_out)
{
    const uint8_t *bytes = name.data;

    for (size_t len = 0; len <= common && len < name.len && len < tree->is_key.len; len++) {
        if (tree->is_key.data[len] && bytes[len] == '/') {
            *len_out = len;
            return true;
        }
    }
    return false;
}

static void remember(struct export_tree *tree, struct dkv_slice name, size_t common)
{
    if (tree->is_key.len > common + 1)
        tree->is_key.len = common + 1;
    while (tree->is_key.len <= name.len)
        buf_add_u8(&tree->is_key, false);
    tree->is_key.data[name.len] = true;
    buf_set(&tree->last, name);
    tree->count++;
}

/* The keys of a folder follow each other, so those that it shares with the last name are open. */
static void add_names(struct export_tree *tree, struct buf *to, struct dkv_slice name,
                      size_t common)
{
    const char *bytes = name.len > 0 ? name.data : "";
    size_t begin = 0, shared = 0;

    for (size_t i = 0; i < common; i++) {
        if (bytes[i] == '/') {
            shared++;
            begin = i + 1;
        }
    }
    close_folders(tree, to, shared);
    buf_add_u8(to, tree->count == 0 ? '{' : ',');
    for (size_t end = begin; end <= name.len; end++) {
        if (end < name.len && bytes[end] != '/')
            continue;
        begin_line(tree, to);
        text_add_json_string(to, bytes + begin, end - begin);
        buf_add_text(to, end < name.len ? ": {" : ": ");
        tree->depth += end < name.len;
        begin = end + 1;
    }
}

const char *export_tree_add(struct export_tree *tree, struct buf *to, struct dkv_slice name,
                            struct dkv_slice value, size_t *len_out)
{
    size_t common = common_len(&tree->last, name);

    *len_out = name.len;
    if (!text_is_utf8(name.data, name.len) || slice_find_control(name) != NULL)
        return "its name is binary, or has a control character";
    if (!text_is_utf8(value.data, value.len))
        return "its value is binary";
    if (find_key_that_is_folder(tree, name, common, len_out))
        return "it is also the folder of other keys";
    add_names(tree, to, name, common);
    if (tree->is_typed && json_value_is_typed(value))
        buf_add(to, value.data, value.len);
    else
        text_add_json_string(to, value.data, value.len);
    remember(tree, name, common);
    return NULL;
}

void export_tree_end(struct export_tree *tree, struct buf *to)
{
    close_folders(tree, to, 0);
    buf_add_text(to, tree->count == 0 ? "{}\n" : "\n}\n");
}

void export_tree_fini(struct export_tree *tree)
{
    buf_fini(&tree->last);
    buf_fini(&tree->is_key);
}
