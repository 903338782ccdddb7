import { type Address, formatAddress, pluralize, MillraceError } from '@millrace/base'
import { isAllInterfaces, usesHttps } from '@millrace/server'
import { once } from 'node:events'
import { connect } from 'node:net'
import { givenSettings } from '../../client-settings.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { httpGet } from '../../http-access.ts'
import { IMAGE_DEFAULT } from '../../image/draft.ts'
import { nodeSettings } from '../../node-settings.ts'
import { print, printJson } from '../../output.ts'

interface HealthOptions extends ClusterOptions {
  /** The properties file of a node on this machine, to check that node alone. */
  readonly config?: string
  /**
   * Whether broker addresses were given on the command line. Addresses from environment variables do not count, because
   * they may point to other nodes than the one being checked.
   */
  readonly hasAddress: boolean
}

interface Readiness {
  readonly ready: boolean
  readonly reasons: readonly { readonly message: string }[]
}

const TIMEOUT_MS = 4_000

/** Succeeds if any broker responds. With `--config`, succeeds if the node with that properties file is ready. */
export async function health(options: HealthOptions): Promise<void> {
  const { config } = options
  const node = config === undefined ? null : nodeSettings({ config })
  const listener = node?.settings.get('http.listener')?.value ?? ''
  const scheme = node !== null && node.config !== null && usesHttps(node.config) ? 'https' : 'http'
  if (listener !== '') return nodeHealth(`${scheme}://${listener.trim()}`, options.json === true)
  const hasClientSettings =
    options.bootstrap !== undefined || Object.keys(givenSettings(options.commandConfig)).length > 0
  // Without listener variables, the container may run another command, such as `dev`, at an address that only the
  // client settings have.
  const isGuess = node?.settings.get('listeners')?.origin === IMAGE_DEFAULT
  const own = options.hasAddress || (isGuess && hasClientSettings) ? null : node?.config
  const plain = own?.listeners.find(({ securityProtocol }) => securityProtocol === 'PLAINTEXT')
  if (own && plain === undefined && !hasClientSettings)
    return portHealth(localAddress((own.listeners[0] ?? own.peer).bind), options.json === true)
  const bootstrap = plain && formatAddress(localAddress(plain.bind))
  await withClient(bootstrap === undefined ? options : { bootstrap }, async ({ admin }) => {
    const { clusterId, controllerId, brokers } = await admin.describeCluster()
    if (options.json === true) printJson({ clusterId, controllerId, brokers: brokers.length })
    else
      print(
        `Cluster ${clusterId}: ${pluralize(brokers.length, 'broker')} ${brokers.length === 1 ? 'serves' : 'serve'} clients.\n`,
      )
  })
}

function localAddress({ host, port }: Address): Address {
  return { host: isAllInterfaces(host) ? '127.0.0.1' : host, port }
}

/** Checks a node that answers no anonymous request: a controller, or a broker with only secured listeners. */
async function portHealth(address: Address, json: boolean): Promise<void> {
  const socket = connect(address)
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(TIMEOUT_MS) })
  } catch (error) {
    throw notResponding(formatAddress(address), error)
  } finally {
    socket.destroy()
  }
  if (json) printJson({ listening: true })
  else print('The node accepts connections. To check that it is ready, set http.listener.\n')
}

async function nodeHealth(endpoint: string, json: boolean): Promise<void> {
  const readiness = await fetchReadiness(
    `${endpoint.replace(/(?<=:\/\/)(0\.0\.0\.0|\[::\])?(?=:\d+$)/, '127.0.0.1')}/readyz`,
  )
  if (json) printJson(readiness)
  else if (readiness.ready) print('The node is ready.\n')
  if (readiness.ready) return
  throw new MillraceError('UNREACHABLE', readiness.reasons.map(({ message }) => message).join('\n'), {
    fix: 'Wait, or check the node log.',
  })
}

async function fetchReadiness(url: string): Promise<Readiness> {
  try {
    // Skip certificate verification: the certificate may not cover the local address, and nothing secret is sent.
    const { body } = await httpGet(url, { tls: { rejectUnauthorized: false }, authorization: null }, TIMEOUT_MS)
    return JSON.parse(body) as Readiness
  } catch (error) {
    throw notResponding(url, error)
  }
}

function notResponding(address: string, cause: unknown): MillraceError {
  return new MillraceError('UNREACHABLE', `The node does not respond at ${address}.`, {
    cause,
    fix: 'Check that it is running, and check its log.',
  })
}
