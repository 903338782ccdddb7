import { ClientError, ConnectionError } from '../errors.ts'

/**
 * What is wrong with a certificate: it is expired or not yet valid, for another host, from an untrusted CA, revoked,
 * missing, or rejected by the peer.
 */
export type CertificateProblem = 'expired' | 'not-yet-valid' | 'name' | 'authority' | 'revoked' | 'missing' | 'refused'

/** The client rejected a broker's certificate, or the broker rejected the client's. */
export class CertificateError extends ClientError {
  override readonly name = 'CertificateError'
  readonly retriable = false
  readonly problem: CertificateProblem
  readonly fix: string

  constructor(problem: CertificateProblem, message: string, fix: string) {
    super(message)
    this.problem = problem
    this.fix = fix
  }
}

interface TlsFailure extends NodeJS.ErrnoException {
  readonly cert?: { readonly subjectaltname?: string }
}

/** The two sides of a connection that failed. */
export interface TlsSides {
  /** The broker's address as `host:port`. */
  readonly broker: string
  /** Whether a client certificate is configured. */
  readonly hasCertificate: boolean
}

const UNTRUSTED_CA =
  /^(UNABLE_TO_GET_ISSUER_CERT(_LOCALLY)?|UNABLE_TO_VERIFY_LEAF_SIGNATURE|SELF_SIGNED_CERT_IN_CHAIN|DEPTH_ZERO_SELF_SIGNED_CERT|CERT_SIGNATURE_FAILURE|CERT_UNTRUSTED|INVALID_CA|INVALID_PURPOSE|CERT_REJECTED)$/
const REFUSED =
  /ALERT_(BAD_CERTIFICATE|UNKNOWN_CA|CERTIFICATE_UNKNOWN|CERTIFICATE_EXPIRED|CERTIFICATE_REVOKED|UNSUPPORTED_CERTIFICATE|ACCESS_DENIED)/
const NO_COMMON_PROTOCOL =
  /PROTOCOL_VERSION|UNSUPPORTED_PROTOCOL|HANDSHAKE_FAILURE|NO_SHARED_CIPHER|INSUFFICIENT_SECURITY/

/** Explains a TLS error; null for other errors. */
export function explainTlsError(error: TlsFailure, { broker, hasCertificate }: TlsSides): Error | null {
  const { code = '' } = error
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return wrongName(error, broker)
  if (UNTRUSTED_CA.test(code)) return untrustedCa(code, broker)
  if (code === 'CERT_HAS_EXPIRED')
    return new CertificateError(
      'expired',
      `the certificate of ${broker} has expired`,
      'Ask the operator of the cluster for a new one, and check the clock of this machine.',
    )
  if (code === 'CERT_NOT_YET_VALID')
    return new CertificateError(
      'not-yet-valid',
      `the certificate of ${broker} is not valid yet`,
      'Check the clocks of this machine and of the one that issued the certificate.',
    )
  if (code === 'CERT_REVOKED')
    return new CertificateError(
      'revoked',
      `the certificate of ${broker} was revoked`,
      'Ask the operator of the cluster for a new one.',
    )
  return explainAlert(code, { broker, hasCertificate })
}

function wrongName({ cert }: TlsFailure, broker: string): CertificateError {
  const names = cert?.subjectaltname
  return new CertificateError(
    'name',
    `the certificate of ${broker} is for another host${names === undefined ? '' : ` (${names})`}`,
    'Connect to a name in the certificate, have the brokers advertise it, or set it as tls.servername (ssl.endpoint.identification.algorithm= disables hostname verification).',
  )
}

function untrustedCa(code: string, broker: string): CertificateError {
  return new CertificateError(
    'authority',
    `the certificate of ${broker} is signed by a CA that this client does not trust (${code})`,
    'Specify the CA certificate: tls.ca in createClient, ssl.truststore.location in a properties file.',
  )
}

/**
 * Explains a TLS alert from the broker. With TLS 1.3, the alert arrives after the client has finished its handshake.
 */
function explainAlert(code: string, { broker, hasCertificate }: TlsSides): Error | null {
  const isRejected = REFUSED.test(code)
  // Java sends the same alert for a missing certificate as for a bad one.
  if (code.includes('ALERT_CERTIFICATE_REQUIRED') || (isRejected && !hasCertificate))
    return new CertificateError(
      'missing',
      `${broker} requires a client certificate`,
      'Specify one with its key: tls.cert and tls.key in createClient, ssl.keystore.location in a properties file.',
    )
  if (isRejected)
    return new CertificateError(
      'refused',
      `${broker} rejected the client certificate (${code})`,
      'Use a certificate that is currently valid and signed by a CA that the cluster trusts.',
    )
  if (code === 'ERR_SSL_WRONG_VERSION_NUMBER' || code === 'ERR_SSL_PACKET_LENGTH_TOO_LONG')
    return withFix(`${broker} does not use TLS`, 'Connect to a listener with TLS, or remove the option tls.')
  if (NO_COMMON_PROTOCOL.test(code))
    return withFix(
      `${broker} and this client have no TLS version or cipher suite in common (${code})`,
      'Compare ssl.enabled.protocols and ssl.cipher.suites of the listener with the options of this client.',
    )
  return null
}

function withFix(message: string, fix: string): ConnectionError {
  return Object.assign(new ConnectionError(message), { fix, retriable: false })
}
