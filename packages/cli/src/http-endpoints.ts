import { MillraceError, formatAddress, parseAddress } from '@millrace/base'
import type { BrokerDescription, Client } from '@millrace/client'
import { UsageError } from './failure.ts'
import { type HttpAccess, httpGet } from './http-access.ts'
import { displayName } from './output.ts'

/** The HTTP endpoint of a node. `url` is null if the node has no endpoint or the lookup failed (see `failure`). */
export interface HttpEndpoint {
  readonly node: number
  readonly url: string | null
  readonly failure?: Error
  readonly access: HttpAccess
}

const TIMEOUT_MS = 10_000
const NO_ENDPOINT_FIX = 'Set http.listener=host:port in the properties of every node, or specify endpoints with --http.'

/** The endpoints of all brokers, read from their settings over Kafka's protocol. */
export async function httpEndpoints({ admin }: Client, access: HttpAccess): Promise<readonly HttpEndpoint[]> {
  const { brokers } = await admin.describeCluster()
  return Promise.all(
    brokers.map((broker) =>
      admin.brokerConfigs(broker.id).then(
        (configs) => {
          const listener = configs.find(({ name }) => name === 'http.listener')?.value ?? ''
          return { node: broker.id, url: endpointUrl(listener, broker, access), access }
        },
        (failure: Error) => ({ node: broker.id, url: null, failure, access }),
      ),
    ),
  )
}

/** Builds an endpoint's URL. If it listens on all interfaces, uses the broker's advertised host. */
function endpointUrl(listener: string, { host }: BrokerDescription, { tls }: HttpAccess): string | null {
  const address = parseAddress(listener)
  if (address === null) return null
  const own = ['', '0.0.0.0', '::'].includes(address.host) ? { ...address, host } : address
  return `${tls === null ? 'http' : 'https'}://${formatAddress(own)}`
}

/** Parses `--http host:port,...` into endpoints with an unknown node ID (-1). Throws `UsageError` for invalid input. */
export function namedEndpoints(text: string, access: HttpAccess): readonly HttpEndpoint[] {
  return text.split(',').map((item) => {
    const url = item.includes('://') ? item.trim() : `${access.tls === null ? 'http' : 'https'}://${item.trim()}`
    if (!URL.canParse(url) || item.trim() === '')
      throw new UsageError(`--http: "${item}" is not host:port`, 'Use host:port, separated by commas.')
    return { node: -1, url: url.replace(/\/+$/, ''), access }
  })
}

type Coordinator = Pick<HttpEndpoint, 'node' | 'url'>

/** The error that an endpoint returned. */
export class HttpRejection extends MillraceError {
  readonly error: string
  /** The coordinator of the group, if the response has it. */
  readonly coordinator: Coordinator | null

  constructor({ error, message, coordinator }: ErrorBody) {
    super('REQUEST_REFUSED', message ?? 'The node rejected the request.', {
      fix: error === 'GROUP_ID_NOT_FOUND' ? 'List the groups: millrace group list.' : NO_ENDPOINT_FIX,
    })
    this.error = error ?? ''
    this.coordinator = coordinator ?? null
  }
}

interface ErrorBody {
  readonly error?: string
  readonly message?: string
  readonly coordinator?: Coordinator | null
}

/** Fetches JSON from an endpoint. Throws `HttpRejection`, or `MillraceError` UNREACHABLE. */
export async function getJson<T>(endpoint: HttpEndpoint, path: string): Promise<T> {
  return read(endpoint, path, (body) => JSON.parse(body) as T)
}

/** Like `getJson`, but for a plain text response such as `/metrics`. */
export async function getText(endpoint: HttpEndpoint, path: string): Promise<string> {
  return read(endpoint, path, (body) => body)
}

async function read<T>(
  { node, url, failure, access }: HttpEndpoint,
  path: string,
  parse: (body: string) => T,
): Promise<T> {
  const who = node === -1 ? 'The endpoint' : `Node ${node}`
  if (failure !== undefined)
    throw new MillraceError('UNREACHABLE', `${who} did not report its HTTP endpoint: ${displayName(failure.message)}`, {
      cause: failure,
      fix: 'Check that the node is running, and check its log.',
    })
  if (url === null) throw new MillraceError('UNREACHABLE', `${who} has no HTTP endpoint.`, { fix: NO_ENDPOINT_FIX })
  try {
    const { status, body } = await httpGet(`${url}${path}`, access, TIMEOUT_MS)
    if (status < 200 || status >= 300) throw new HttpRejection(JSON.parse(body) as ErrorBody)
    return parse(body)
  } catch (error) {
    if (error instanceof MillraceError) throw error
    throw new MillraceError('UNREACHABLE', `${who} does not respond at ${url}: ${describeCause(error)}`, {
      cause: error,
      fix: 'Check that this machine can connect to the address in http.listener, or specify endpoints with --http host:port,...',
    })
  }
}

function describeCause(error: unknown): string {
  const { message, code } = error as NodeJS.ErrnoException
  // The code of a timeout is a number.
  return typeof code === 'string' ? code : message
}
