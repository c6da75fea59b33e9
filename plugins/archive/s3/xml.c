#include "xml.h"

#include <stdio.h>
#include <string.h>

#include <expat.h>

struct reader {
    XML_Parser parser;
    xml_element_fn *element;
    void *ctx;
    char path[256], text[XML_TEXT_SIZE];
    size_t text_len;
    bool is_refused;
};

static void refuse(struct reader *r)
{
    r->is_refused = true;
    XML_StopParser(r->parser, XML_FALSE);
}

static void on_start(void *ctx, const char *name, const char **attributes)
{
    struct reader *r = ctx;
    size_t used = strlen(r->path), room = sizeof(r->path) - used;

    (void)attributes;
    r->text_len = 0;
    if ((size_t)snprintf(r->path + used, room, "/%s", name) >= room)
        refuse(r);
}

static void on_text(void *ctx, const char *text, int len)
{
    struct reader *r = ctx;

    if ((size_t)len >= sizeof(r->text) - r->text_len) {
        refuse(r);
        return;
    }
    memcpy(r->text + r->text_len, text, (size_t)len);
    r->text_len += (size_t)len;
}

static void on_end(void *ctx, const char *name)
{
    struct reader *r = ctx;

    /* A stopped parser still ends an empty element. */
    if (r->is_refused)
        return;
    r->text[r->text_len] = '\0';
    r->element(r->ctx, r->path, r->text);
    r->text_len = 0;
    r->path[strlen(r->path) - strlen(name) - 1] = '\0';
}

static void on_doctype(void *ctx, const char *name, const char *system_id, const char *public_id,
                       int has_subset)
{
    (void)name;
    (void)system_id;
    (void)public_id;
    (void)has_subset;
    refuse(ctx);
}

bool xml_read(struct dkv_slice document, xml_element_fn *element, void *ctx)
{
    struct reader r = {.parser = XML_ParserCreate(NULL), .element = element, .ctx = ctx};
    enum XML_Status status;

    if (r.parser == NULL)
        return false;
    XML_SetUserData(r.parser, &r);
    XML_SetElementHandler(r.parser, on_start, on_end);
    XML_SetCharacterDataHandler(r.parser, on_text);
    XML_SetStartDoctypeDeclHandler(r.parser, on_doctype);
    status = XML_Parse(r.parser, document.data, (int)document.len, XML_TRUE);
    XML_ParserFree(r.parser);
    return status == XML_STATUS_OK;
}
