#include "explain.h"

#include <errno.h>
#include <event2/bufferevent_ssl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>

/* What we have found out ourselves. */
static const struct {
    int reason;
    const char *sentence;
} found[] = {
    {SSL_R_HTTP_REQUEST, "the peer speaks plain HTTP, and this port wants TLS (https://)"},
    {SSL_R_HTTPS_PROXY_REQUEST, "the peer takes this port for a proxy"},
    {SSL_R_WRONG_VERSION_NUMBER, "the peer does not speak TLS; is its transport tcp?"},
    {SSL_R_PACKET_LENGTH_TOO_LONG, "the peer does not speak TLS; is its transport tcp?"},
    {SSL_R_RECORD_LENGTH_MISMATCH, "the peer does not speak TLS; is its transport tcp?"},
    {SSL_R_BAD_RECORD_TYPE, "the peer does not speak TLS; is its transport tcp?"},
    {SSL_R_UNEXPECTED_MESSAGE, "the peer does not speak TLS as it should"},
    {SSL_R_UNSUPPORTED_PROTOCOL,
     "the peer offers only versions of TLS that are too old (nodes need 1.3, clients 1.2)"},
    {SSL_R_VERSION_TOO_LOW,
     "the peer offers only versions of TLS that are too old (nodes need 1.3, clients 1.2)"},
    {SSL_R_UNKNOWN_PROTOCOL, "the peer does not speak TLS; is its transport tcp?"},
    {SSL_R_NO_SHARED_CIPHER, "the peer offers no cipher that is allowed here (ECDHE with AEAD)"},
    {SSL_R_NO_SUITABLE_KEY_SHARE, "the peer offers no curve that is allowed here"},
    {SSL_R_NO_SHARED_SIGNATURE_ALGORITHMS,
     "the peer offers no signature that fits the certificate of this node"},
    {SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM,
     "the peer offers no signature that fits the certificate of this node"},
    {SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE, "the peer showed no certificate, and must have one"},
    {SSL_R_NO_APPLICATION_PROTOCOL, "the peer wants another protocol: nodes connect to "
                                    "peer.listen, clients to http.listen with HTTP/1.1 or 1.0, and "
                                    "gRPC to etcd.listen"},
    {SSL_R_WRONG_CURVE, "the peer's key is on an unsupported curve; use P-256, P-384 or P-521"},
    {SSL_R_EXCESSIVE_MESSAGE_SIZE,
     "the peer sends too much; its certificates may have 16 KiB together"},
    {SSL_R_TOO_MUCH_EARLY_DATA, "the peer sends early data (0-RTT), which is not allowed here"},
    {SSL_R_UNEXPECTED_EOF_WHILE_READING, "the peer closed the connection during the handshake"},
};

/* What the peer has sent us before it closed: an alert has its number in the reason. */
static const struct {
    int alert;
    const char *sentence;
} alerts[] = {
    {SSL_AD_HANDSHAKE_FAILURE, "finds nothing in common: it may lack a cipher or a certificate"},
    {SSL_AD_BAD_CERTIFICATE, "refuses the certificate of this node; its log says why"},
    {SSL_AD_UNSUPPORTED_CERTIFICATE, "says that the certificate of this node is not made for this"},
    {SSL_AD_CERTIFICATE_REVOKED, "says that the certificate of this node was revoked"},
    {SSL_AD_CERTIFICATE_EXPIRED, "says that the certificate of this node is not valid now"},
    {SSL_AD_CERTIFICATE_UNKNOWN, "refuses the certificate of this node; its log says why"},
    {SSL_AD_UNKNOWN_CA, "does not trust the CA that signed the certificate of this node"},
    {SSL_AD_ACCESS_DENIED, "refuses this node"},
    {SSL_AD_PROTOCOL_VERSION, "speaks no version of TLS that is allowed here"},
    {SSL_AD_INSUFFICIENT_SECURITY, "finds the ciphers of this node too weak"},
    {SSL_AD_NO_APPLICATION_PROTOCOL,
     "is not the right port: nodes connect to peer.listen, clients to http.listen"},
    {TLS13_AD_CERTIFICATE_REQUIRED, "wants a certificate, and was shown none"},
};

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static void explain_code(unsigned long code, struct dkv_error *why)
{
    int reason = ERR_GET_REASON(code);
    const char *text = ERR_reason_error_string(code);

    if (ERR_GET_LIB(code) == ERR_LIB_SSL && reason < SSL_AD_REASON_OFFSET &&
        reason != SSL_R_UNEXPECTED_EOF_WHILE_READING)
        why->status = DKV_EPERM; /* else the peer has ended it */
    for (size_t i = 0; ERR_GET_LIB(code) == ERR_LIB_SSL && i < COUNT(alerts); i++)
        if (reason == SSL_AD_REASON_OFFSET + alerts[i].alert) {
            (void)snprintf(why->text, sizeof(why->text), "the peer %s", alerts[i].sentence);
            return;
        }
    for (size_t i = 0; ERR_GET_LIB(code) == ERR_LIB_SSL && i < COUNT(found); i++)
        if (reason == found[i].reason) {
            (void)snprintf(why->text, sizeof(why->text), "%s", found[i].sentence);
            return;
        }
    (void)snprintf(why->text, sizeof(why->text), "TLS failed: %s",
                   text == NULL ? "unknown reason" : text);
}

static int error_of_socket(const struct conn *conn)
{
    int error = 0, fd = SSL_get_fd(conn->ssl);
    socklen_t len = sizeof(error);

    if (fd >= 0)
        (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len);
    return error;
}

void explain_failure(struct conn *conn, int error, struct dkv_error *why_out)
{
    unsigned long code = conn->code;
    /* The first step of a connection that we have made is libevent's, and so is its failure. */
    unsigned long early = code == 0 ? bufferevent_get_openssl_error(conn->bev) : 0;

    if (early > SSL_ERROR_WANT_ACCEPT && ERR_GET_LIB(early) != ERR_LIB_SYS)
        code = early;
    if (error == 0 || error == EAGAIN)
        error = conn->system_error != 0 && conn->system_error != EAGAIN ? conn->system_error
                                                                        : error_of_socket(conn);
    why_out->status = conn->why[0] != '\0' ? DKV_EPERM : DKV_EIO;
    if (conn->why[0] != '\0')
        (void)snprintf(why_out->text, sizeof(why_out->text), "%s", conn->why);
    else if (code != 0 && ERR_GET_LIB(code) != ERR_LIB_SYS)
        explain_code(code, why_out);
    else if (error != 0)
        (void)snprintf(why_out->text, sizeof(why_out->text), "%s", strerror(error));
    else
        (void)snprintf(
            why_out->text, sizeof(why_out->text), "%s",
            conn->state == CONN_OPEN || SSL_is_init_finished(conn->ssl)
                ? "connection failed"
                : "the peer closed the connection during the handshake; if its transport "
                  "is tcp, it does not speak TLS");
}
