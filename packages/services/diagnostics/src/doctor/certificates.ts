import { dateText, formatAddress } from '@millrace/base'
import type { BrokerDescription, TlsOptions } from '@millrace/client'
import { isIP } from 'node:net'
import { connect, type PeerCertificate, type TLSSocket } from 'node:tls'
import type { Finding } from '../finding.ts'
import { expiryFinding } from '../judge/reported.ts'
import { type CheckResult, orOk } from './check-result.ts'

const TIMEOUT_MS = 3_000
const DAY_MS = 86_400_000
const SOON_DAYS = 30
const NEW_CERTIFICATE =
  'Issue a new certificate for the node, with your own CA, or in the directory of the existing CA: millrace security init DIRECTORY'

/** The certificate that a server presented in the handshake. */
export interface PresentedCertificate {
  readonly address: string
  /** The reason why OpenSSL or Node rejects the certificate, or null if it is trusted. */
  readonly refusal: string | null
  readonly names: string
  readonly issuer: string
  readonly validFrom: Date
  readonly validTo: Date
}

/**
 * Verifies the certificate of every address as a client with these options would. Unreachable addresses are left to
 * other checks.
 */
export async function checkCertificates(
  addresses: readonly string[],
  tls: TlsOptions,
): Promise<readonly CheckResult[]> {
  const shown = await Promise.all(addresses.map((address) => fetchCertificate(address, tls)))
  const known = shown.filter((certificate) => certificate !== null)
  if (known.length === 0) return []
  const found = known.flatMap((certificate) => diagnoseCertificate(certificate, new Date()))
  return orOk('certificates', found, `The certificates of ${known.length} addresses are valid.`)
}

/** The broker certificates that expire within 30 days or have expired, for `ClusterWatch.report`. */
export async function expiringCertificates(
  brokers: readonly Pick<BrokerDescription, 'id' | 'host' | 'port'>[],
  tls: TlsOptions,
): Promise<readonly Finding[]> {
  const shown = await Promise.all(brokers.map((broker) => fetchCertificate(formatAddress(broker), tls)))
  return shown.flatMap((certificate, at) => {
    const id = brokers[at]?.id
    return certificate === null || id === undefined ? [] : checkExpiry(id, certificate.validTo.getTime(), Date.now())
  })
}

/** The finding for a broker certificate that expires within 30 days or has expired. */
export function checkExpiry(broker: number, endsMs: number, nowMs: number): readonly Finding[] {
  if (endsMs - nowMs >= SOON_DAYS * DAY_MS) return []
  const expiry = {
    what: `The certificate of broker ${broker}`,
    subject: { type: 'broker', name: String(broker) },
    endsMs,
    afterwards: `Clients reject broker ${broker}`,
    fix: NEW_CERTIFICATE,
  } as const
  return [expiryFinding(expiry, nowMs)]
}

/** Explains why clients reject a certificate, or soon will. */
export function diagnoseCertificate(
  { address, refusal, ...certificate }: PresentedCertificate,
  now: Date,
): readonly CheckResult[] {
  const { names, issuer, validFrom, validTo } = certificate
  const problem = (message: string, fix: string): readonly CheckResult[] => [
    { check: 'certificates', severity: 'problem', message: `The certificate of ${address} ${message}.`, fix },
  ]
  if (validTo < now) return problem(`expired on ${dateText(validTo.getTime())}`, NEW_CERTIFICATE)
  if (validFrom > now)
    return problem(
      `is not valid before ${dateText(validFrom.getTime())}`,
      'Check the clocks of this machine and of the one that issued it.',
    )
  if (refusal === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return problem(
      `is for other hosts: ${names || 'it names none'}`,
      'Connect to one of these names, and let the broker advertise it in advertised.listeners, or issue a certificate for this host.',
    )
  if (refusal !== null)
    return problem(
      `was issued by the CA "${issuer}", which this client does not trust (${refusal})`,
      'Set ssl.truststore.location or ssl.truststore.certificates to the certificate of that CA.',
    )
  const days = Math.floor((validTo.getTime() - now.getTime()) / DAY_MS)
  if (days >= SOON_DAYS) return []
  const message = `The certificate of ${address} expires in ${days} days, on ${dateText(validTo.getTime())}.`
  return [
    { check: 'certificates', severity: 'warning', message, fix: 'Renew it: clients reject an expired certificate.' },
  ]
}

/** Fetches a server's certificate, or returns null if the address does not respond with TLS. */
function fetchCertificate(
  address: string,
  { checkName = true, ...tls }: TlsOptions,
): Promise<PresentedCertificate | null> {
  const { hostname, port } = new URL(`tls://${address}`)
  const host = hostname.replace(/^\[|\]$/g, '')
  return new Promise((resolve) => {
    const socket = connect({
      ...(isIP(host) === 0 ? { servername: host } : {}),
      ...tls,
      host,
      port: Number(port),
      // Skipping verification is safe, because this only inspects the certificate and sends no data.
      rejectUnauthorized: false,
      ...(checkName ? {} : { checkServerIdentity: () => undefined }),
    })
    const end = (shown: PresentedCertificate | null): void => {
      socket.destroy()
      resolve(shown)
    }
    socket.setTimeout(TIMEOUT_MS, () => end(null))
    socket.once('error', () => end(null))
    socket.once('secureConnect', () => end(describe(address, socket)))
  })
}

function describe(address: string, socket: TLSSocket): PresentedCertificate {
  const certificate: PeerCertificate = socket.getPeerCertificate()
  // `authorizationError` is typed as an Error, but is actually an error code string.
  const reason = socket.authorizationError as unknown
  return {
    address,
    refusal: socket.authorized ? null : String(reason),
    names: certificate.subjectaltname ?? '',
    issuer: [certificate.issuer.CN ?? certificate.issuer.O ?? 'unknown'].flat().join(', '),
    validFrom: new Date(certificate.valid_from),
    validTo: new Date(certificate.valid_to),
  }
}
