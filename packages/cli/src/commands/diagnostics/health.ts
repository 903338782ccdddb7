import { formatAddress, pluralize, MillraceError } from '@millrace/base'
import { type NodeConfig, usesHttps } from '@millrace/server'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { httpGet } from '../../http-access.ts'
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
  const bootstrap = options.hasAddress ? undefined : plainAddress(node?.config)
  await withClient(bootstrap === undefined ? options : { bootstrap }, async ({ admin }) => {
    const { clusterId, controllerId, brokers } = await admin.describeCluster()
    if (options.json === true) printJson({ clusterId, controllerId, brokers: brokers.length })
    else
      print(
        `Cluster ${clusterId}: ${pluralize(brokers.length, 'broker')} ${brokers.length === 1 ? 'serves' : 'serve'} clients.\n`,
      )
  })
}

/**
 * Returns the local address of the node's plaintext listener, if any. The health check falls back to this address if
 * the node has no HTTP endpoint.
 */
function plainAddress(node: NodeConfig | null | undefined): string | undefined {
  const listener = node?.listeners.find(({ securityProtocol }) => securityProtocol === 'PLAINTEXT')
  if (listener === undefined) return undefined
  const { host, port } = listener.bind
  return formatAddress({ host: ['', '0.0.0.0', '::'].includes(host) ? '127.0.0.1' : host, port })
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
    throw new MillraceError('UNREACHABLE', `The node does not respond at ${url}.`, {
      cause: error,
      fix: 'Check that it is running, and check its log.',
    })
  }
}
