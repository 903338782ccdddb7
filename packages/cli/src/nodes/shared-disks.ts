// How the nodes of one machine (`server --nodes`) share its disks.
import { ID_DISTANCE } from '@millrace/base'
import type { Client } from '@millrace/client'
import { join } from 'node:path'

/** The subdirectory of a log directory that holds the log directories of the additional nodes. */
export const NODES_DIRECTORY = 'nodes'

interface BrokerDirectory {
  readonly broker: number
  readonly path: string
}

/**
 * Returns the other nodes that share a disk with the log directory `drained` and may still have replicas there. Nodes
 * that are down are included, because we cannot query their replicas.
 */
export async function undrainedNodes({ admin }: Client, drained: BrokerDirectory): Promise<readonly number[]> {
  const { brokers } = await admin.describeCluster({ includeFenced: true })
  const host = brokers.find(({ id }) => id === drained.broker)?.host
  const others = brokers.filter(
    (other) => other.id !== drained.broker && (other.id - drained.broker) % ID_DISTANCE === 0 && other.host === host,
  )
  if (others.length === 0) return []
  const directories = await admin.logDirs.describe(others.filter(({ fenced }) => !fenced).map(({ id }) => id))
  const used = directories
    .filter((directory) => configuredPath(directory) === configuredPath(drained))
    .filter(({ error, cordoned, replicas }) => error !== null || !cordoned || replicas.length > 0)
  return others.filter(({ id, fenced }) => fenced || used.some(({ broker }) => broker === id)).map(({ id }) => id)
}

/**
 * Maps a node's log directory to its `log.dirs` entry in the shared properties file. The first node uses that path
 * itself, and the other nodes use subdirectories.
 */
function configuredPath({ broker, path }: BrokerDirectory): string {
  return join(path, broker < ID_DISTANCE ? '.' : '../..')
}
