#ifndef DISTLOG_COPENSSL_START_H
#define DISTLOG_COPENSSL_START_H

/// Keeps OpenSSL from freeing its locks and tables in `exit`, which would crash a thread that is still in a handshake.
/// Only the first use of OpenSSL in a process decides this, so the function runs when the program is loaded.
void distlog_start_openssl(void);

#endif
