import { formatAddress } from '@millrace/base'
import { type BrokerDescription, type ConnectionOptions, createClient } from '@millrace/client'
import { connect } from 'node:net'
import { type CheckResult, orOk } from './check-result.ts'

const TIMEOUT_MS = 3_000
const LOCAL = ['localhost', '127.0.0.1', '::1']

/** Connects to each broker's advertised address, as a client would after bootstrapping. */
export async function checkAddresses(
  brokers: readonly BrokerDescription[],
  clusterId: string,
  connection: ConnectionOptions,
): Promise<readonly CheckResult[]> {
  const found = await Promise.all(brokers.map((broker) => checkAddress(broker, clusterId, connection)))
  const shared = [...Map.groupBy(brokers, formatAddress)].filter(([, same]) => same.length > 1)
  const duplicates = shared.map(([address, same]) =>
    errorResult(
      `Brokers ${same.map(({ id }) => id).join(' and ')} all advertise ${address}, so clients reach only one of them.`,
      'Give every broker its own host or port in advertised.listeners.',
    ),
  )
  const all = brokers.map(formatAddress).join(', ')
  return orOk('addresses', [...duplicates, ...found.flat()], `All advertised addresses can be reached: ${all}.`)
}

async function checkAddress(
  broker: BrokerDescription,
  clusterId: string,
  connection: ConnectionOptions,
): Promise<readonly CheckResult[]> {
  const address = formatAddress(broker)
  const failure = await connectionFailure(broker)
  if (failure !== null) return [explainUnreachable(broker, failure, connection.bootstrap[0] ?? '')]
  const there = await fetchClusterId(address, connection)
  if (there === clusterId) return []
  const what =
    there === null ? 'no Kafka broker responds there' : `a broker of another cluster (${there}) responds there`
  return [
    errorResult(
      `Broker ${broker.id} advertises ${address}, but ${what}.`,
      `Correct advertised.listeners of broker ${broker.id}, or the port mapping to it.`,
    ),
  ]
}

/** Connects to a broker, and returns the error code (such as ECONNREFUSED), or null on success. */
function connectionFailure({ host, port }: BrokerDescription): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = connect({ host, port })
    const end = (code: string | null): void => {
      socket.destroy()
      resolve(code)
    }
    socket.setTimeout(TIMEOUT_MS, () => end('ETIMEDOUT'))
    socket.once('connect', () => end(null))
    socket.once('error', (error: NodeJS.ErrnoException) => end(error.code ?? error.message))
  })
}

/** Returns the cluster ID that the broker at this address reports, or null if no broker responds. */
async function fetchClusterId(address: string, connection: ConnectionOptions): Promise<string | null> {
  const options = { ...connection, bootstrap: [address], clientId: 'millrace-doctor', retryTimeoutMs: TIMEOUT_MS }
  const client = createClient(options)
  try {
    return (await client.admin.describeCluster()).clusterId
  } catch {
    return null
  } finally {
    await client.close({ timeoutMs: TIMEOUT_MS })
  }
}

/** Explains why clients on this machine cannot connect to a broker, and what to advertise instead. */
export function explainUnreachable(broker: BrokerDescription, failure: string, bootstrap: string): CheckResult {
  const { id, host, port } = broker
  const usable = bootstrap.replace(/:\d+$/, '')
  const isHere = LOCAL.includes(usable.replaceAll(/[[\]]/g, ''))
  const isNameUnknown = failure === 'ENOTFOUND' || failure === 'EAI_AGAIN'
  const why = isNameUnknown
    ? `this machine cannot resolve the host name "${host}", which may exist only in the container network`
    : LOCAL.includes(host) && !isHere
      ? `"${host}" is the client's own machine`
      : `the connection fails (${failure})`
  const isLocalTrap = LOCAL.includes(host) && isHere
  const instead = isLocalTrap
    ? `Check that port ${port} is published to broker ${id}, or advertise the published port`
    : `Advertise an address that clients can reach, such as ${usable}:${port}`
  return errorResult(
    `Broker ${id} advertises ${formatAddress(broker)}, but ${why}.`,
    `${instead}, in advertised.listeners of broker ${id}. Clients inside and outside a container network need separate listeners.`,
  )
}

function errorResult(message: string, fix: string): CheckResult {
  return { check: 'addresses', severity: 'problem', message, fix }
}
