// Requests to the running pods and to the Kubernetes API.
import http from 'node:http'
import https, { type RequestOptions } from 'node:https'
import { text } from 'node:stream/consumers'
import { connect } from 'node:tls'
import type { Files } from './release.ts'

const TIMEOUT_MS = 10_000
/** A client's first bytes, which end with an empty SETTINGS frame (RFC 9113, section 3.4). A node waits for them. */
const HTTP2_PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0'

/** The response of `/needed-nodes`. */
export interface NeededNodes {
  readonly voters: readonly number[]
  readonly brokers: readonly number[]
}

export interface PodState {
  /** A pod is absent if DNS does not know it, and blocked if it is ready but cannot stop. */
  readonly state: 'ready' | 'blocked' | 'unready' | 'unreachable' | 'absent'
  /** The state as a sentence. */
  readonly message: string
  /** Whether the pod uses TLS, if it responds. */
  readonly isSecured?: boolean
  /** The pod's view of the cluster, if it is ready. */
  readonly needed?: NeededNodes
}

interface Readiness {
  readonly ready: boolean
  readonly reasons: readonly { readonly message: string }[]
  readonly stopBlockers?: Readiness['reasons']
}

/** Like the kubelet's probes, requests to pods send nothing secret and do not verify the certificate. */
const UNVERIFIED = { rejectUnauthorized: false }

async function get(url: string, options: RequestOptions): Promise<{ isOk: boolean; body: string }> {
  const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
    const client = url.startsWith('https:') ? https : http
    client.get(url, { ...options, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, resolve).on('error', reject)
  })
  return { isOk: response.statusCode === 200, body: await text(response) }
}

/** Asks the HTTP endpoint at HOST:PORT. It tries both schemes, because the new values say nothing about running pods. */
export async function podState(address: string): Promise<PodState> {
  try {
    return await readState(address, 'https').catch(() => readState(address, 'http'))
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    return {
      state: code === 'ENOTFOUND' ? 'absent' : 'unreachable',
      message: `${address} does not respond: ${message}`,
    }
  }
}

async function readState(address: string, scheme: 'http' | 'https'): Promise<PodState> {
  const isSecured = scheme === 'https'
  const readiness = await get(`${scheme}://${address}/readyz`, UNVERIFIED)
  const { ready, reasons, stopBlockers = [] } = JSON.parse(readiness.body) as Readiness
  const why = (ready ? stopBlockers : reasons).map(({ message }) => message).join(' ')
  if (!ready) return { state: 'unready', message: `${address} is not ready: ${why}`, isSecured }
  const { isOk, body } = await get(`${scheme}://${address}/needed-nodes`, UNVERIFIED)
  const facts = { isSecured, ...(isOk && { needed: JSON.parse(body) as NeededNodes }) }
  if (stopBlockers.length > 0) return { state: 'blocked', message: `${address} cannot stop: ${why}`, ...facts }
  return { state: 'ready', message: `${address} is ready.`, ...facts }
}

/**
 * Whether a node accepts a certificate on its inter-node port, in which case it begins to speak HTTP/2. Returns null if
 * the port does not respond.
 */
export function acceptsPeer(address: { host: string; port: number }, pem: string): Promise<boolean | null> {
  const socket = connect({ ...address, ...UNVERIFIED, key: pem, cert: pem, ALPNProtocols: ['h2'] })
  return new Promise<boolean | null>((resolve) => {
    socket.once('connect', () => socket.prependOnceListener('close', () => resolve(false)))
    socket.once('secureConnect', () => socket.write(HTTP2_PREFACE))
    socket.once('data', () => resolve(true))
    socket.once('close', () => resolve(null))
    socket.setTimeout(TIMEOUT_MS, () => resolve(null))
    // The `close` event follows each error.
    socket.on('error', () => {})
  }).finally(() => socket.destroy())
}

/** Reads a label of the Kubernetes node at `url`, with the `token` and `ca.crt` of a ServiceAccount. */
export async function nodeLabel(url: string, label: string, account: Files): Promise<string> {
  const headers = { authorization: `Bearer ${String(account.get('token'))}` }
  const { isOk, body } = await get(url, { ca: account.get('ca.crt'), headers })
  if (!isOk) throw new Error(`Cannot read ${url}. Allow the pod's ServiceAccount to get nodes. The response: ${body}`)
  const { name, labels } = (JSON.parse(body) as { metadata: { name: string; labels?: Record<string, string> } })
    .metadata
  const value = labels?.[label] ?? ''
  if (value === '') throw new Error(`The Kubernetes node ${name} has no label ${label}. Add it, or change rack.label.`)
  return value
}
