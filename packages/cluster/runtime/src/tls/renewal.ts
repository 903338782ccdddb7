import type { X509Certificate } from 'node:crypto'
import { duplexPair } from 'node:stream'
import { connect, createServer, type TLSSocket } from 'node:tls'
import type { NodeCertificates } from '@millrace/base'
import { formatSubject } from '@millrace/certificates'
import { allowPartialTrustChain, type KeyMaterial } from './key-files.ts'

/**
 * Returns why peers would reject the new keys, or null if they are safe to use. A node must not replace a working
 * certificate with one that locks everyone out. `nodes` is null for a client listener.
 */
export async function renewalProblem(
  current: KeyMaterial,
  next: KeyMaterial,
  nodes: NodeCertificates | null,
): Promise<string | null> {
  const isSame = current.certificate.fingerprint256 === next.certificate.fingerprint256
  const dates = datesProblem(next.chain)
  // Tolerate invalid dates if the certificate is unchanged, so that the truststore can still be updated.
  if (dates !== null) return isSame ? null : dates
  return (
    issuerProblem(current.chain, next.chain) ??
    hostProblem(current.certificate, next.certificate, nodes) ??
    (nodes === null ? null : await nodeProblem(next, nodes))
  )
}

/**
 * Checks the validity dates of the certificate and its issuer. The remaining certificates are not checked, because a
 * peer may be able to build a chain of trust without them.
 */
function datesProblem([certificate, ...others]: readonly X509Certificate[]): string | null {
  const problem = dateProblem(certificate as X509Certificate)
  if (problem !== null) return problem
  const issuers = others.filter((issuer) => certificate?.checkIssued(issuer)).map(dateProblem)
  return issuers.includes(null) ? null : (issuers[0] ?? null)
}

function dateProblem({ validFrom, validTo, subject }: X509Certificate): string | null {
  const name = subject.replaceAll('\n', ', ')
  if (Date.parse(validTo) < Date.now()) return `the certificate for ${name} expired on ${validTo}`
  if (Date.parse(validFrom) > Date.now()) return `the certificate for ${name} is not valid before ${validFrom}`
  return null
}

/**
 * Reports a problem if the new chain lacks an intermediate CA from the current chain. Peers that do not know that CA
 * could not verify the new certificate.
 */
function issuerProblem(current: readonly X509Certificate[], next: readonly X509Certificate[]): string | null {
  const last = next.at(-1) as X509Certificate
  if (last.checkIssued(last)) return null
  const missing = current.slice(1).find((issuer) => last.checkIssued(issuer) && !issuer.checkIssued(issuer))
  return missing === undefined
    ? null
    : `the certificate of its issuer, ${missing.subject.replaceAll('\n', ', ')}, is missing`
}

/**
 * Reports a problem if the new certificate covers none of the current certificate's hosts, which means that it was
 * issued for another machine. Dropping only some hosts from the SANs is allowed.
 */
function hostProblem(current: X509Certificate, next: X509Certificate, nodes: NodeCertificates | null): string | null {
  if (nodes?.checkHost === false) return null
  const hosts = [...(current.subjectAltName ?? '').matchAll(/(DNS|IP Address):([^,\s*]+)(?=,|$)/g)]
  const isKept = ([, kind, host = '']: RegExpMatchArray): boolean =>
    (kind === 'DNS' ? next.checkHost(host) : next.checkIP(host)) !== undefined
  if (hosts.length === 0 || hosts.some(isKept)) return null
  return `it is for ${next.subjectAltName ?? 'no host'}, and the current one for ${current.subjectAltName}`
}

async function nodeProblem({ certificate, options }: KeyMaterial, nodes: NodeCertificates): Promise<string | null> {
  const subject = formatSubject(certificate)
  if (!nodes.isNode(subject)) return `it is for ${subject}, which is not in peer.principals`
  const rejection = await loopbackHandshakeProblem(options)
  return rejection === null ? null : `other nodes would reject it: ${rejection}`
}

/**
 * Runs an in-memory handshake with these keys on both sides, and returns why it fails, or null. This predicts what
 * peers will do, because all nodes trust the same CAs.
 */
function loopbackHandshakeProblem(options: KeyMaterial['options']): Promise<string | null> {
  const [near, far] = duplexPair()
  return new Promise((resolve) => {
    const failed = (error: Error): void => resolve(error.message)
    const verdict = ({ authorized, authorizationError }: TLSSocket): string | null =>
      authorized ? null : String(authorizationError)
    const server = createServer({ ...options, requestCert: true, rejectUnauthorized: false })
    allowPartialTrustChain(server)
    const client = connect({
      ...options,
      socket: near,
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    })
    client.on('error', failed)
    server.on('tlsClientError', failed)
    // Wait until both sides have finished the handshake, because only then has each verified the other's certificate.
    // Either can finish first: the client with TLS 1.3, the server with TLS 1.2.
    const verdicts: (string | null)[] = []
    const done = (socket: TLSSocket): void => {
      if (verdicts.push(verdict(socket)) === 2) resolve(verdicts.find((problem) => problem !== null) ?? null)
    }
    client.on('secureConnect', () => done(client))
    server.on('secureConnection', (socket) => {
      socket.on('error', () => {})
      done(socket)
    })
    server.emit('connection', far)
  }).finally(() => {
    near.destroy()
    far.destroy()
  }) as Promise<string | null>
}
