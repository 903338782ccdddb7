import type { X509Certificate } from 'node:crypto'
import { duplexPair } from 'node:stream'
import { connect, createServer, type TLSSocket } from 'node:tls'
import type { NodeCertificates } from '@millrace/base'
import { subjectOf } from './distinguished-name.ts'
import type { KeyMaterial } from './key-files.ts'

/**
 * Looks whether the other side would accept new keys, because a node must not replace a good certificate by one that shuts everybody out. `nodes` is
 * null for a listener of clients. Returns why they must not replace the present ones, or null if they can.
 */
export async function renewalProblem(
  present: KeyMaterial,
  next: KeyMaterial,
  nodes: NodeCertificates | null,
): Promise<string | null> {
  const isSame = present.certificate.fingerprint256 === next.certificate.fingerprint256
  const dates = datesProblem(next.chain)
  // Other authorities can be trusted also while the node has to live with an expired certificate.
  if (dates !== null) return isSame ? null : dates
  return (
    issuerProblem(present.chain, next.chain) ??
    hostProblem(present.certificate, next.certificate, nodes) ??
    (nodes === null ? null : await nodeProblem(next, nodes))
  )
}

/** Looks at the certificate and its issuer. Further ones may have expired, if the other side knows a way without them. */
function datesProblem([certificate, ...others]: readonly X509Certificate[]): string | null {
  const problem = dateProblem(certificate as X509Certificate)
  if (problem !== null) return problem
  const issuers = others.filter((one) => certificate?.checkIssued(one)).map(dateProblem)
  return issuers.includes(null) ? null : (issuers[0] ?? null)
}

function dateProblem({ validFrom, validTo, subject }: X509Certificate): string | null {
  const name = subject.replaceAll('\n', ', ')
  if (Date.parse(validTo) < Date.now()) return `the certificate for ${name} expired on ${validTo}`
  if (Date.parse(validFrom) > Date.now()) return `the certificate for ${name} is not valid before ${validFrom}`
  return null
}

/** The present certificate was sent together with that of its issuer, which the other side may not know. */
function issuerProblem(present: readonly X509Certificate[], next: readonly X509Certificate[]): string | null {
  const last = next.at(-1) as X509Certificate
  if (last.checkIssued(last)) return null
  const missing = present.slice(1).find((issuer) => last.checkIssued(issuer) && !issuer.checkIssued(issuer))
  return missing === undefined
    ? null
    : `the certificate of its issuer, ${missing.subject.replaceAll('\n', ', ')}, is missing`
}

/** A host may leave the list of names, but a certificate with none of them is for another machine. */
function hostProblem(present: X509Certificate, next: X509Certificate, nodes: NodeCertificates | null): string | null {
  if (nodes?.checkHost === false) return null
  const hosts = [...(present.subjectAltName ?? '').matchAll(/(DNS|IP Address):([^,\s*]+)(?=,|$)/g)]
  const isKept = ([, kind, host = '']: RegExpMatchArray): boolean =>
    (kind === 'DNS' ? next.checkHost(host) : next.checkIP(host)) !== undefined
  if (hosts.length === 0 || hosts.some(isKept)) return null
  return `it is for ${next.subjectAltName ?? 'no host'}, and the present one for ${present.subjectAltName}`
}

async function nodeProblem({ certificate, options }: KeyMaterial, nodes: NodeCertificates): Promise<string | null> {
  const subject = subjectOf(certificate)
  if (!nodes.isNode(subject)) return `it is for ${subject}, which peer.principals does not have`
  const refusal = await refusalByItself(options)
  return refusal === null ? null : `other nodes would refuse it: ${refusal}`
}

/** Connects the keys with themselves in memory, because all nodes trust the same authorities. Returns why one of both sides refuses the other. */
function refusalByItself(options: KeyMaterial['options']): Promise<string | null> {
  const [near, far] = duplexPair()
  return new Promise((resolve) => {
    const failed = (error: Error): void => resolve(error.message)
    const verdict = ({ authorized, authorizationError }: TLSSocket): string | null =>
      authorized ? null : String(authorizationError)
    const server = createServer({ ...options, requestCert: true, rejectUnauthorized: false })
    const client = connect({
      ...options,
      socket: near,
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    })
    client.on('error', failed)
    server.on('tlsClientError', failed)
    // The client is the first to be done with TLS 1.3, the server with TLS 1.2. Only then does a side know what it thinks of the other.
    const verdicts: (string | null)[] = []
    const done = (socket: TLSSocket): void => {
      if (verdicts.push(verdict(socket)) === 2) resolve(verdicts.find((one) => one !== null) ?? null)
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
