// How the nodes of one machine (`server --nodes`) share its disks.
import type { Client } from '@millrace/client'
import { join } from 'node:path'

/** The ids of the nodes of one machine differ by this number, so the ids in the files of the machines must be smaller. */
export const ID_DISTANCE = 1_000
/** The subdirectory of a log directory that holds the log directories of the additional nodes. */
export const NODES_DIRECTORY = 'nodes'

interface BrokerDirectory {
  readonly broker: number
  readonly path: string
}

/** The other nodes that may still use the disk of this directory. One that is down counts, because its replicas are unknown. */
export async function undrainedNodes({ admin }: Client, drained: BrokerDirectory): Promise<readonly number[]> {
  const { brokers } = await admin.describeCluster({ includeFenced: true })
  const host = brokers.find(({ id }) => id === drained.broker)?.host
  const others = brokers.filter(
    (one) => one.id !== drained.broker && (one.id - drained.broker) % ID_DISTANCE === 0 && one.host === host,
  )
  if (others.length === 0) return []
  const directories = await admin.logDirs.describe(others.filter(({ fenced }) => !fenced).map(({ id }) => id))
  const used = directories
    .filter((directory) => configuredPath(directory) === configuredPath(drained))
    .filter(({ error, cordoned, replicas }) => error !== null || !cordoned || replicas.length > 0)
  return others.filter(({ id, fenced }) => fenced || used.some(({ broker }) => broker === id)).map(({ id }) => id)
}

/** The entry of `log.dirs` in the machine's file from which a directory is derived. */
function configuredPath({ broker, path }: BrokerDirectory): string {
  return join(path, broker < ID_DISTANCE ? '.' : '../..')
}
