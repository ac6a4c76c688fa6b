import COpenSSL
import Glibc
import TLS
import Testing

@Suite struct ExitTests {
  @Test func `OpenSSL works during exit, although the program used it first`() async {
    await #expect(processExitsWith: .success) {
      // Handlers run in reverse order, so this one runs after any that OpenSSL registers.
      atexit { _exit(SSL_CTX_new(TLS_client_method()) == nil ? 1 : 0) }
      SSL_CTX_free(SSL_CTX_new(TLS_client_method()))
      TLSContext.startLibrary()
      exit(2)
    }
  }
}
