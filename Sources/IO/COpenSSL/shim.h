// OpenSSL 3 for Swift, with functions in place of macros that Swift does not import.
#ifndef DISTLOG_COPENSSL_H
#define DISTLOG_COPENSSL_H

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

/// Pointers to ASN.1's strings, numbers and times, which are all one type. From OpenSSL 4 on it is opaque, and Swift cannot name it.
typedef ASN1_STRING *cossl_asn1;
typedef const ASN1_STRING *cossl_const_asn1;

/// The reason code of a revoked certificate; 0, which means "unspecified", if its entry has none.
static inline long cossl_revocation_reason(const X509_REVOKED *entry) {
  ASN1_ENUMERATED *reason = (ASN1_ENUMERATED *)X509_REVOKED_get_ext_d2i(entry, NID_crl_reason, NULL, NULL);
  long code = ASN1_ENUMERATED_get(reason);
  ASN1_ENUMERATED_free(reason);
  return code;
}

/// Sets the minimum version: TLS 1.2 (0x0303) or TLS 1.3 (0x0304).
static inline int cossl_set_min_version(SSL_CTX *context, int version) {
  return (int)SSL_CTX_set_min_proto_version(context, version);
}

/// Sets the groups of the key exchange. A client chooses one, and the server pays for it: ffdhe8192 would take 100 ms.
static inline int cossl_set_groups(SSL_CTX *context, const char *names) {
  return (int)SSL_CTX_set1_groups_list(context, names);
}

/// Sets the groups of one connection.
static inline int cossl_set_session_groups(SSL *session, const char *names) {
  return (int)SSL_set1_groups_list(session, names);
}

/// Frees the buffers of idle connections, allows a write to be retried from another address, and lets a read return
/// after each record without data, so that the caller can count such records.
static inline void cossl_set_modes(SSL_CTX *context) {
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_clear_mode(context, SSL_MODE_AUTO_RETRY);
}

/// Lets one connection keep its buffers while it is idle.
static inline void cossl_keep_buffers(SSL *ssl) { SSL_clear_mode(ssl, SSL_MODE_RELEASE_BUFFERS); }

/// Disables renegotiation, compression and session resumption: a peer presents its certificate in every handshake.
static inline void cossl_set_options(SSL_CTX *context) {
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET |
                                   SSL_OP_CIPHER_SERVER_PREFERENCE);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  // OpenSSL allocates as much memory as a peer announces for its certificate chain, before it has verified the peer.
  SSL_CTX_set_max_cert_list(context, 32 << 10);
}

/// Sets the server name indication (SNI).
static inline int cossl_set_server_name(SSL *session, const char *name) {
  return (int)SSL_set_tlsext_host_name(session, name);
}

static inline int cossl_error_reason(unsigned long code) { return ERR_GET_REASON(code); }
static inline int cossl_error_library(unsigned long code) { return ERR_GET_LIB(code); }

/// Flags that print a distinguished name in the form of RFC 2253.
static const unsigned long cossl_name_rfc2253 = XN_FLAG_RFC2253;

/// Creates a P-256 key; NULL on failure.
static inline EVP_PKEY *cossl_new_p256_key(void) { return EVP_EC_gen("P-256"); }

/// Frees the subject alternative names returned by X509_get_ext_d2i.
static inline void cossl_general_names_free(void *names) {
  GENERAL_NAMES_free((GENERAL_NAMES *)names);
}

#endif
