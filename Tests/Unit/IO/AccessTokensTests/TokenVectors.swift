/// Signed tokens of others, to test signatures with.
enum TokenVectors {
  /// A token and the key that verifies it: the members of a JSON Web Key.
  struct Vector: Sendable {
    let key: String
    let token: String
    let payload: String
  }

  /// RFC 7515 appendix A.2 and A.3, RFC 8037 appendix A.4.
  static let published = [
    Vector(
      key: #""kty":"RSA","e":"AQAB","n":"\#(publishedModulus)""#, token: rs256, payload: claims),
    Vector(
      key: """
        "kty":"EC","crv":"P-256","x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU",\
        "y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"
        """, token: es256, payload: claims),
    Vector(
      key: #""kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo""#,
      token: edDSA, payload: "Example of Ed25519 signing"),
  ]

  private static let claims =
    "{\"iss\":\"joe\",\r\n \"exp\":1300819380,\r\n \"http://example.com/is_root\":true}"

  private static let publishedModulus = """
    ofgWCuLjybRlzo0tZWJjNiuSfb4p4fAkd_wWJcyQoTbji9k0l8W26mPddxHmfHQp-Vaw-4qPCJrcS2mJPMEzP1Pt0Bm4\
    d4QlL-yRT-SFd2lZS-pCgNMsD1W_YpRPEwOWvG6b32690r2jZ47soMZo9wGzjb_7OMg0LOL-bSf63kpaSHSXndS5z5re\
    xMdbBYUsLA9e-KXBdQOS-UTo7WTBEMa2R2CapHg665xsmtdVMTBQY4uDZlxvb3qCo5ZwKh9kG4LT6_I5IhlJH7aGhyxX\
    FvUK-DWNmoudF8NAco9_h9iaGNj8q2ethFkMLs91kzk2PAcDTW9gb54h4FRWyuXpoQ
    """

  private static let rs256 = """
    eyJhbGciOiJSUzI1NiJ9.eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmN\
    vbS9pc19yb290Ijp0cnVlfQ.cC4hiUPoj9Eetdgtv3hF80EGrhuB__dzERat0XF9g2VtQgr9PJbu3XOiZj5RZmh7AAuH\
    Im4Bh-0Qc_lF5YKt_O8W2Fp5jujGbds9uJdbF9CUAr7t1dnZcAcQjbKBYNX4BAynRFdiuB--f_nZLgrnbyTyWzO75vRK\
    5h6xBArLIARNPvkSjtQBMHlb1L07Qe7K0GarZRmB_eSN9383LcOLn6_dO--xi12jzDwusC-eOkHWEsqtFZESc6BfI7no\
    OPqvhJ1phCnvWh6IeYI2w9QOYEUipUTI8np6LbgGY9Fs98rqVt5AXLIhWkWywlVmtVrBp0igcN_IoypGlUPQGe77Rw
    """

  private static let es256 = """
    eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmN\
    vbS9pc19yb290Ijp0cnVlfQ.DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQ\
    xfKTUJqPP3-Kg6NU1Q
    """

  private static let edDSA = """
    eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc.hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvM\
    g3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg
    """

  /// Signed with Python's cryptography package, for the subject alice.
  static let others = [
    Vector(key: rsaKey + #","alg":"RS384""#, token: rs384, payload: aliceClaims),
    Vector(key: rsaKey + #","alg":"RS512""#, token: rs512, payload: aliceClaims),
    Vector(key: rsaKey + #","alg":"PS256""#, token: ps256, payload: aliceClaims),
    Vector(
      key: #""kty":"EC","crv":"P-384","x":"\#(p384.x)","y":"\#(p384.y)""#, token: es384,
      payload: aliceClaims),
  ]

  static let rsaKey = #""kty":"RSA","e":"AQAB","n":"\#(modulus)""#
  /// An RSA key of 1024 bits.
  static let shortKey = #""kty":"RSA","e":"AQAB","n":"\#(shortModulus)""#
  /// Signed with HMAC and the text of the public key `rsaKey` as its secret.
  static let hs256 = """
    eyJhbGciOiJIUzI1NiJ9.eyJpc3MiOiJkaXN0bG9nLWRldiIsInN1YiI6ImFsaWNlIiwiYXVkIjoiZGlzdGxvZyIsImV\
    4cCI6MjAwMDAwMDAwMH0.ZeVgHvrXykQu4hWlGpImeadTTz8Pm5zCBPooHuzb87k
    """

  private static let aliceClaims =
    #"{"iss":"distlog-dev","sub":"alice","aud":"distlog","exp":2000000000}"#
  private static let p384 = (
    x: "abNbYxZBjKJmkVb2Pmfq_-lvP4VjXH7P7fQHlls1hOpX8nzsw9m6m8r-U3l8Bkql",
    y: "4rHWY35EifyC_jQa9X4sQNbOOBENU0OmnKU5wpvfq52ObN_kYEIX__vp8fyD20h-"
  )

  private static let modulus = """
    vZuplOtgGSfaNEE7l6R2o-SEC71y9obE7YVO7xQRoEKxPYAzLjdI1x4rbmQ2m09P5gAF3dpfTazuLvC4nGFFj5SCxkXF\
    Kig_CHmfV1em83dtd4kA4NnOTY9wcdzk7SdIAcV2Gw4mqj42UaYS85U3yCbI2zFTqUG3UQvYd6WNVwovnxTESSgnY_1m\
    2dW-KD_WmHE2pB2wlWleZ1FFWrJ_kiBwsbg1H5ykMdiJ_d6MQ9WtUk2TgzhoVl1rXZUfPGxNC9aa4vy2bSkQiie80sRN\
    H6oxq8kaZe4-g5YMDnD5FXCLbT7IOF-YSF_enUlBVjvStHQ663oasimqVy7EwtbfuQ
    """

  private static let shortModulus = """
    z8Po459SFuLWIwXaCGvp6MNhuQGkpjrx6NVWZB2n9X2BNlNSdv6FClGkm9pfUsKUHsueYjrNiCNLYRbD50qYSSnkrgYC\
    DCPf83B9-1CGdLbxFX7CO-FQ6IdcvG72UAs7xkaHaNlSk7qU99cN0taX1tobLdFMPAOGEX3r2KVwPhc
    """

  private static let rs384 = """
    eyJhbGciOiJSUzM4NCJ9.eyJpc3MiOiJkaXN0bG9nLWRldiIsInN1YiI6ImFsaWNlIiwiYXVkIjoiZGlzdGxvZyIsImV\
    4cCI6MjAwMDAwMDAwMH0.nPIO7myPWQHhY9NAk7mCZXogVBHlxtDOi5k-pMvlB1z9udYQbjfKfVp4quHZWl4NPQatYve\
    Lk0FfM1TZ3TIyRVTQWO0UI64CLhAdGgx03knnbqzOwcS0ldtvqGyRyaeUKQ06i5imsOAt8HDR1VInM20tMGyucohE_um\
    j8bGmZbbiMcU7tJl3iVI5bN7PvJeGmJlwyDv95DAN92sH4zIlQP1UxGg7J9UKS7GUSvvY08aw0rRlgA8olqQbg3aw53N\
    OyWAFwg2Fr8PzE6koJm5jnKnqVqrDMQT0Y80AI1HWD4GbCuyqOxwLrBhxRQtVPUs-BAnZu5b84oXYoUvTJdF0aQ
    """

  private static let rs512 = """
    eyJhbGciOiJSUzUxMiJ9.eyJpc3MiOiJkaXN0bG9nLWRldiIsInN1YiI6ImFsaWNlIiwiYXVkIjoiZGlzdGxvZyIsImV\
    4cCI6MjAwMDAwMDAwMH0.jeDAqrz8qqpksUwXbLosGaGq9Gwhs_S5np-111TiQ8_symPmZ2qvSR0tDusYEC0y7fOFygI\
    n6Lz-9G5ObVjiEI121_ecOIYR4uYhMxWGw2JXC4i0qBGnLuLIa7y4aX0gg2wnmcIXnoxLdUdtbfIb-hHbjx80A2fWvro\
    NjRF1R9QTmgfKUPtgu2ks33sf246MNBXeAXFc1GvW7gucG5fVFVB0KbEJ1KG_UBO3T2hFU6Xm7bIFTiHS1Rejznb3-R_\
    HEewS0Y2IkCPsZXUgJWwUS2ceevB0Gfu-U6XbC7JI1lCam7emEdiF3KxivPg0EjTwEDCyTknn_9F8A8z1S3bmig
    """

  private static let ps256 = """
    eyJhbGciOiJQUzI1NiJ9.eyJpc3MiOiJkaXN0bG9nLWRldiIsInN1YiI6ImFsaWNlIiwiYXVkIjoiZGlzdGxvZyIsImV\
    4cCI6MjAwMDAwMDAwMH0.t55le1t1f7iy9J5O4LKFO5MpEXLT4qKhGElCmBkJrvsDX5riwXEcIxLjKQSST-gz9WbxLBt\
    NneKMBgYitGUXiFrH3LZd4d1rujdjKu-YR4sTWnOID2l2Q5fBnfSL8ccfQ6A-t4OGcV7WVno1yZr23rnBQtlyQGO7-qV\
    sbWsWdCUPp5ZlPKsOENPVVvVkaGxqZYOmOqZ_cxz4NTWMyGJMS1k-dU-Ub88E5VntwLCgPFe571NGku_lZ0_i-Og27ei\
    56LiX3oegNWafAD9y_QXEpmhRzVtf9w2qXtYtGlCGEy6HqxYuDuNgkNlcIvwm-R-m8sOOLBvpCQOCUXiQPy-zWg
    """

  private static let es384 = """
    eyJhbGciOiJFUzM4NCJ9.eyJpc3MiOiJkaXN0bG9nLWRldiIsInN1YiI6ImFsaWNlIiwiYXVkIjoiZGlzdGxvZyIsImV\
    4cCI6MjAwMDAwMDAwMH0.J_Cl7a8y-ModLs1XQU48TX1Ty7ftIeYEeeXWVBsvFlChWzy4X2hBacIBphEdV3OFGieCgjC\
    _VttYS2Wpt0Hxp5i7QDsIDjIzIDml9vDIZ15B4YIsRoeVx6BbSDnaIRWo
    """
}
