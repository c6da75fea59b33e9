/* GET /certificates and POST /certificates/revocations. */
#include "api/native/certificates.h"

#include <stdlib.h>

#include "api/exposition.h"
#include "api/native/members.h"
#include "api/native/stats.h"
#include "api/native/snapshot.h"
#include "api/rest/fields.h"
#include "api/rest/routes.h"
#include "base/clock.h"
#include "base/hex.h"
#include "service/auth/rights.h"
#include "trust/lines.h"
#include "trust/trust.h"

#define EXAMPLE "{\"revoked\": [{\"issuer_key\": \"9c0e...\", \"serial\": \"7F3A\"}]}"

static const struct problem problem_full = {409, "too_many_revocations",
                                            "The list of revocations is full", OUTCOME_NONE};

static struct trust_rows report(const struct call *call)
{
    if (call->api->trust == NULL)
        return (struct trust_rows){0};
    return trust_report(call->api->trust, clock_wall_s());
}

/* --- the list --- */

static json_t *describe_id(const struct dkv_certificate_id *id)
{
    char key[KEY_TEXT_SIZE], serial[SERIAL_TEXT_SIZE];

    return json_pack("{ss ss}", "serial", lines_format_serial(id, serial), "issuer_key",
                     hex_format(id->issuer_key, sizeof(id->issuer_key), key));
}

static json_t *describe_uses(unsigned uses)
{
    return json_pack("[s* s* s*]", uses & TRUST_USE_PEER ? "peer" : NULL,
                     uses & TRUST_USE_HTTP ? "http" : NULL, uses & TRUST_USE_ETCD ? "etcd" : NULL);
}

static json_t *describe_row(const struct trust_row *row)
{
    static const char *const states[] = {
        [TRUST_OK] = "ok",           [TRUST_EXPIRES_SOON] = "expires_soon",
        [TRUST_EXPIRED] = "expired", [TRUST_REVOKED] = "revoked",
        [TRUST_RENEWED] = "renewed", [TRUST_UNTRUSTED] = "untrusted"};
    const struct dkv_certificate *c = &row->certificate;
    char key[KEY_TEXT_SIZE];
    json_t *object = json_pack("{ss ss so so ss ss}", "name", c->name, "state", states[row->state],
                               "not_before", snapshot_time((uint64_t)c->not_before), "expires",
                               snapshot_time((uint64_t)c->not_after), "key",
                               hex_format(c->key, sizeof(c->key), key), "issuer", c->issuer);
    json_t *id = describe_id(&c->id);

    json_object_update(object, id);
    json_decref(id);
    if (row->kind == TRUST_CLIENT)
        json_object_set_new(object, "last_seen", snapshot_time((uint64_t)row->seen_s));
    else if (row->kind != TRUST_PEER)
        json_object_set_new(object, "uses", describe_uses(row->uses));
    return object;
}

static json_t *describe_kind(const struct trust_rows *list, enum trust_kind kind)
{
    json_t *array = json_array();

    for (size_t i = 0; i < list->count; i++) {
        if (list->rows[i].kind == kind)
            json_array_append_new(array, describe_row(&list->rows[i]));
    }
    return array;
}

static json_t *describe_revoked(struct trust *trust, struct trust_status *status_out)
{
    struct revoked revoked = {0};
    json_t *array = json_array();

    *status_out = (struct trust_status){.is_stored = true, .is_recorded = true};
    if (trust != NULL)
        revoked = trust_list_revoked(trust, status_out);
    for (size_t i = 0; i < revoked.count; i++)
        json_array_append_new(array, describe_id(&revoked.ids[i]));
    free(revoked.ids);
    return array;
}

void route_certificates(struct call *call, struct dkv_slice rest)
{
    struct trust_status status;
    struct trust_rows list;
    struct node_view view;
    json_t *revoked;

    (void)rest;
    if (!cluster_is_plain_read(call))
        return;
    service_node_view(call->op.service, &view);
    list = report(call);
    revoked = describe_revoked(call->api->trust, &status);
    reply_json(call,
               json_pack("{ss sb sb so so so so so so}", "node", view.name, "stored",
                         status.is_stored, "replicated", status.is_recorded, "cas",
                         describe_kind(&list, TRUST_CA), "issuers",
                         describe_kind(&list, TRUST_ISSUER), "serves",
                         describe_kind(&list, TRUST_OWN), "peers", describe_kind(&list, TRUST_PEER),
                         "clients", describe_kind(&list, TRUST_CLIENT), "revoked", revoked));
    free(list.rows);
}

/* --- revoking; a function that returns false has answered --- */

static bool knows_issuer(const struct trust_rows *list, const uint8_t *key)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct trust_row *row = &list->rows[i];
        const struct dkv_certificate *c = &row->certificate;

        if (row->kind != TRUST_OWN &&
            memcmp(row->kind <= TRUST_ISSUER ? c->key : c->id.issuer_key, key, sizeof(c->key)) == 0)
            return true;
    }
    return false;
}

static bool refuse_as_full(struct call *call)
{
    reply_problem(call, &problem_full,
                  "a cluster keeps %d revocations, and none was added; put further ones into the "
                  "crl file of each node",
                  REVOKED_MAX);
    return false;
}

static bool take_entry(const struct fields *entry, const struct trust_rows *known,
                       struct revoked *set)
{
    static const char *const names[] = {"issuer_key", "serial", NULL};
    struct dkv_slice key = {0}, serial = {0};
    struct dkv_certificate_id id;

    if (!fields_check(entry, names) || !fields_take_text(entry, "issuer_key", &key) ||
        !fields_take_text(entry, "serial", &serial))
        return false;
    if (!lines_parse_hex(serial, sizeof(id.serial), id.serial))
        return fields_refuse(entry, "serial", &problem_bad_body, "write 1 to 40 hex digits");
    if (!lines_parse_hex(key, sizeof(id.issuer_key), id.issuer_key) ||
        !(knows_issuer(known, id.issuer_key) || trust_is_revoked(entry->call->api->trust, &id)))
        return fields_refuse(entry, "issuer_key", &problem_bad_body,
                             "this node knows no such CA; GET /certificates has their keys");
    for (size_t i = 0; i < known->count && known->rows[i].kind == TRUST_CA; i++) {
        const struct dkv_certificate *ca = &known->rows[i].certificate;

        if (memcmp(&ca->id, &id, sizeof(id)) == 0 &&
            memcmp(ca->key, id.issuer_key, sizeof(ca->key)) == 0)
            return fields_refuse(entry, "serial", &problem_bad_body,
                                 "a root CA cannot be revoked; rotate it");
    }
    return revoked_add(set, &id) || refuse_as_full(entry->call);
}

static bool take_entries(const struct fields *body, struct revoked *set)
{
    static const char *const names[] = {"revoked", NULL};
    const json_t *entries = json_object_get(body->object, "revoked");
    struct trust_rows known;
    bool is_good = true;

    if (!fields_check(body, names))
        return false;
    if (!json_is_array(entries))
        return fields_refuse(body, "revoked", &problem_bad_body, "write a list, as in " EXAMPLE);
    known = report(body->call);
    for (size_t i = 0; is_good && i < json_array_size(entries); i++) {
        struct fields entry = {body->call, json_array_get(entries, i), "revoked", i, NULL};

        is_good = take_entry(&entry, &known, set);
    }
    free(known.rows);
    return is_good;
}

static bool spares_quorum(struct call *call, const struct revoked *set)
{
    if (!trust_would_end_quorum(call->api->trust, set))
        return true;
    reply_problem(call, &problem_majority,
                  "nothing was revoked, because the quorum needs a node with one of these "
                  "certificates; give it a new one first, or add ?force=yes (in dkvctl, --force)");
    return false;
}

static void revoke_all(struct call *call, const struct revoked *set)
{
    struct trust *trust = call->api->trust;
    char serial[SERIAL_TEXT_SIZE];
    size_t added;

    for (size_t i = 0; i < set->count; i++) {
        if (!trust_is_revoked(trust, &set->ids[i]))
            service_audit(&call->op, "certificate.revoke",
                          lines_format_serial(&set->ids[i], serial));
    }
    if (trust_revoke(trust, set, REVOKED_MAX, &added) != DKV_OK)
        (void)refuse_as_full(call);
    else
        reply_json_with(call, 202,
                        json_pack("{sI sI}", "added", (json_int_t)added, "revoked",
                                  (json_int_t)trust_get_status(trust).position.revoked));
}

/* A revocation is final, so like a change of tokens it needs an admin even on an open node. */
void route_revocations(struct call *call, struct dkv_slice rest)
{
    static const char *const parameters[] = {"force", NULL};
    struct fields body = {.call = call};
    struct revoked set = {0};
    bool is_forced;

    (void)rest;
    if (!call_check_method(call, "POST") ||
        !call_succeeded(
            call, service_authorize_prefix(&call->op, ACCESS_ADMIN, (struct dkv_slice){"", 0})) ||
        !call_check_query(call, parameters) || !members_take_force(call, &is_forced))
        return;
    if (call->api->trust == NULL) {
        reply_problem(call, &problem_not_supported,
                      "no transport of this node can refuse a revoked certificate");
        return;
    }
    body.object = fields_load(call, (size_t)8 * REVOKED_MAX, EXAMPLE);
    if (body.object != NULL && take_entries(&body, &set) &&
        (is_forced || spares_quorum(call, &set)))
        revoke_all(call, &set);
    json_decref(body.object);
    free(set.ids);
}

/* --- status and metrics --- */

static void add_warning(void *array, const char *sentence)
{
    json_array_append_new(array, json_string(sentence));
}

static json_t *describe_own(const struct trust_rows *list)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct trust_row *row = &list->rows[i];

        if (row->kind == TRUST_OWN && (row->uses & TRUST_USE_PEER) != 0)
            return json_pack(
                "{ss sI}", "issuer", row->certificate.issuer, "lifetime_s",
                (json_int_t)(row->certificate.not_after - row->certificate.not_before));
    }
    return json_null();
}

void certificates_describe(const struct call *call, const char *node, json_t *body)
{
    int64_t expires_s = service_certificate_expires(call->op.service);
    struct trust_rows list = report(call);
    json_t *warnings = json_array();

    trust_rows_warn(&list, node, add_warning, warnings);
    json_object_set_new(body, "certificate", describe_own(&list));
    json_object_set_new(body, "certificate_expires", cluster_time_or_null((time_t)expires_s));
    json_object_set_new(body, "certificate_expires_soon",
                        json_boolean(trust_rows_expire_soon(&list, expires_s, clock_wall_s())));
    json_object_set_new(body, "certificate_warnings", warnings);
    free(list.rows);
}

void certificates_add_metrics(const struct call *call, struct exposition *to)
{
    uint64_t counts[TRUST_CLIENT + 1] = {0};
    struct trust_rows list;

    if (call->api->trust == NULL)
        return;
    list = report(call);
    for (size_t i = 0; i < list.count; i++)
        counts[list.rows[i].kind] += list.rows[i].needs_action;
    free(list.rows);
    exposition_family(to, "dkv_tls_certs_expiring", "gauge",
                      "Certificates in use that must be replaced.");
    exposition_count(to, LABEL("kind", "ca"), counts[TRUST_CA] + counts[TRUST_ISSUER]);
    exposition_count(to, LABEL("kind", "node"), counts[TRUST_OWN]);
    exposition_count(to, LABEL("kind", "client"), counts[TRUST_CLIENT]);
    exposition_gauge(to, "dkv_tls_certs_revoked", "Revocations that this node enforces.",
                     trust_get_status(call->api->trust).position.revoked);
}
