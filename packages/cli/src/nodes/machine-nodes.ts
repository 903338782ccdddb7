import {
  type Address,
  formatAddress,
  ID_DISTANCE,
  MillraceError,
  propertyText,
  TYPICAL_NODE_BYTES,
} from '@millrace/base'
import { ownResources, type Resources } from '@millrace/runtime/cgroup'
import { type NodeConfig, usesHttps } from '@millrace/server'
import { CORDONED_LOG_DIRS, parseList } from '@millrace/settings'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { NODES_DIRECTORY } from './shared-disks.ts'

const PORT_STRIDE = 100
const MAX_NODES = 64

/** One of several nodes that run with the same properties file. */
export interface MachineNode {
  readonly id: number
  /** The settings that differ from the file, as `key=value`. */
  readonly overrides: readonly string[]
  /** The local URL of the node's HTTP endpoint. */
  readonly url: string
}

/**
 * Derives the settings of `count` nodes on this machine from one node's settings.
 *
 * The first node keeps the configured ID, ports and data, so that an existing single node keeps working. The added
 * nodes are never controllers. The nodes of one machine form one rack, so that rack-aware placement spreads a
 * partition's replicas across machines.
 */
export function machineNodes(config: NodeConfig, count: number): readonly MachineNode[] {
  const { nodeId, http } = config
  if (!config.broker) throw invalid('--nodes runs several brokers, but process.roles has no broker.', 'Run it alone.')
  if (nodeId >= ID_DISTANCE)
    throw invalid(`--nodes derives the other node ids from node.id, but ${nodeId} is too large.`, 'Use 0 to 999.')
  if (http === null)
    throw invalid(
      '--nodes requires an HTTP listener for the combined health check.',
      'Set http.listener, such as http.listener=:8080',
    )
  rejectSharedPorts(config, http.bind, count)
  const rack = `broker.rack=${propertyText(config.rack ?? `machine-${nodeId}`)}`
  return Array.from({ length: count }, (_, at) => {
    const endpoint = { host: http.bind.host, port: shiftPort(http.bind.port, at + 1) }
    const own = [rack, `http.listener=${formatAddress(endpoint)}`]
    return {
      id: nodeId + at * ID_DISTANCE,
      overrides: at === 0 ? own : [...own, ...extraNodeOverrides(config, at)],
      url: endpointUrl(endpoint, usesHttps(config)),
    }
  })
}

/**
 * Whether `--nodes` has started this process. The overrides of {@link machineNodes} show that. A flag would not,
 * because a supervisor of an earlier version starts the new one during an upgrade with SIGUSR2.
 */
export function isSupervised(overrides: readonly string[] = []): boolean {
  const has = (key: string): boolean => overrides.some((setting) => setting.startsWith(`${key}=`))
  return process.send !== undefined && has('broker.rack') && has('http.listener')
}

/** Throws if the nodes' ports overlap. Otherwise startup would fail with a misleading "port in use" error. */
function rejectSharedPorts(config: NodeConfig, http: Address, count: number): void {
  const { listeners, peer, registry, console, properties } = config
  const all = [http, registry, console].filter((address) => address !== null)
  for (let at = 0; at < count; at++) {
    // Only the first node is a controller. The others have a peer listener only if `peer.listener.name` is set.
    const own = at === 0 || properties.has('peer.listener.name') ? [...listeners, peer] : listeners
    all.push({ ...http, port: shiftPort(http.port, at + 1) })
    all.push(...own.map(({ bind }) => ({ ...bind, port: shiftPort(bind.port, at) })))
  }
  const shared = all.map(formatAddress).find((address, at, texts) => texts.indexOf(address) < at)
  if (shared === undefined) return
  throw invalid(
    `--nodes: ${shared} would be used twice, because the ports of each node are ${PORT_STRIDE} higher than those of the one before.`,
    'Give the addresses in listeners, http.listener, schema.registry.listener and console.listener ports with different last two digits.',
  )
}

function extraNodeOverrides(config: NodeConfig, at: number): readonly string[] {
  const { nodeId, listeners, logDirs, metadataDir, properties, peer } = config
  const id = nodeId + at * ID_DISTANCE
  const dir = (path: string): string => propertyText(join(path, NODES_DIRECTORY, String(id)))
  const cordons = parseList(properties.get(CORDONED_LOG_DIRS) ?? '').map((item) => (item === '*' ? item : dir(item)))
  const peerName = properties.get('peer.listener.name')
  const all = [...listeners, ...(peerName === undefined ? [] : [{ name: peerName, ...peer }])]
  const text = (of: 'bind' | 'advertised'): string =>
    all
      .map(
        (listener) =>
          `${listener.name}://${formatAddress({ ...listener[of], port: shiftPort(listener[of].port, at) })}`,
      )
      .join(',')
  return [
    `node.id=${id}`,
    'process.roles=broker',
    // Only the first node runs the registry and the console, at the addresses in the file.
    'schema.registry.listener=',
    'console.listener=',
    `listeners=${text('bind')}`,
    `advertised.listeners=${text('advertised')}`,
    `log.dirs=${logDirs.map(dir).join(',')}`,
    ...(cordons.length > 0 ? [`${CORDONED_LOG_DIRS}=${cordons.join(',')}`] : []),
    ...(properties.has('metadata.log.dir') ? [`metadata.log.dir=${dir(metadataDir)}`] : []),
  ]
}

/**
 * Resolves `--nodes` to a count. `auto` means one node per core, or fewer if memory is short.
 *
 * The count must include every node that already has data on this machine, or records would go missing. `auto` is
 * raised to this minimum, and an explicit count below it is rejected.
 */
export function nodeCount(
  wanted: string,
  { logDirs, nodeId }: NodeConfig,
  { cores, memoryBytes }: Resources = ownResources(),
): number {
  const existing = existingNodes(logDirs, nodeId)
  const fitting = Math.min(cores, Math.floor((memoryBytes ?? Infinity) / TYPICAL_NODE_BYTES))
  if (wanted === 'auto') return Math.min(MAX_NODES, Math.max(fitting, existing))
  const count = Number(wanted)
  if (!Number.isInteger(count) || count < 1 || count > MAX_NODES)
    throw invalid(`--nodes: "${wanted}" is not allowed.`, `Use auto, or a number from 1 to ${MAX_NODES}.`)
  if (count >= existing) return count
  const last = nodeId + (existing - 1) * ID_DISTANCE
  throw invalid(
    `--nodes: there are ${existing} nodes with data on this machine, not ${count}.`,
    `Start all of them with --nodes ${existing}. To remove the last one, then run "millrace cluster drain ${last} --remove", and delete its directories in ${logDirs.map((path) => join(path, NODES_DIRECTORY)).join(' and ')}.`,
  )
}

/** Returns the node count needed to include every node that has a data directory. */
function existingNodes(logDirs: readonly string[], nodeId: number): number {
  const ids = logDirs.flatMap((path) => listDirectories(join(path, NODES_DIRECTORY))).map(Number)
  return Math.max(0, ...ids.map((id) => (id - nodeId) / ID_DISTANCE).filter(Number.isInteger)) + 1
}

function listDirectories(path: string): readonly string[] {
  try {
    return readdirSync(path)
  } catch {
    return []
  }
}

function shiftPort(port: number, at: number): number {
  const own = port + at * PORT_STRIDE
  if (own <= 65_535) return own
  throw invalid(
    `--nodes: additional nodes add ${PORT_STRIDE} to each port, and ${port} is too large for that.`,
    'Use a smaller port.',
  )
}

function endpointUrl({ host, port }: Address, isSecure: boolean): string {
  const reachable = host === '0.0.0.0' ? '127.0.0.1' : host === '::' ? '::1' : host
  return `${isSecure ? 'https' : 'http'}://${formatAddress({ host: reachable, port })}`
}

function invalid(message: string, fix: string): MillraceError {
  return new MillraceError('CONFIG_INVALID', message, { fix })
}
